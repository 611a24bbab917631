#include "nodeagent/helpers/disk/disk_aio.h"

#include "lib/base/descriptor.h"

#include <errno.h>
#include <linux/aio_abi.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { HUGE_PAGE_SIZE = 2 << 20 };

struct disk_aio {
    aio_context_t context;
    int event_fd; /* counts the requests that the kernel has ended */
    int fds[STORE_FILE_COUNT];
    uint8_t *ring;
};

static size_t aio_submit(void *argument, const struct drive_request *requests, size_t count)
{
    static const uint16_t opcodes[] = {[DRIVE_READ] = IOCB_CMD_PREADV,
                                       [DRIVE_WRITE] = IOCB_CMD_PWRITEV,
                                       [DRIVE_SYNC] = IOCB_CMD_FDSYNC};
    const struct disk_aio *aio = argument;
    struct iocb blocks[DRIVE_SLOT_COUNT], *list[DRIVE_SLOT_COUNT];
    long taken;

    for (size_t i = 0; i < count; i++) {
        blocks[i] = (struct iocb){.aio_data = requests[i].slot,
                                  .aio_lio_opcode = opcodes[requests[i].kind],
                                  .aio_flags = IOCB_FLAG_RESFD,
                                  .aio_resfd = (uint32_t)aio->event_fd,
                                  .aio_fildes = (uint32_t)aio->fds[requests[i].file],
                                  .aio_buf = (uintptr_t)requests[i].pieces,
                                  .aio_nbytes = requests[i].piece_count,
                                  .aio_offset = (int64_t)requests[i].offset};
        list[i] = &blocks[i];
    }
    taken = syscall(SYS_io_submit, aio->context, (long)count, list);
    return taken > 0 ? (size_t)taken : 0;
}

static size_t aio_collect(void *argument, bool waits, struct drive_event *ret_events)
{
    const struct disk_aio *aio = argument;
    struct io_event events[DRIVE_SLOT_COUNT];
    const long count =
        TEMP_FAILURE_RETRY(syscall(SYS_io_getevents, aio->context, 1L, (long)DRIVE_SLOT_COUNT,
                                   events, waits ? NULL : &(struct timespec){0}));

    ASSERT(count >= 0);
    for (long i = 0; i < count; i++) {
        ret_events[i] = (struct drive_event){(unsigned)events[i].data, events[i].res};
    }
    return (size_t)count;
}

static bool aio_is_stalled(UNUSED void *argument)
{
    return false;
}

static int aio_watch(void *argument, struct pollfd *ret_end)
{
    const struct disk_aio *aio = argument;

    *ret_end = (struct pollfd){.fd = aio->event_fd, .events = POLLIN};
    return -1;
}

static void aio_rearm(void *argument)
{
    const struct disk_aio *aio = argument;

    (void)eventfd_read(aio->event_fd, &(eventfd_t){0});
}

static void aio_free(void *argument)
{
    struct disk_aio *aio = argument;

    ASSERT(aio->context == 0 || syscall(SYS_io_destroy, aio->context) == 0);
    fd_close(&aio->event_fd);
    free(aio->ring);
    free(aio);
}

enum status disk_aio_new(const int fds[STORE_FILE_COUNT], struct disk_drive *ret_drive)
{
    struct disk_aio *aio = calloc(1, sizeof *aio);

    if (!aio) {
        return STATUS_NO_MEMORY;
    }
    aio->ring = aligned_alloc(HUGE_PAGE_SIZE, DISK_AIO_RING_SIZE);
    aio->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (!aio->ring || aio->event_fd < 0 ||
        syscall(SYS_io_setup, DRIVE_SLOT_COUNT, &aio->context) != 0) {
        aio_free(aio);
        return STATUS_UNSUPPORTED;
    }
    /* The kernel pins each page of a request, and hands it to the drive as a segment. */
    (void)madvise(aio->ring, DISK_AIO_RING_SIZE, MADV_HUGEPAGE);
    memcpy(aio->fds, fds, sizeof aio->fds);
    *ret_drive = (struct disk_drive){.argument = aio,
                                     .ring = aio->ring,
                                     .ring_size = DISK_AIO_RING_SIZE,
                                     .needs_syncs = true,
                                     .submit = aio_submit,
                                     .collect = aio_collect,
                                     .is_stalled = aio_is_stalled,
                                     .watch = aio_watch,
                                     .rearm = aio_rearm,
                                     .free = aio_free};
    return STATUS_OK;
}
