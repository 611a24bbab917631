#include "nodeagent/qemu/preallocation.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"

#include <fcntl.h>
#include <linux/mman.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>

enum {
    HUGE_PAGE_SIZE = 2 << 20,
    STEP_SIZE = 64 << 20, /* bytes in one job of the worker */
    WINDOW_SIZE = STEP_SIZE + HUGE_PAGE_SIZE,
};

struct preallocation {
    struct worker *worker;
    int fd;
    uint64_t offset, size; /* bytes */
    bool is_submitted, is_abandoned;
};

/* MADV_COLLAPSE works even where shared memory gets no huge pages by default, as on Debian. It
 * needs one page to begin with. */
static void huge_page_allocate(uint8_t *address)
{
    if (madvise(address, 1, MADV_POPULATE_READ) == 0 &&
        madvise(address, HUGE_PAGE_SIZE, MADV_COLLAPSE) != 0) {
        (void)madvise(address, HUGE_PAGE_SIZE, MADV_POPULATE_READ);
    }
}

static void step_work(void *argument)
{
    const struct preallocation *preallocation = argument;
    const size_t size = (size_t)min_u64(STEP_SIZE, preallocation->size - preallocation->offset);
    uint8_t *window = mmap(NULL, WINDOW_SIZE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    uint8_t *aligned;

    if (window == MAP_FAILED) {
        return;
    }
    aligned = window + (HUGE_PAGE_SIZE - (uintptr_t)window % HUGE_PAGE_SIZE);
    if (mmap(aligned, size, PROT_READ, MAP_SHARED | MAP_FIXED, preallocation->fd,
             (off_t)preallocation->offset) != MAP_FAILED) {
        for (size_t at = 0; at + HUGE_PAGE_SIZE <= size; at += HUGE_PAGE_SIZE) {
            huge_page_allocate(aligned + at);
        }
    }
    (void)munmap(window, WINDOW_SIZE);
}

static void step_done(void *argument);

static void step_submit(struct preallocation *preallocation)
{
    preallocation->is_submitted =
        preallocation->offset < preallocation->size &&
        worker_submit(preallocation->worker, step_work, step_done, preallocation) == STATUS_OK;
}

static void step_done(void *argument)
{
    struct preallocation *preallocation = argument;

    preallocation->is_submitted = false;
    preallocation->offset += STEP_SIZE;
    if (preallocation->is_abandoned) {
        preallocation_free(preallocation);
    } else {
        step_submit(preallocation);
    }
}

struct preallocation *preallocation_start(struct worker *worker, int memory_fd)
{
    OWN(fd) int fd = fcntl(memory_fd, F_DUPFD_CLOEXEC, 0);
    struct preallocation *preallocation;
    struct stat file;

    if (fd < 0 || fstat(fd, &file) != 0) {
        return NULL;
    }
    preallocation = malloc(sizeof *preallocation);
    if (preallocation) {
        *preallocation = (struct preallocation){
            .worker = worker, .fd = fd_take(&fd), .size = (uint64_t)file.st_size};
        step_submit(preallocation);
    }
    return preallocation;
}

void preallocation_free(struct preallocation *preallocation)
{
    if (preallocation && preallocation->is_submitted) {
        preallocation->is_abandoned = true;
    } else if (preallocation) {
        worker_close_fd(preallocation->worker, &preallocation->fd);
        free(preallocation);
    }
}
