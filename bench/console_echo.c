/*
 * How long a typed key takes to come back: through tccpctl, leader, agent, QEMU and the guest's
 * terminal driver, and the same way again.
 *
 *     bench/console_echo tccpctl vm console web --tail 0
 *
 * The VM has a shell or a login on its console, and writes nothing by itself. The command runs with
 * pipes for its input and output. It prints the median, the 99th percentile and the longest of 300
 * keys in milliseconds, which include the guest's own time: an emulated one needs most of it.
 */
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { KEY_COUNT = 300, LINE_LENGTH = 50, PAUSE_MS = 30, PATIENCE_MS = 30000, KILL_LINE = 0x15 };

static double now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

/* Reads until the key comes (true), or nothing has for so long. */
static bool comes(int fd, int key, int within_ms)
{
    char output[4096];
    ssize_t count;

    while (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, within_ms) == 1 &&
           (count = read(fd, output, sizeof output)) > 0) {
        if (key != 0 && memchr(output, key, (size_t)count)) {
            return true;
        }
    }
    return false;
}

static bool measure(int input, int output, double *ret_times)
{
    /* The first one waits for the connection, and does not count. */
    for (int i = -1; i < KEY_COUNT; i++) {
        const double typed_ms = now_ms();

        if (write(input, "~", 1) != 1 || !comes(output, '~', PATIENCE_MS)) {
            return false;
        }
        ret_times[i < 0 ? 0 : i] = now_ms() - typed_ms;
        if (i % LINE_LENGTH == LINE_LENGTH - 1 && write(input, &(char){KILL_LINE}, 1) != 1) {
            return false;
        }
        (void)comes(output, 0, PAUSE_MS);
    }
    return true;
}

static int compare(const void *left, const void *right)
{
    const double one = *(const double *)left, other = *(const double *)right;

    return (one > other) - (one < other);
}

int main(int argc, char **argv)
{
    posix_spawn_file_actions_t actions;
    double times[KEY_COUNT];
    int input[2], output[2];
    bool is_measured;
    pid_t child;

    (void)signal(SIGPIPE, SIG_IGN);
    if (argc < 2 || pipe2(input, O_CLOEXEC) != 0 || pipe2(output, O_CLOEXEC) != 0 ||
        posix_spawn_file_actions_init(&actions) != 0 ||
        posix_spawn_file_actions_adddup2(&actions, input[0], STDIN_FILENO) != 0 ||
        posix_spawn_file_actions_adddup2(&actions, output[1], STDOUT_FILENO) != 0 ||
        posix_spawnp(&child, argv[1], &actions, NULL, argv + 1, environ) != 0) {
        (void)fprintf(stderr, "usage: console_echo tccpctl vm console NAME --tail 0\n");
        return EXIT_FAILURE;
    }
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)close(input[0]);
    (void)close(output[1]);
    is_measured = measure(input[1], output[0], times);
    (void)kill(child, SIGTERM);
    (void)waitpid(child, NULL, 0);
    if (!is_measured) {
        (void)fprintf(stderr, "console_echo: a key did not come back\n");
        return EXIT_FAILURE;
    }
    qsort(times, KEY_COUNT, sizeof times[0], compare);
    (void)printf("echo of %d keys: median %.2f ms, p99 %.2f ms, longest %.2f ms\n", KEY_COUNT,
                 times[KEY_COUNT / 2], times[KEY_COUNT * 99 / 100], times[KEY_COUNT - 1]);
    return EXIT_SUCCESS;
}
