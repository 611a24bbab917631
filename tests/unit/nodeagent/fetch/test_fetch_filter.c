/* What tccp-fetch can still do, tried in a child on a file of the test's own. */
#include "tests/support/base/test.h"

#include "nodeagent/helpers/fetch/fetch_filter.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

static bool is_denied(long result)
{
    return result < 0 && errno == ENOSYS;
}

/* The number of the first claim that is false, from 1; 0 where all hold. */
static int claims_try(const char *path, int fd)
{
    char buffer[512] = "";
    int pair[2];
    const bool claims[] = {
        is_denied(open(path, O_WRONLY)),
        is_denied(open(path, O_RDWR)),
        is_denied(open(path, O_RDONLY | O_TRUNC)),
        is_denied(open(path, O_RDONLY | O_CREAT, 0600)),
        is_denied(chmod(path, 0600)),
        is_denied(unlink(path)),
        is_denied(syscall(SYS_getdents64, fd, buffer, sizeof buffer)),
        is_denied(kill(getpid(), 0)),
        is_denied(fcntl(fd, F_SETOWN, getpid())),
        is_denied(syscall(SYS_execve, path, NULL, NULL)),
        is_denied(syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0)),
        is_denied(socket(AF_UNIX, SOCK_STREAM, 0)),
        is_denied(socketpair(AF_UNIX, SOCK_DGRAM, 0, pair)),
        open(path, O_RDONLY) >= 0,
        socket(AF_INET, SOCK_STREAM, 0) >= 0,
        write(fd, buffer, sizeof buffer) == 100,
    };

    for (size_t i = 0; i < ARRAY_SIZE(claims); i++) {
        if (!claims[i]) {
            return (int)i + 1;
        }
    }
    return 0;
}

TEST(it_changes_nothing_but_its_output_and_that_up_to_its_size)
{
    char path[] = "/tmp/tccp-filter-XXXXXX";
    const int fd = mkstemp(path);
    const pid_t child = fork();
    int status;

    if (child == 0) {
        _exit(fetch_filter_enter(100) == STATUS_OK ? claims_try(path, fd) : 100);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    (void)close(fd);
    (void)unlink(path);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
}
