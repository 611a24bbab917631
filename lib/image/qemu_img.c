#include "lib/image/qemu_img.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* Where the child finds the passphrase and the images. */
enum { SECRET_FD = 3, TARGET_FD = 4, SOURCE_FD = 5, FD_ABOVE = 10 };
enum { OUTPUT_SIZE = 4096, EXIT_BEFORE_EXEC = 127 };
enum { INTERRUPTION_POLL_MS = 100 };

#define SECRET_OBJECT "secret,id=key,file=/proc/self/fd/3"
#define TARGET_OPTIONS                                                                             \
    "driver=qcow2,encrypt.format=luks,encrypt.key-secret=key,file.driver=file,"                    \
    "file.filename=/proc/self/fd/4"
#define TARGET_PATH "/proc/self/fd/4"
#define SOURCE_PATH "/proc/self/fd/5"
#define QEMU_IMG "qemu-img"

struct call {
    char *const *arguments;
    int secret_fd; /* -1 where it needs none */
    int source_fd, target_fd;
    const struct image_progress *progress;
};

static enum status secret_memfd(struct view secret, int *ret_fd)
{
    int fd = memfd_create("key", MFD_CLOEXEC);

    if (fd < 0) {
        return STATUS_IO;
    }
    if (write(fd, secret.data, secret.size) != (ssize_t)secret.size) {
        (void)close(fd);
        return STATUS_IO;
    }
    *ret_fd = fd;
    return STATUS_OK;
}

/* Between fork and exec: only what is safe there, as the caller may have threads. */
_Noreturn static void child_run(const struct call *call, int output_fd, pid_t parent)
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
        dup2(output_fd, STDOUT_FILENO) == STDOUT_FILENO &&
        dup2(output_fd, STDERR_FILENO) == STDERR_FILENO &&
        dup2(secret_fd, SECRET_FD) == SECRET_FD && dup2(target_fd, TARGET_FD) == TARGET_FD &&
        dup2(source_fd, SOURCE_FD) == SOURCE_FD &&
        syscall(SYS_close_range, SOURCE_FD + 1, ~0U, 0) == 0 &&
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
        /* It knows the passphrase, and writes a file that somebody has to remove: it does not
         * outlive us. The signal comes with the end of the thread that waits here, too. */
        prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) == 0 && getppid() == parent) {
        (void)umask(077);
        (void)execvp(call->arguments[0], call->arguments);
    }
    _exit(EXIT_BEFORE_EXEC);
}

bool interruption_waits(void)
{
    sigset_t waiting;

    return sigpending(&waiting) == 0 &&
           (sigismember(&waiting, SIGINT) == 1 || sigismember(&waiting, SIGTERM) == 1 ||
            sigismember(&waiting, SIGHUP) == 1);
}

/* Keeps its lines, but for those that end with a carriage return: "    (12.50/100%)". */
static void output_add(char output[OUTPUT_SIZE], size_t *used, char character,
                       const struct image_progress *progress)
{
    if (character == '\r') {
        const char *newline = strrchr(output, '\n');
        const size_t begin = newline ? (size_t)(newline + 1 - output) : 0;

        image_progress_tell(progress,
                            strtoul(output + begin + strspn(output + begin, " ("), NULL, 10), 100);
        *used = begin;
    } else if (*used < OUTPUT_SIZE - 1) {
        output[(*used)++] = character;
    }
    output[*used] = '\0';
}

/* Until the child has closed its output, which it does not do before its end. */
static void read_output(pid_t pid, int fd, const struct image_progress *progress,
                        char ret_output[OUTPUT_SIZE])
{
    size_t used = 0;

    for (;;) {
        struct pollfd output = {.fd = fd, .events = POLLIN};
        char chunk[512];
        ssize_t size;

        if (interruption_waits()) {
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

/* STATUS_OK when it ended with 0. */
static enum status child(const struct call *call, char ret_output[OUTPUT_SIZE])
{
    int output[2], wait_status = -1;
    pid_t parent = getpid(), pid;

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
    return wait_status == 0 ? STATUS_OK : STATUS_IO;
}

static const char *last_line(char *output)
{
    size_t size = strlen(output);
    char *newline;

    while (size && output[size - 1] == '\n') {
        output[--size] = '\0';
    }
    newline = strrchr(output, '\n');
    return newline ? newline + 1 : output;
}

static enum status run(const struct call *call, struct refusal *ret_refusal)
{
    char output[OUTPUT_SIZE] = "";
    enum status status = child(call, output);

    if (status == STATUS_NOT_FOUND) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "%s cannot be run: install qemu-utils",
                      QEMU_IMG);
    }
    if (status == STATUS_OK || interruption_waits()) {
        return status == STATUS_OK ? STATUS_OK : STATUS_CLOSED;
    }
    return refuse(ret_refusal,
                  strstr(output, strerror(ENOSPC)) || strstr(output, strerror(EFBIG)) ||
                          strstr(output, strerror(EDQUOT))
                      ? REFUSAL_NO_ROOM
                      : REFUSAL_MALFORMED,
                  "%.200s", last_line(output));
}

enum status qemu_img_convert(int source_fd, int target_fd, struct view passphrase,
                             const struct image_progress *progress, struct refusal *ret_refusal)
{
    char *const arguments[] = {
        (char[]){QEMU_IMG},
        (char[]){"convert"},
        (char[]){"-p"},
        (char[]){"--object"},
        (char[]){SECRET_OBJECT},
        (char[]){"-f"},
        (char[]){"raw"},
        (char[]){"-n"},
        (char[]){"--target-is-zero"},
        (char[]){"--target-image-opts"},
        (char[]){SOURCE_PATH},
        (char[]){TARGET_OPTIONS},
        NULL,
    };
    enum status status;
    int secret_fd;

    TRY(secret_memfd(passphrase, &secret_fd));
    status = run(&(struct call){arguments, secret_fd, source_fd, target_fd, progress}, ret_refusal);
    (void)close(secret_fd);
    return status;
}

enum status qemu_img_to_raw(int source_fd, const char *driver, int target_fd,
                            const struct image_progress *progress, struct refusal *ret_refusal)
{
    char source[128];
    char *const arguments[] = {
        (char[]){QEMU_IMG},    (char[]){"convert"},
        (char[]){"-p"},        (char[]){"-O"},
        (char[]){"raw"},       source,
        (char[]){TARGET_PATH}, NULL,
    };

    /* Headers that name a backing file are refused before; this holds if one was overlooked. */
    (void)snprintf(source, sizeof source,
                   "json:{\"driver\":\"%s\",\"backing\":null,\"file\":{\"filename\":\"%s\"}}",
                   driver, SOURCE_PATH);
    return run(&(struct call){arguments, -1, source_fd, target_fd, progress}, ret_refusal);
}
