#include "tests/support/base/test.h"

#include "lib/base/descriptor.h"

TEST(a_pipe_a_device_and_a_directory_are_not_opened_as_regular_files)
{
    char pipe_path[32];
    const char *const paths[] = {pipe_path, "/dev/null", "/"};
    int ends[2];

    assert_int_equal(pipe(ends), 0);
    (void)snprintf(pipe_path, sizeof pipe_path, "/proc/self/fd/%d", ends[0]);
    fd_close(&ends[1]);
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        assert_int_equal(fd_open_regular(AT_FDCWD, paths[i], O_RDONLY), -1);
        assert_int_equal(errno, EINVAL);
    }
    fd_close_all(ends, ARRAY_SIZE(ends));
}

TEST(a_regular_file_that_is_opened_for_appending_keeps_its_content)
{
    OWN(fd) int original = memfd_create("test", MFD_CLOEXEC);
    OWN(fd) int file = -1;
    uint8_t content[8];
    char path[32];

    assert_true(fd_write_all(original, view_string("abc")));
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", original);
    file = fd_open_regular(AT_FDCWD, path, O_WRONLY | O_APPEND);
    assert_int_equal(fcntl(file, F_GETFL) & O_NONBLOCK, 0);
    assert_true(fd_write_all(file, view_string("d")));
    assert_int_equal(pread(original, content, sizeof content, 0), 4);
    assert_memory_equal(content, "abcd", 4);
}

TEST(reading_an_endless_file_stops_at_the_writers_limit)
{
    OWN(fd) int zeroes = open("/dev/zero", O_RDONLY);
    OWN(writer) struct writer writer = writer_new(100000);

    assert_ok(fd_read_rest(zeroes, &writer));
    assert_status(writer.status, STATUS_TOO_LARGE);
}

TEST(a_file_that_is_reopened_for_reading_cannot_be_written)
{
    OWN(fd) int file = fd_of_view("test", view_string("abc"));
    OWN(fd) int again = fd_reopen(file, O_RDONLY);
    uint8_t content[8];

    assert_false(fd_write_all(again, view_string("x")));
    assert_int_equal(errno, EBADF);
    assert_int_equal(fd_read_all(again, content, sizeof content), 3);
    assert_memory_equal(content, "abc", 3);
}

TEST(a_scope_closes_only_the_descriptors_that_it_still_owns)
{
    int closed, taken;

    {
        OWN(fd) int first = open("/dev/null", O_RDONLY);
        OWN(fd) int second = open("/dev/null", O_RDONLY);

        closed = first;
        taken = fd_take(&second);
    }
    assert_int_equal(fcntl(closed, F_GETFD), -1);
    assert_int_equal(close(taken), 0);
}
