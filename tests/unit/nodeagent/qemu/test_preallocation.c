/* A guest's memory is allocated through a read-only descriptor, and keeps its contents. */
#include "nodeagent/qemu/preallocation.h"

#include "lib/base/descriptor.h"
#include "nodeagent/launcher/guest_memory.h"
#include "tests/support/base/test.h"

#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

/* More than one job, and not a whole number of huge pages. */
enum { SIZE_MIB = 69, MARK_OFFSET = 3 << 20, BLOCKS_PER_MIB = 2048 };

static long allocated_mib(bool gives_up)
{
    OWN(fd) int fd = -1;
    OWN(fd) int readable_fd = -1;
    struct preallocation *preallocation;
    struct worker *worker;
    struct stat file;
    char mark = 0;
    uv_loop_t loop;

    assert_int_equal(uv_loop_init(&loop), 0);
    assert_ok(worker_open(&loop, 1, 2, &worker));
    assert_ok(guest_memory_new(SIZE_MIB, geteuid(), getegid(), &fd, &readable_fd));
    assert_int_equal(pwrite(fd, "x", 1, MARK_OFFSET), 1);
    preallocation = preallocation_start(worker, readable_fd);
    fd_close(&readable_fd);
    if (gives_up) {
        preallocation_free(TAKE(preallocation));
    }
    while (worker_load(worker) > 0) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    preallocation_free(preallocation);
    worker_close(worker);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(pread(fd, &mark, 1, MARK_OFFSET), 1);
    assert_int_equal(mark, 'x');
    assert_int_equal(fstat(fd, &file), 0);
    return file.st_blocks / BLOCKS_PER_MIB;
}

TEST(all_whole_huge_pages_are_allocated)
{
    assert_true(allocated_mib(false) >= SIZE_MIB - 1);
}

TEST(it_ends_after_the_running_job_when_it_is_given_up)
{
    assert_true(allocated_mib(true) < SIZE_MIB - 1);
}
