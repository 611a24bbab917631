/*
 * For LD_PRELOAD: tcd kills itself at the fsync() whose number is in TEST_DIE_AT_SYNC. A
 * file is synchronized before it is renamed, and its directory afterwards, so counting up stops a
 * program on both sides of each durable step. With TEST_COUNT_FROM, the count starts at the first
 * file whose path contains that text.
 */
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool starts_count(int fd)
{
    const char *text = getenv("TEST_COUNT_FROM");
    char link[32], path[PATH_MAX] = "";

    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return !text || (readlink(link, path, sizeof path - 1) > 0 && strstr(path, text));
}

int fsync(int fd)
{
    static atomic_long count;
    const char *fatal = getenv("TEST_DIE_AT_SYNC");

    if (fatal && strcmp(program_invocation_short_name, "tcd") == 0 &&
        (count > 0 || starts_count(fd)) && ++count == strtol(fatal, NULL, 10)) {
        (void)kill(getpid(), SIGKILL);
    }
    return (int)syscall(SYS_fsync, fd);
}
