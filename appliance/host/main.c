/* tccp-host: lets operators manage a closed host without a login (docs/man/tccp-host.8). */
#include "appliance/host/dhcp_socket.h"
#include "appliance/host/server.h"
#include "appliance/host/syslog_sender.h"
#include "appliance/host/watch.h"
#include "lib/base/typed.h"
#include "lib/daemon/daemon.h"

#include "config.h"

#include <argp.h>
#include <stdlib.h>
#include <uv.h>

const char *argp_program_version = "tccp-host " PACKAGE_VERSION;

struct program {
    const char *listen;
    char member_address[sizeof "unix:" + PATH_MAX];
    struct host_machine machine;
    struct operator_server server;
    struct machine_watch watch;
    struct dhcp_socket dhcp;
    struct syslog_sender syslog;
    struct signals *signals;
};

static error_t option_read(int key, char *value, struct argp_state *state)
{
    struct program *program = state->input;
    struct typed_fault fault;
    uint64_t trial_s = 0;

    switch (key) {
    case 'l':
        program->listen = value;
        return 0;
    case 'r':
        program->machine.root = value;
        return 0;
    case 't':
        if (!typed_duration(value, 1, INIT_TRIAL_S, &trial_s, &fault)) {
            argp_error(state, "--network-trial %s", fault.text);
        }
        program->machine.network_trial_s = (unsigned)trial_s;
        return 0;
    default: /* argp's other keys */
        return ARGP_ERR_UNKNOWN;
    }
}

static void on_stop(void *argument, UNUSED int signal_number)
{
    struct program *program = argument;

    operator_server_close(&program->server);
    machine_watch_close(&program->watch);
    dhcp_socket_close(&program->dhcp);
    syslog_sender_close(&program->syslog);
    signals_close(program->signals);
}

static enum status program_open(struct program *program, uv_loop_t *loop, char *ret_error)
{
    struct host_machine *machine = &program->machine;
    bool is_locked;

    TRY(daemon_harden(&(struct daemon_hardening){.keep_fds = &machine->link, .keep_fd_count = 1},
                      &is_locked, ret_error));
    daemon_log_start(LOG_NOTICE);
    TRY(uv_loop_init(loop) == 0 ? host_machine_open(machine, ret_error) : STATUS_NO_MEMORY);
    (void)snprintf(program->member_address, sizeof program->member_address, "unix:%s",
                   host_machine_path(machine, HOST_MEMBER_SOCKET).text);
    program->server = (struct operator_server){
        .loop = loop, .machine = machine, .member_address = program->member_address};
    program->watch = (struct machine_watch){
        .loop = loop, .machine = machine, .member_address = program->member_address};
    TRY(signals_open(loop, on_stop, NULL, program, &program->signals));
    TRY(machine_watch_open(&program->watch));
    TRY(dhcp_socket_open(&program->dhcp, loop, machine));
    TRY(syslog_sender_open(&program->syslog, loop, machine));
    return operator_server_open(&program->server, program->listen, ret_error);
}

int main(int argc, char **argv)
{
    static const struct argp_option options[] = {
        {"listen", 'l', "HOST:PORT", 0, "Listen here, instead of on port 7443", 0},
        {"root", 'r', "DIR", 0, "Look for /proc, /sys, /run and /var in this directory", 0},
        {"network-trial", 't', "DURATION", 0, "Give up a changed network after this time", 0},
        {0},
    };
    static const struct argp parser = {
        .options = options,
        .parser = option_read,
        .doc = "Lets operators manage a closed host.\vSee tccp-host(8).",
    };
    struct program program = {
        .machine = {.link = init_link_inherited(), .root = "", .network_trial_s = INIT_TRIAL_S}};
    char error[INIT_SENTENCE_SIZE + LISTENER_ERROR_SIZE] = "";
    enum status status;
    uv_loop_t loop;

    (void)argp_parse(&parser, argc, argv, 0, NULL, &program);
    if (program.machine.link < 0) {
        (void)fprintf(stderr, "tccp-host: only the init of a closed host can start this program\n");
        return EXIT_FAILURE;
    }
    status = program_open(&program, &loop, error);
    if (status != STATUS_OK) {
        (void)fprintf(stderr, "tccp-host: cannot start: %s\n",
                      *error ? error : status_text(status));
        return EXIT_FAILURE;
    }
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    bytes_free(&program.machine.record);
    return uv_loop_close(&loop) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
