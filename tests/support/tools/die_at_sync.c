/*
 * For LD_PRELOAD: tcd kills itself at the fsync() whose number is in TEST_DIE_AT_SYNC. A
 * file is synchronized before it is renamed, and its directory afterwards, so counting up stops a
 * program on both sides of each durable step.
 */
#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int fsync(int fd)
{
    static atomic_long count;
    const char *fatal = getenv("TEST_DIE_AT_SYNC");

    if (fatal && strcmp(program_invocation_short_name, "tcd") == 0 &&
        ++count == strtol(fatal, NULL, 10)) {
        (void)kill(getpid(), SIGKILL);
    }
    return (int)syscall(SYS_fsync, fd);
}
