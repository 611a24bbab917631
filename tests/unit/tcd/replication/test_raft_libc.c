#include "tcd/replication/raft_libc.h"

#include "tests/support/test.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PAGE = 4096, TURN_MAX = 10000 };

/* How much of a file of this size is written once it is reserved. */
static off_t written_of(off_t size)
{
    int fd = memfd_create("segment", MFD_CLOEXEC);
    off_t written;

    assert_int_equal(posix_fallocate(fd, 0, size), 0);
    assert_int_equal(lseek(fd, 0, SEEK_END), size);
    written = lseek(fd, 0, SEEK_HOLE);
    assert_int_equal(close(fd), 0);
    return written;
}

TEST(a_snapshot_is_not_written_twice)
{
    raft_libc_set_room(2 * SEGMENT_SIZE);
    assert_int_equal(written_of(SEGMENT_SIZE + PAGE), 0);
}

TEST(a_segment_is_written_unless_the_log_is_about_to_need_it)
{
    raft_libc_set_room(SEGMENT_SIZE);
    assert_int_equal(written_of(SEGMENT_SIZE), 0);
    raft_libc_set_room(2 * SEGMENT_SIZE);
    assert_int_equal(written_of(SEGMENT_SIZE), SEGMENT_SIZE);
}

TEST(what_cannot_be_reserved_is_told)
{
    assert_int_equal(posix_fallocate(-1, 0, SEGMENT_SIZE), EBADF);
}

TEST(other_system_calls_keep_six_arguments_and_their_errors)
{
    int fd = memfd_create("pages", MFD_CLOEXEC);
    char *page;

    assert_int_equal(pwrite(fd, "second", 7, PAGE), 7);
    page = (char *)syscall(SYS_mmap, NULL, (long)PAGE, (long)PROT_READ, (long)MAP_SHARED, (long)fd,
                           (long)PAGE);
    assert_string_equal(page, "second");
    assert_int_equal(munmap(page, PAGE), 0);
    assert_int_equal(syscall(SYS_close, fd), 0);
    assert_int_equal(syscall(SYS_close, fd), -1);
    assert_int_equal(errno, EBADF);
}

TEST(a_context_is_destroyed_and_its_caller_does_not_wait_for_that)
{
    aio_context_t context = 0;
    unsigned turn = 0;

    /* Who waited would hear that there is none. */
    assert_int_equal(syscall(SYS_io_destroy, context), 0);
    assert_int_equal(syscall(SYS_io_setup, 1L, &context), 0);
    assert_int_equal(syscall(SYS_io_destroy, context), 0);
    while (syscall(SYS_io_submit, context, 0L, NULL) == 0) {
        assert_true(turn++ < TURN_MAX);
        (void)usleep(1000);
    }
    assert_int_equal(errno, EINVAL);
}
