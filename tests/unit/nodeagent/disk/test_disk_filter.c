/* What tccp-disk can still do, tried in a child on a file of the test's own. */
#include "tests/support/base/test.h"

#include "nodeagent/helpers/disk/disk_filter.h"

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
    return result == -1 && errno == ENOSYS;
}

/* The number of the first claim that is false, from 1; 0 where all hold. */
static int claims_try(const char *path, int fd)
{
    struct stat about;
    const bool claims[] = {
        is_denied(open(path, O_RDONLY)),
        is_denied(stat(path, &about)),
        is_denied(unlink(path)),
        is_denied(kill(getpid(), 0)),
        is_denied(fcntl(fd, F_SETOWN, getpid())),
        is_denied(syscall(SYS_execve, path, NULL, NULL)),
        is_denied(syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0)),
        is_denied(socket(AF_UNIX, SOCK_STREAM, 0)),
        is_denied(syscall(SYS_mmap, 0, 4096, PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)),
        is_denied(fallocate(fd, 0, 0, 4096)),
        !is_denied(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 4096)),
        pwrite(fd, "x", 1, 0) == 1,
        fdatasync(fd) == 0,
    };

    for (size_t i = 0; i < ARRAY_SIZE(claims); i++) {
        if (!claims[i]) {
            return (int)i + 1;
        }
    }
    return 0;
}

TEST(it_reaches_nothing_but_the_descriptors_that_it_has)
{
    char path[] = "/tmp/tccp-filter-XXXXXX";
    const int fd = mkstemp(path);
    const pid_t child = fork();
    int status;

    if (child == 0) {
        _exit(disk_filter_enter() == STATUS_OK ? claims_try(path, fd) : 100);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    (void)unlink(path);
    (void)close(fd);
    assert_int_equal(status, 0);
}
