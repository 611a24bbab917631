#include "lib/image/tool.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SECRET_FD = 3, TARGET_FD = 4, SOURCE_FD = 5, FD_ABOVE = 10 };
enum { EXIT_BEFORE_EXEC = 127 };
enum { INTERRUPTION_POLL_MS = 100 };

static bool limit_lower(int resource, uint64_t value)
{
    struct rlimit limit;

    return getrlimit(resource, &limit) == 0 &&
           (limit.rlim_cur <= value || setrlimit(resource, &(struct rlimit){value, value}) == 0);
}

static bool limits_set(const struct tool_limits *limits)
{
    return !limits ||
           (limit_lower(RLIMIT_CPU, limits->cpu_s) && limit_lower(RLIMIT_AS, limits->memory_size) &&
            limit_lower(RLIMIT_FSIZE, limits->target_size) && limit_lower(RLIMIT_CORE, 0));
}

/* Between fork and exec: only what is safe there, as the caller may have threads. */
_Noreturn static void child_run(const struct tool_call *call, int output_fd, pid_t parent)
{
    int secret_fd, source_fd, target_fd;
    sigset_t none;
    int null_fd = open("/dev/null", O_RDONLY);

    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    /* Out of each other's way first: any of them may have any number. */
    null_fd = fcntl(null_fd, F_DUPFD, FD_ABOVE);
    output_fd = fcntl(output_fd, F_DUPFD, FD_ABOVE);
    secret_fd = fcntl(call->secret_fd >= 0 ? call->secret_fd : null_fd, F_DUPFD, FD_ABOVE);
    source_fd = fcntl(call->source_fd, F_DUPFD, FD_ABOVE);
    target_fd = fcntl(call->target_fd, F_DUPFD, FD_ABOVE);
    if (dup2(null_fd, STDIN_FILENO) == STDIN_FILENO &&
        dup2(call->prints_to_target ? target_fd : output_fd, STDOUT_FILENO) == STDOUT_FILENO &&
        dup2(output_fd, STDERR_FILENO) == STDERR_FILENO &&
        dup2(secret_fd, SECRET_FD) == SECRET_FD && dup2(target_fd, TARGET_FD) == TARGET_FD &&
        dup2(source_fd, SOURCE_FD) == SOURCE_FD &&
        syscall(SYS_close_range, SOURCE_FD + 1, ~0U, 0) == 0 &&
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && limits_set(call->limits) &&
        /* It knows the passphrase, and writes a file that somebody has to remove: it does not
         * outlive us. The signal comes with the end of the thread that waits here, too. */
        prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) == 0 && getppid() == parent) {
        (void)umask(077);
        (void)execvp(call->arguments[0], call->arguments);
    }
    _exit(EXIT_BEFORE_EXEC);
}

/* Keeps its lines, but for those that end with a carriage return: "    (12.50/100%)". */
static void output_add(char output[TOOL_OUTPUT_SIZE], size_t *used, char character,
                       const struct image_progress *progress)
{
    if (character == '\r') {
        const char *newline = strrchr(output, '\n');
        const size_t begin = newline ? (size_t)(newline + 1 - output) : 0;

        image_progress_tell(progress,
                            strtoul(output + begin + strspn(output + begin, " ("), NULL, 10), 100);
        *used = begin;
    } else if (*used < TOOL_OUTPUT_SIZE - 1) {
        output[(*used)++] = character;
    }
    output[*used] = '\0';
}

/* Until the child has closed its output, which it does not do before its end. */
static void read_output(pid_t pid, int fd, const struct image_progress *progress,
                        char ret_output[TOOL_OUTPUT_SIZE])
{
    size_t used = 0;

    for (;;) {
        struct pollfd output = {.fd = fd, .events = POLLIN};
        char chunk[512];
        ssize_t size;

        if (image_progress_is_cancelled(progress)) {
            (void)kill(pid, SIGKILL);
        }
        if (poll(&output, 1, INTERRUPTION_POLL_MS) <= 0) {
            continue;
        }
        size = read(fd, chunk, sizeof chunk);
        if (size == 0 || (size < 0 && errno != EINTR)) {
            return;
        }
        for (ssize_t i = 0; i < size; i++) {
            output_add(ret_output, &used, chunk[i], progress);
        }
    }
}

enum status tool_run(const struct tool_call *call, char ret_output[TOOL_OUTPUT_SIZE])
{
    int output[2], wait_status = -1;
    pid_t parent = getpid(), pid;

    ret_output[0] = '\0';
    if (pipe2(output, O_CLOEXEC) != 0) {
        return STATUS_IO;
    }
    pid = fork();
    if (pid == 0) {
        child_run(call, output[1], parent);
    }
    (void)close(output[1]);
    if (pid < 0) {
        (void)close(output[0]);
        return STATUS_IO;
    }
    read_output(pid, output[0], call->progress, ret_output);
    (void)close(output[0]);
    while (waitpid(pid, &wait_status, 0) < 0 && errno == EINTR) {
    }
    if (wait_status >= 0 && WIFEXITED(wait_status) &&
        WEXITSTATUS(wait_status) == EXIT_BEFORE_EXEC) {
        return STATUS_NOT_FOUND;
    }
    if (wait_status == 0 || image_progress_is_cancelled(call->progress)) {
        return wait_status == 0 ? STATUS_OK : STATUS_CLOSED;
    }
    return STATUS_IO;
}
