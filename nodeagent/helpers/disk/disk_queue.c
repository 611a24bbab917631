#include "nodeagent/helpers/disk/disk_queue.h"

#include <errno.h>
#include <linux/aio_abi.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    JOBS_MAX = 128,
    GATHERED_SIZE_MAX = 256 << 10, /* bytes; the kernel joins neighbours that it gets together */
};

struct job {
    enum store_file file;
    uint64_t offset;
    size_t size;
    uint64_t position; /* of its data in the ring; does not wrap */
    bool is_write;
    bool is_wanted; /* a read that is still to be asked for */
    enum { JOB_GATHERED, JOB_AT_DRIVE, JOB_DONE, JOB_FAILED } state;
};

struct disk_queue {
    aio_context_t context;
    int fds[STORE_FILE_COUNT];
    struct store_files direct;
    uint8_t *ring; /* DISK_QUEUE_SIZE bytes, aligned */
    /* No job overlaps a write that is not done, so the drive may take them in any order. */
    struct job jobs[JOBS_MAX];
    uint64_t first, submitted, end; /* numbers of jobs; they do not wrap */
    size_t gathered_size;
};

enum status disk_queue_new(const int fds[STORE_FILE_COUNT], const struct store_files *direct,
                           struct disk_queue **ret_queue)
{
    struct disk_queue *queue = calloc(1, sizeof *queue);

    if (!queue || !(queue->ring = aligned_alloc(STORE_BLOCK_SIZE, DISK_QUEUE_SIZE))) {
        free(queue);
        return STATUS_NO_MEMORY;
    }
    if (syscall(SYS_io_setup, JOBS_MAX, &queue->context) != 0) {
        free(queue->ring);
        free(queue);
        return STATUS_UNSUPPORTED;
    }
    memcpy(queue->fds, fds, sizeof queue->fds);
    queue->direct = *direct;
    *ret_queue = queue;
    return STATUS_OK;
}

void disk_queue_free(struct disk_queue *queue)
{
    if (queue) {
        ASSERT(syscall(SYS_io_destroy, queue->context) == 0);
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

void disk_queue_submit(struct disk_queue *queue)
{
    const long count = (long)(queue->end - queue->submitted);
    struct iocb blocks[JOBS_MAX], *list[JOBS_MAX];
    long taken;

    if (count == 0) {
        return;
    }
    for (long i = 0; i < count; i++) {
        const struct job *job = job_at(queue, queue->submitted + (uint64_t)i);

        blocks[i] =
            (struct iocb){.aio_data = queue->submitted + (uint64_t)i,
                          .aio_lio_opcode = job->is_write ? IOCB_CMD_PWRITE : IOCB_CMD_PREAD,
                          .aio_fildes = (uint32_t)queue->fds[job->file],
                          .aio_buf = (uintptr_t)data_of(queue, job),
                          .aio_nbytes = job->size,
                          .aio_offset = (int64_t)job->offset};
        list[i] = &blocks[i];
    }
    taken = syscall(SYS_io_submit, queue->context, count, list);
    for (long i = 0; i < count; i++) {
        job_at(queue, queue->submitted++)->state = i < taken ? JOB_AT_DRIVE : JOB_FAILED;
    }
    queue->gathered_size = 0;
}

static void job_wait(struct disk_queue *queue, const struct job *job)
{
    if (job->state == JOB_GATHERED || job->state == JOB_AT_DRIVE) {
        disk_queue_submit(queue);
    }
    while (job->state == JOB_AT_DRIVE) {
        struct io_event events[JOBS_MAX];
        const long count =
            syscall(SYS_io_getevents, queue->context, 1L, (long)JOBS_MAX, events, NULL);

        ASSERT(count >= 0 || errno == EINTR);
        for (long i = 0; i < count; i++) {
            struct job *ended = job_at(queue, events[i].data);

            ended->state = events[i].res == (int64_t)ended->size ? JOB_DONE : JOB_FAILED;
        }
    }
}

/* --- the ring --- */

/* A write is in its file afterwards, and a read is forgotten. */
static enum status job_finish(struct disk_queue *queue, struct job *job)
{
    job->is_wanted = false;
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
    if (queue->gathered_size >= GATHERED_SIZE_MAX) {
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

/* --- reads --- */

void disk_queue_foresee(struct disk_queue *queue, enum store_file file, uint64_t offset,
                        size_t size)
{
    struct job job = {.file = file, .offset = offset, .size = size, .is_wanted = true};

    for (uint64_t i = queue->first; i < queue->end; i++) {
        if (is_owed(job_at(queue, i)) && overlaps(job_at(queue, i), file, offset, size)) {
            return;
        }
    }
    while (!job_fits(queue, &job)) {
        if (job_at(queue, queue->first)->is_wanted || first_finish(queue) != STATUS_OK) {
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
        const struct job *job = job_at(queue, i);

        if (job->is_wanted && job->file == file && job->offset == offset && job->size == size) {
            for (uint64_t earlier = queue->first; earlier <= i; earlier++) {
                job_at(queue, earlier)->is_wanted = false;
            }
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
