#include "appliance/init/spawn.h"

#include "lib/appliance/init_link.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LINK_FD = 3 };

static bool descriptors_arrange(int output, int log, int link)
{
    if (dup2(output, STDOUT_FILENO) < 0 || dup2(log, STDERR_FILENO) < 0) {
        return false;
    }
    if (link >= 0 && (dup2(link, LINK_FD) < 0 || fcntl(LINK_FD, F_SETFD, 0) != 0)) {
        return false;
    }
    return close_range(link >= 0 ? LINK_FD + 1 : LINK_FD, ~0U, 0) == 0;
}

static pid_t spawn(struct panel *panel, enum privilege privilege, const char *const *arguments,
                   int output, int link)
{
    const char *const environment[] = {link >= 0 ? INIT_LINK_ENVIRONMENT "=3" : NULL, NULL};
    const int log = panel_output(panel, arguments[0]);
    const pid_t pid = fork();
    char path[64];
    sigset_t none;

    if (pid != 0) {
        return pid;
    }
    (void)snprintf(path, sizeof path, "/usr/sbin/%s", arguments[0]);
    if (sigemptyset(&none) == 0 && sigprocmask(SIG_SETMASK, &none, NULL) == 0 && setsid() >= 0 &&
        descriptors_arrange(output >= 0 ? output : log, log, link) && privilege_reduce(privilege)) {
        /* execve() would want the strings without const. */
        (void)syscall(SYS_execve, path, arguments, environment);
    }
    perror(path);
    _exit(SPAWN_FAILED);
}

pid_t spawn_service(struct panel *panel, enum privilege privilege, const char *const *arguments,
                    int link)
{
    return spawn(panel, privilege, arguments, -1, link);
}

int spawn_tool(struct panel *panel, enum privilege privilege, const char *const *arguments,
               int output)
{
    const pid_t pid = spawn(panel, privilege, arguments, output, -1);
    struct pollfd process = {.events = POLLIN};
    int status = -1;

    if (pid < 0) {
        return SPAWN_FAILED;
    }
    process.fd = (int)syscall(SYS_pidfd_open, pid, 0);
    do {
        panel_wait(panel, &process, 1);
    } while (waitpid(pid, &status, WNOHANG) == 0);
    (void)close(process.fd);
    return WIFEXITED(status) ? WEXITSTATUS(status) : SPAWN_FAILED;
}
