/* tccp-port: makes and filters the network cards of VMs. docs/man/tccp-port.8 */
#include "nodeagent/helpers/port/dhcp_responder.h"
#include "nodeagent/helpers/port/port_server.h"
#include "nodeagent/helpers/port/privileges.h"
#include "nodeagent/launcher/agent_config.h"

#include "lib/daemon/daemon.h"

#include <config.h>

#include <argp.h>
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

enum exit_code { EXIT_DONE = 0, EXIT_FAILED = 1, EXIT_USAGE = 64 };
enum { NETWORK_COUNT_MAX = 256 };

const char *argp_program_version = "tccp-port " PACKAGE_VERSION;

struct options {
    uid_t uid;
    uint32_t instance;
    enum log_level log_level;
    size_t network_count;
    struct port_network networks[NETWORK_COUNT_MAX];
};

static const struct argp_option option_list[] = {
    {"uid", 'u', "N", 0, "Run as user N, and the DHCP responder as N+1", 0},
    {"instance", 'i', "N", 0, "The launcher's process id, which becomes part of taps' names", 0},
    {"log-level", 'l', "LEVEL", 0, "error, warning, notice, info (default) or debug", 0},
    {0},
};

/* 0 for all but a number from 1 to `most`. */
static uint32_t number_of(const char *text, uint32_t most)
{
    char *end;
    const unsigned long number = strtoul(text, &end, 10);

    return *text >= '0' && *text <= '9' && !*end && number <= most ? (uint32_t)number : 0;
}

static bool network_add(struct options *options, const char *text)
{
    const size_t length = strcspn(text, "=");
    const char *bridge = text[length] ? text + length + 1 : "";
    struct port_network network = {"", ""};

    if (options->network_count == NETWORK_COUNT_MAX || length >= sizeof network.name || !*bridge ||
        strlen(bridge) >= sizeof network.bridge) {
        return false;
    }
    memcpy(network.name, text, length);
    memcpy(network.bridge, bridge, strlen(bridge));
    options->networks[options->network_count++] = network;
    return typed_is_valid(TYPED_NAME, network.name, NULL);
}

static error_t option_parse(int key, char *value, struct argp_state *state)
{
    struct options *options = state->input;

    switch (key) { /* characters, not an enum */
    case 'u':
        options->uid = number_of(value, UINT32_MAX - 2);
        return 0;
    case 'i':
        options->instance = number_of(value, CARD_INSTANCE_MAX);
        return 0;
    case 'l':
        if (log_level_of_name(value, &options->log_level) != STATUS_OK) {
            argp_error(state, "%s is no log level", value);
        }
        return 0;
    case ARGP_KEY_ARG:
        if (!network_add(options, value)) {
            argp_error(state, "%s is not NAME=BRIDGE, as in lan=br0", value);
        }
        return 0;
    case ARGP_KEY_END:
        if (options->uid == 0 || options->instance == 0) {
            argp_error(state, "--uid and --instance each need a number above 0");
        }
        return 0;
    default: /* a key of argp */
        return ARGP_ERR_UNKNOWN;
    }
}

/* The responder has a socket for each card. */
static void file_limit_raise(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

static int stop_fd_open(void)
{
    sigset_t signals;

    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigaddset(&signals, SIGINT);
    return sigprocmask(SIG_BLOCK, &signals, NULL) == 0 ? signalfd(-1, &signals, SFD_CLOEXEC) : -1;
}

static int failed(const char *step)
{
    log_event(LOG_ERROR, "port-failed", "step=\"%s\" error=\"%s\"", step, strerror(errno));
    return EXIT_FAILED;
}

static int run(const struct options *options, int agent_fd, pid_t parent)
{
    struct port_host host = {.instance = options->instance,
                             .networks = options->networks,
                             .network_count = options->network_count};
    OWN(port_server) struct port_server *server = NULL;
    enum status status;
    int stop_fd;

    file_limit_raise();
    if (dhcp_responder_start(options->uid + 1, agent_fd, &host.responder_fd) != STATUS_OK) {
        return failed("start the DHCP responder");
    }
    if (privileges_drop(options->uid, PRIVILEGES_OF_SERVER, parent) != STATUS_OK) {
        return failed("give up root");
    }
    stop_fd = stop_fd_open();
    if (stop_fd < 0 || port_server_new(&host, agent_fd, &server) != STATUS_OK) {
        return failed("open its sockets");
    }
    if (privileges_filter_calls(PRIVILEGES_OF_SERVER) != STATUS_OK) {
        return failed("filter its system calls");
    }
    log_event(LOG_INFO, "port-ready", "networks=%zu", options->network_count);
    status = port_server_run(server, stop_fd);
    if (status != STATUS_OK) {
        log_event(LOG_ERROR, "port-failed", "step=serve error=\"%s\"",
                  status == STATUS_CLOSED ? "the DHCP responder or the launcher is gone"
                                          : strerror(errno));
    }
    return status == STATUS_OK ? EXIT_DONE : EXIT_FAILED;
}

int main(int argc, char **argv)
{
    const struct argp parser = {.options = option_list,
                                .parser = option_parse,
                                .args_doc = "NAME=BRIDGE...",
                                .doc =
                                    "Makes and filters the NICs of VMs. tccp-launcher starts it."};
    const pid_t parent = getppid();
    const char *fd_text = getenv(AGENT_PORT_ENVIRONMENT);
    const int agent_fd = fd_text ? (int)number_of(fd_text, INT_MAX) : 0;
    const struct daemon_hardening hardening = {.keep_fds = &agent_fd, .keep_fd_count = 1};
    struct options options = {.log_level = LOG_INFO};
    char error[DAEMON_ERROR_SIZE];

    if (daemon_harden(&hardening, NULL, error) != STATUS_OK) {
        (void)fprintf(stderr, "tccp-port: %s\n", error);
        return EXIT_FAILED;
    }
    /* Nothing here is secret, and without CAP_IPC_LOCK what is locked would soon be too much. */
    (void)munlockall();
    argp_err_exit_status = EXIT_USAGE;
    if (argp_parse(&parser, argc, argv, 0, NULL, &options) != 0) {
        return EXIT_USAGE;
    }
    if (agent_fd <= STDERR_FILENO || geteuid() != 0) {
        (void)fprintf(stderr,
                      "tccp-port: tccp-launcher starts it; set `networks` in launcher.conf\n");
        return EXIT_USAGE;
    }
    daemon_log_start(options.log_level);
    /* What libraries do at exit needs system calls that are gone by then. */
    _exit(run(&options, agent_fd, parent));
}
