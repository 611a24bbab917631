#include "cli/ssh/ssh_wait.h"

#include "lib/base/descriptor.h"
#include "lib/client/vm/name_scope.h"
#include "lib/transport/timer.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CONNECT_MS = 2000, GREETING_MS = 15000, PAUSE_MS = 250, OUTPUT_SIZE_MAX = 1 << 20 };

/* Where ssh would connect, by its options and files together. */
struct route {
    char host[NI_MAXHOST], port[NI_MAXSERV];
    bool is_indirect;
};

static void route_read_line(struct route *route, char *line)
{
    static const char *const detours[] = {"proxyjump", "proxycommand", "bindaddress",
                                          "bindinterface", "controlpath"};
    char *rest = NULL;
    const char *key = strtok_r(line, " ", &rest), *value = strtok_r(NULL, "\n", &rest);

    if (!key || !value) {
        return;
    }
    if (strcmp(key, "hostname") == 0) {
        (void)snprintf(route->host, sizeof route->host, "%s", value);
    } else if (strcmp(key, "port") == 0) {
        (void)snprintf(route->port, sizeof route->port, "%s", value);
    }
    for (size_t i = 0; i < ARRAY_SIZE(detours); i++) {
        route->is_indirect |= strcmp(key, detours[i]) == 0;
    }
}

/* Runs ssh with one more option, and returns what it prints on that descriptor. */
static struct writer ssh_ask(const char *const *words, const char *option, int printed_fd)
{
    OWN(fd) int output = memfd_create("ssh", MFD_CLOEXEC);
    struct writer text = writer_new(OUTPUT_SIZE_MAX);
    posix_spawn_file_actions_t actions;
    const char **arguments;
    size_t count = 0;
    pid_t pid;

    while (words[count]) {
        count++;
    }
    arguments = calloc(count + 2, sizeof *arguments);
    if (output >= 0 && arguments && posix_spawn_file_actions_init(&actions) == 0) {
        const int other_fd = printed_fd == STDOUT_FILENO ? STDERR_FILENO : STDOUT_FILENO;

        memcpy(arguments + 1, words, count * sizeof *words);
        arguments[0] = words[0];
        arguments[1] = option;
        if (posix_spawn_file_actions_adddup2(&actions, output, printed_fd) == 0 &&
            posix_spawn_file_actions_addopen(&actions, other_fd, "/dev/null", O_WRONLY, 0) == 0 &&
            posix_spawnp(&pid, words[0], &actions, NULL, (char *const *)(uintptr_t)arguments,
                         environ) == 0) {
            (void)waitpid(pid, NULL, 0);
            (void)lseek(output, 0, SEEK_SET);
            (void)!fd_read_rest(output, &text);
        }
        (void)posix_spawn_file_actions_destroy(&actions);
    }
    free(arguments);
    return text;
}

static struct route route_of(const char *const *words)
{
    OWN(writer) struct writer settings = ssh_ask(words, "-G", STDOUT_FILENO);
    struct route route = {.host = ""};
    char *rest = NULL;

    writer_u8(&settings, 0);
    if (settings.status != STATUS_OK) {
        return route;
    }
    for (char *line = strtok_r((char *)settings.data, "\n", &rest); line;
         line = strtok_r(NULL, "\n", &rest)) {
        route_read_line(&route, line);
    }
    return route;
}

/* sshd listens a moment before systemd lets users in, and turns them away with this text. */
static bool guest_is_booting(const char *const *probe)
{
    OWN(writer) struct writer messages = ssh_ask(probe, "-oBatchMode=yes", STDERR_FILENO);

    return view_contains((struct view){messages.data, messages.size}, "System is booting up");
}

static int wait_for(int fd, short event, int limit_ms)
{
    socklen_t size = sizeof(int);
    int error = ETIMEDOUT;

    if (poll(&(struct pollfd){fd, event, 0}, 1, limit_ms) == 1) {
        (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
    }
    return error;
}

/* 0 where it greets, else an errno. */
static int knock(const struct addrinfo *address)
{
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), error;
    char greeting[256];

    if (fd < 0) {
        return errno;
    }
    error = connect(fd, address->ai_addr, address->ai_addrlen) == 0 || errno == EINPROGRESS
                ? wait_for(fd, POLLOUT, CONNECT_MS)
                : errno;
    if (error == 0) {
        error = wait_for(fd, POLLIN, GREETING_MS);
    }
    if (error == 0 && read(fd, greeting, sizeof greeting) <= 0) {
        error = ECONNRESET;
    }
    (void)close(fd);
    return error;
}

enum exit_code ssh_wait(const struct cli *cli, const char *name, const char *const *words,
                        const char *const *probe)
{
    const uint64_t until_ms = time_boot_ms() + (uint64_t)cli->client.timeout_s * 1000;
    const struct route route = route_of(words);
    struct addrinfo *address = NULL;
    bool has_said = false;
    int error;

    if (route.is_indirect ||
        getaddrinfo(route.host, route.port, &(struct addrinfo){.ai_socktype = SOCK_STREAM},
                    &address) != 0) {
        return EXIT_DONE;
    }
    while ((error = knock(address)) != 0 && error != ENETUNREACH && time_boot_ms() < until_ms) {
        if (!has_said) {
            note(cli, "waiting until %s answers at %s; `tccpctl vm log %s --follow` shows its boot",
                 name, route.host, scoped_name_of(&cli->client, name).text);
            has_said = true;
        }
        (void)poll(NULL, 0, PAUSE_MS);
    }
    freeaddrinfo(address);
    while (error == 0 && has_said && time_boot_ms() < until_ms && guest_is_booting(probe)) {
        (void)poll(NULL, 0, PAUSE_MS);
    }
    if (error == ENETUNREACH) {
        return report(cli, EXIT_FAILED, "use -J HOST to connect through a host that has a route",
                      "this machine has no route to %s at %s", name, route.host);
    }
    return error == 0 ? EXIT_DONE
                      : report(cli, EXIT_TIMED_OUT,
                               "`tccpctl vm log` shows how far it has booted, and `tccpctl vm get "
                               "-o wide` shows its firewall rules",
                               "no sshd of %s answered at %s, port %s, in %u s: %s", name,
                               route.host, route.port, cli->client.timeout_s, strerror(error));
}
