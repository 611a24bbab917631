#include "cli/ssh/ssh_wait.h"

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

enum { CONNECT_MS = 2000, GREETING_MS = 15000, PAUSE_MS = 250 };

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

/* `ssh -G ...`, with its output going to `fd`; -1 where it cannot be started. */
static pid_t settings_ask(const char *const *words, int fd)
{
    posix_spawn_file_actions_t actions;
    const char **arguments;
    size_t count = 0;
    pid_t pid = -1;

    while (words[count]) {
        count++;
    }
    arguments = calloc(count + 2, sizeof *arguments);
    if (arguments && posix_spawn_file_actions_init(&actions) == 0) {
        memcpy(arguments + 1, words, count * sizeof *words);
        arguments[0] = words[0];
        arguments[1] = "-G";
        if (posix_spawn_file_actions_adddup2(&actions, fd, STDOUT_FILENO) != 0 ||
            posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0) !=
                0 ||
            posix_spawnp(&pid, words[0], &actions, NULL, (char *const *)(uintptr_t)arguments,
                         environ) != 0) {
            pid = -1;
        }
        (void)posix_spawn_file_actions_destroy(&actions);
    }
    free(arguments);
    return pid;
}

static struct route route_of(const char *const *words)
{
    struct route route = {.host = ""};
    char *line = NULL;
    size_t size = 0;
    FILE *output;
    int ends[2];
    pid_t pid;

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return route;
    }
    pid = settings_ask(words, ends[1]);
    (void)close(ends[1]);
    output = fdopen(ends[0], "r");
    while (output && getline(&line, &size, output) > 0) {
        route_read_line(&route, line);
    }
    free(line);
    (void)(output ? fclose(output) : close(ends[0]));
    if (pid > 0) {
        (void)waitpid(pid, NULL, 0);
    }
    return route;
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

enum exit_code ssh_wait(const struct cli *cli, const char *name, const char *const *words)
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
