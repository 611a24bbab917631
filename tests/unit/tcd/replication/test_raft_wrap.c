#include "tcd/replication/raft_wrap.h"

#include "tests/support/base/test.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PAGE = 4096, TURN_MAX = 10000 };

/* How much of a file of this size is written once it is reserved. */
static off_t written_of(off_t size)
{
    int fd = memfd_create("segment", MFD_CLOEXEC);
    off_t written;

    assert_int_equal(raft_wrap_reserve(fd, 0, size), 0);
    assert_int_equal(lseek(fd, 0, SEEK_END), size);
    written = lseek(fd, 0, SEEK_HOLE);
    assert_int_equal(close(fd), 0);
    return written;
}

TEST(a_snapshot_is_not_written_twice)
{
    raft_wrap_set_room(2 * SEGMENT_SIZE);
    assert_int_equal(written_of(SEGMENT_SIZE + PAGE), 0);
}

TEST(a_segment_is_written_unless_the_log_is_about_to_need_it)
{
    raft_wrap_set_room(SEGMENT_SIZE);
    assert_int_equal(written_of(SEGMENT_SIZE), 0);
    raft_wrap_set_room(2 * SEGMENT_SIZE);
    assert_int_equal(written_of(SEGMENT_SIZE), SEGMENT_SIZE);
}

TEST(what_cannot_be_reserved_is_told)
{
    assert_int_equal(raft_wrap_reserve(-1, 0, SEGMENT_SIZE), -EBADF);
}

/* At every length and offset about a step of ours, and from any sum before. */
TEST(the_checksum_is_that_of_libraft)
{
    uint8_t bytes[PAGE];
    unsigned sum = 0;

    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = (uint8_t)(i * i * 2654435761U >> 13);
    }
    for (size_t size = 0; size < sizeof bytes - 64; size += size < 100 ? 1 : 397) {
        for (size_t offset = 0; offset < 64; offset++) {
            const unsigned expected = raft_own_sum(bytes + offset, size, sum);

            assert_int_equal(raft_wrap_sum(bytes + offset, size, sum), expected);
            sum = expected;
        }
    }
    assert_int_not_equal(sum, 0);
}

TEST(a_context_is_destroyed_and_its_caller_does_not_wait_for_that)
{
    aio_context_t context = 0;
    unsigned turn = 0;

    /* Who waited would hear that there is none. */
    assert_int_equal(raft_wrap_destroy(context), 0);
    assert_int_equal(syscall(SYS_io_setup, 1L, &context), 0);
    assert_int_equal(raft_wrap_destroy(context), 0);
    while (syscall(SYS_io_submit, context, 0L, NULL) == 0) {
        assert_true(turn++ < TURN_MAX);
        (void)usleep(1000);
    }
    assert_int_equal(errno, EINVAL);
}
