#include "nodeagent/helpers/disk/disk_queue.h"

#include "lib/base/descriptor.h"

#include <errno.h>
#include <linux/aio_abi.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum {
    /* An event names a job by its slot, and a sync by JOBS_MAX plus its file. Should the kernel
     * have no room for a request, that is carried out by a call that waits. */
    JOBS_MAX = 128,
    GATHERED_SIZE_MAX = 1 << 20, /* bytes, after which reads do not wait for a submit */
    HUGE_PAGE_SIZE = 2 << 20,
};

struct job {
    enum store_file file;
    uint64_t offset;
    size_t size;
    uint64_t position; /* of its data in the ring; does not wrap */
    bool is_write;
    bool is_wanted; /* a read that is still to be asked for */
    enum { JOB_GATHERED, JOB_AT_DRIVE, JOB_DONE, JOB_FAILED } state;
    struct job *next; /* at the drive: the job that continues it in the same request, or NULL */
};

struct background_sync {
    unsigned files; /* a bit for each that the kernel has not been asked for yet */
    uint64_t after; /* the writes before this job have to be done first */
    unsigned at_drive_count;
    int error; /* once set, it stays */
    enum store_file failed_file;
};

struct disk_queue {
    aio_context_t context;
    int event_fd;
    int fds[STORE_FILE_COUNT];
    struct store_files direct;
    uint8_t *ring; /* DISK_QUEUE_SIZE bytes, aligned */
    /* No job overlaps a write that is not done, so the drive may take them in any order. */
    struct job jobs[JOBS_MAX];
    uint64_t first, submitted, end; /* numbers of jobs; they do not wrap */
    size_t gathered_size;
    struct background_sync sync;
};

enum status disk_queue_new(const int fds[STORE_FILE_COUNT], const struct store_files *direct,
                           struct disk_queue **ret_queue)
{
    struct disk_queue *queue = calloc(1, sizeof *queue);

    if (!queue || !(queue->ring = aligned_alloc(HUGE_PAGE_SIZE, DISK_QUEUE_SIZE))) {
        free(queue);
        return STATUS_NO_MEMORY;
    }
    queue->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (queue->event_fd < 0 || syscall(SYS_io_setup, JOBS_MAX, &queue->context) != 0) {
        fd_close(&queue->event_fd);
        free(queue->ring);
        free(queue);
        return STATUS_UNSUPPORTED;
    }
    /* The kernel pins each page of a request, and hands it to the drive as a segment. */
    (void)madvise(queue->ring, DISK_QUEUE_SIZE, MADV_HUGEPAGE);
    memcpy(queue->fds, fds, sizeof queue->fds);
    queue->direct = *direct;
    *ret_queue = queue;
    return STATUS_OK;
}

void disk_queue_free(struct disk_queue *queue)
{
    if (queue) {
        ASSERT(syscall(SYS_io_destroy, queue->context) == 0);
        fd_close(&queue->event_fd);
        free(queue->ring);
        free(queue);
    }
}

static struct job *job_at(struct disk_queue *queue, uint64_t number)
{
    return &queue->jobs[number % JOBS_MAX];
}

static uint8_t *data_of(const struct disk_queue *queue, const struct job *job)
{
    return queue->ring + job->position % DISK_QUEUE_SIZE;
}

static bool overlaps(const struct job *job, enum store_file file, uint64_t offset, size_t size)
{
    return job->file == file && job->offset < offset + size && offset < job->offset + job->size;
}

static bool is_owed(const struct job *job)
{
    return job->is_write && job->state != JOB_DONE;
}

/* --- the kernel --- */

static bool continues(const struct job *job, const struct job *last)
{
    return job->state == JOB_GATHERED && job->is_write == last->is_write &&
           job->file == last->file && job->offset == last->offset + last->size;
}

/* Makes one request of a job and the later ones that continue it, such as the records of a batch
 * of writes. It uses as many of the pieces as `aio_nbytes` says. */
static struct iocb request_make(struct disk_queue *queue, uint64_t number, struct iovec *pieces)
{
    struct job *last = job_at(queue, number);
    struct iocb block = {.aio_data = number % JOBS_MAX,
                         .aio_lio_opcode = last->is_write ? IOCB_CMD_PWRITEV : IOCB_CMD_PREADV,
                         .aio_flags = IOCB_FLAG_RESFD,
                         .aio_resfd = (uint32_t)queue->event_fd,
                         .aio_fildes = (uint32_t)queue->fds[last->file],
                         .aio_buf = (uintptr_t)pieces,
                         .aio_offset = (int64_t)last->offset};

    for (uint64_t i = number + 1; i < queue->end; i++) {
        if (continues(job_at(queue, i), last)) {
            last = last->next = job_at(queue, i);
        }
    }
    for (struct job *job = job_at(queue, number); job; job = job->next) {
        pieces[block.aio_nbytes++] = (struct iovec){data_of(queue, job), job->size};
        job->state = JOB_AT_DRIVE;
    }
    return block;
}

/* result: the bytes that were transferred, or a negative errno. */
static void request_end(struct job *first, int64_t result)
{
    for (struct job *job = first; job; job = job->next) {
        result -= (int64_t)job->size;
        job->state = result >= 0 ? JOB_DONE : JOB_FAILED;
    }
}

void disk_queue_submit(struct disk_queue *queue)
{
    struct iocb blocks[JOBS_MAX], *list[JOBS_MAX];
    struct iovec pieces[JOBS_MAX];
    long count = 0, taken;

    for (size_t used = 0; queue->submitted < queue->end; queue->submitted++) {
        if (job_at(queue, queue->submitted)->state == JOB_GATHERED) {
            blocks[count] = request_make(queue, queue->submitted, &pieces[used]);
            used += blocks[count].aio_nbytes;
            list[count] = &blocks[count];
            count++;
        }
    }
    taken = count > 0 ? syscall(SYS_io_submit, queue->context, count, list) : 0;
    for (long i = taken > 0 ? taken : 0; i < count; i++) {
        request_end(&queue->jobs[blocks[i].aio_data], -EAGAIN);
    }
    queue->gathered_size = 0;
}

static void events_take(struct disk_queue *queue, bool waits)
{
    struct io_event events[JOBS_MAX];
    const long count = syscall(SYS_io_getevents, queue->context, 1L, (long)JOBS_MAX, events,
                               waits ? NULL : &(struct timespec){0});

    ASSERT(count >= 0 || errno == EINTR);
    for (long i = 0; i < count; i++) {
        if (events[i].data < JOBS_MAX) {
            request_end(&queue->jobs[events[i].data], events[i].res);
            continue;
        }
        queue->sync.at_drive_count--;
        if (events[i].res != 0) {
            queue->sync.error = (int)-events[i].res;
            queue->sync.failed_file = (enum store_file)(events[i].data - JOBS_MAX);
        }
    }
}

static void job_wait(struct disk_queue *queue, const struct job *job)
{
    if (job->state == JOB_GATHERED || job->state == JOB_AT_DRIVE) {
        disk_queue_submit(queue);
    }
    while (job->state == JOB_AT_DRIVE) {
        events_take(queue, true);
    }
}

/* --- the ring --- */

/* A write is in its file afterwards, and a read is forgotten. */
static enum status job_finish(struct disk_queue *queue, struct job *job)
{
    job->is_wanted = false;
    /* A lone write that is awaited at once is faster by a call that waits, because the kernel ends
     * an asynchronous one in another thread. */
    if (job->state == JOB_GATHERED && queue->submitted + 1 == queue->end) {
        job->state = JOB_FAILED; /* as if the kernel had had no room for it */
        disk_queue_submit(queue);
    }
    job_wait(queue, job);
    if (is_owed(job)) {
        TRY(queue->direct.write(queue->direct.argument, job->file, job->offset, data_of(queue, job),
                                job->size));
        job->state = JOB_DONE;
    }
    return STATUS_OK;
}

static enum status first_finish(struct disk_queue *queue)
{
    TRY(job_finish(queue, job_at(queue, queue->first)));
    queue->first++;
    return STATUS_OK;
}

/* Gives the job its position, where its data is in one piece. */
static bool job_fits(struct disk_queue *queue, struct job *job)
{
    const struct job *last = job_at(queue, queue->end - 1);
    size_t left;

    ASSERT(job->size <= DISK_QUEUE_SIZE / 2);
    if (queue->first == queue->end) {
        job->position = 0;
        return true;
    }
    job->position = last->position + last->size;
    left = DISK_QUEUE_SIZE - job->position % DISK_QUEUE_SIZE;
    job->position += left < job->size ? left : 0;
    return queue->end - queue->first < JOBS_MAX &&
           job->position + job->size - job_at(queue, queue->first)->position <= DISK_QUEUE_SIZE;
}

static void job_add(struct disk_queue *queue, const struct job *job)
{
    *job_at(queue, queue->end++) = *job;
    queue->gathered_size += job->size;
    if (!job->is_write && queue->gathered_size >= GATHERED_SIZE_MAX) {
        disk_queue_submit(queue);
    }
}

enum status disk_queue_drain(struct disk_queue *queue)
{
    while (queue->first < queue->end) {
        TRY(first_finish(queue));
    }
    return STATUS_OK;
}

/* --- writes --- */

enum status disk_queue_write(struct disk_queue *queue, enum store_file file, uint64_t offset,
                             struct view data)
{
    struct job job = {.file = file, .offset = offset, .size = data.size, .is_write = true};

    for (uint64_t i = queue->first; i < queue->end; i++) {
        if (overlaps(job_at(queue, i), file, offset, data.size)) {
            TRY(job_finish(queue, job_at(queue, i)));
        }
    }
    while (!job_fits(queue, &job)) {
        TRY(first_finish(queue));
    }
    memcpy(data_of(queue, &job), data.data, data.size);
    job_add(queue, &job);
    return STATUS_OK;
}

/* --- background syncs --- */

int disk_queue_event_fd(const struct disk_queue *queue)
{
    return queue->event_fd;
}

int disk_queue_sync_error(struct disk_queue *queue, enum store_file *ret_file)
{
    while (queue->sync.at_drive_count > 0) {
        events_take(queue, true);
    }
    *ret_file = queue->sync.failed_file;
    return queue->sync.error;
}

void disk_queue_sync_begin(struct disk_queue *queue, unsigned files)
{
    queue->sync.files |= files;
    queue->sync.after = queue->end;
}

/* A sync covers only the writes that have ended before the kernel gets it. */
static enum status sync_submit(struct disk_queue *queue, bool may_wait)
{
    struct background_sync *sync = &queue->sync;

    for (uint64_t i = queue->first; i < sync->after; i++) {
        struct job *job = job_at(queue, i);

        if (is_owed(job) && (sync->files & 1U << job->file)) {
            TRY(may_wait || job->state == JOB_FAILED ? job_finish(queue, job) : STATUS_BUSY);
        }
    }
    for (unsigned file = 0; file < STORE_FILE_COUNT; file++) {
        struct iocb block = {.aio_data = JOBS_MAX + file,
                             .aio_lio_opcode = IOCB_CMD_FDSYNC,
                             .aio_flags = IOCB_FLAG_RESFD,
                             .aio_resfd = (uint32_t)queue->event_fd,
                             .aio_fildes = (uint32_t)queue->fds[file]};

        if (sync->files & 1U << file) {
            if (syscall(SYS_io_submit, queue->context, 1L, &(struct iocb *){&block}) != 1) {
                return STATUS_UNSUPPORTED;
            }
            sync->files &= ~(1U << file);
            sync->at_drive_count++;
        }
    }
    return STATUS_OK;
}

enum status disk_queue_sync_end(struct disk_queue *queue, bool may_wait)
{
    enum store_file file;

    events_take(queue, false);
    TRY(sync_submit(queue, may_wait));
    if (queue->sync.at_drive_count > 0 && !may_wait) {
        return STATUS_BUSY;
    }
    return disk_queue_sync_error(queue, &file) == 0 ? STATUS_OK : STATUS_IO;
}

/* --- reads --- */

static bool is_foreseen_as(const struct job *job, enum store_file file, uint64_t offset,
                           size_t size)
{
    return job->is_wanted && job->file == file && job->offset == offset && job->size == size;
}

/* A leaf is read once for all requests that need it, and well before their blocks. */
static bool is_read_in_order(const struct job *job)
{
    return job->is_wanted && job->file != STORE_FILE_LEAVES;
}

void disk_queue_foresee(struct disk_queue *queue, enum store_file file, uint64_t offset,
                        size_t size)
{
    struct job job = {.file = file, .offset = offset, .size = size, .is_wanted = true};

    for (uint64_t i = queue->first; i < queue->end; i++) {
        const struct job *other = job_at(queue, i);

        if ((is_owed(other) && overlaps(other, file, offset, size)) ||
            (!is_read_in_order(other) && is_foreseen_as(other, file, offset, size))) {
            return;
        }
    }
    while (!job_fits(queue, &job)) {
        if (is_read_in_order(job_at(queue, queue->first)) || first_finish(queue) != STATUS_OK) {
            return;
        }
    }
    job_add(queue, &job);
}

/* Those that were foreseen before it will not be asked for any more. */
static const struct job *foreseen_take(struct disk_queue *queue, enum store_file file,
                                       uint64_t offset, size_t size)
{
    for (uint64_t i = queue->first; i < queue->end; i++) {
        struct job *job = job_at(queue, i);

        if (is_foreseen_as(job, file, offset, size)) {
            for (uint64_t earlier = queue->first; is_read_in_order(job) && earlier < i; earlier++) {
                if (is_read_in_order(job_at(queue, earlier))) {
                    job_at(queue, earlier)->is_wanted = false;
                }
            }
            job->is_wanted = false;
            job_wait(queue, job);
            return job->state == JOB_DONE ? job : NULL;
        }
    }
    return NULL;
}

enum status disk_queue_read(struct disk_queue *queue, enum store_file file, uint64_t offset,
                            void *ret_data, size_t size)
{
    const struct job *foreseen = foreseen_take(queue, file, offset, size);

    if (foreseen) {
        memcpy(ret_data, data_of(queue, foreseen), size);
        return STATUS_OK;
    }
    TRY(queue->direct.read(queue->direct.argument, file, offset, ret_data, size));
    for (uint64_t i = queue->first; i < queue->end; i++) {
        const struct job *job = job_at(queue, i);

        if (is_owed(job) && overlaps(job, file, offset, size)) {
            const uint64_t from = job->offset > offset ? job->offset : offset;
            const uint64_t job_to = job->offset + job->size;
            const uint64_t to = job_to < offset + size ? job_to : offset + size;

            memcpy((uint8_t *)ret_data + (from - offset),
                   data_of(queue, job) + (from - job->offset), to - from);
        }
    }
    return STATUS_OK;
}
