/* What tccp-rbd can still do, tried in a child on a file of the test's own. */
#include "tests/support/base/test.h"

#include "nodeagent/helpers/rbd/rbd_filter.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

static bool is_denied(long result)
{
    return result < 0 && errno == ENOSYS;
}

/* Returns the number of the first claim that is false, counting from 1, or 0 if all hold. */
static int claims_try(const char *path, int fd)
{
    struct stat info;
    int pair[2];
    const bool claims[] = {
        is_denied(open(path, O_RDONLY)),
        is_denied(stat(path, &info)),
        is_denied(unlink(path)),
        is_denied(kill(getpid(), 0)),
        is_denied(fcntl(fd, F_SETOWN, getpid())),
        is_denied(syscall(SYS_execve, path, NULL, NULL)),
        is_denied(syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0)),
        is_denied(syscall(SYS_process_vm_readv, getpid(), NULL, 0, NULL, 0, 0)),
        is_denied(syscall(SYS_mmap, 0, 1, PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)),
        is_denied(socket(AF_UNIX, SOCK_STREAM, 0)),
        is_denied(socketpair(AF_UNIX, SOCK_STREAM, 0, pair)),
        is_denied(listen(fd, 1)),
        socket(AF_INET, SOCK_STREAM, 0) >= 0,
    };

    for (size_t i = 0; i < ARRAY_SIZE(claims); i++) {
        if (!claims[i]) {
            return (int)i + 1;
        }
    }
    return 0;
}

TEST(it_reaches_no_file_and_no_other_process)
{
    char path[] = "/tmp/tccp-filter-XXXXXX";
    const int fd = mkstemp(path);
    const pid_t child = fork();
    int status = -1;

    if (child == 0) {
        _exit(rbd_filter_enter() == STATUS_OK ? claims_try(path, fd) : 100);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_int_equal(close(fd) | unlink(path), 0);
}
