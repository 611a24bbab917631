#include "nodeagent/helpers/disk/disk_queue.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* An event names a job by its slot, and a sync by JOBS_MAX plus its file. Should the kernel
     * have no room for a request, that is carried out by a call that waits. */
    JOBS_MAX = DRIVE_SLOT_COUNT,
    GATHERED_SIZE_MAX = 1 << 20, /* bytes, after which reads do not wait for a submit */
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
    struct disk_drive drive;
    struct store_files direct;
    /* No job overlaps a write that is not done, so the drive may take them in any order. */
    struct job jobs[JOBS_MAX];
    uint64_t first, submitted, end; /* numbers of jobs; they do not wrap */
    size_t gathered_size;
    struct background_sync sync;
};

struct disk_queue *disk_queue_new(const struct disk_drive *drive, const struct store_files *direct)
{
    struct disk_queue *queue = calloc(1, sizeof *queue);

    ASSERT(queue);
    queue->drive = *drive;
    queue->direct = *direct;
    return queue;
}

void disk_queue_free(struct disk_queue *queue)
{
    if (queue) {
        queue->drive.free(queue->drive.argument);
        free(queue);
    }
}

static struct job *job_at(struct disk_queue *queue, uint64_t number)
{
    return &queue->jobs[number % JOBS_MAX];
}

static uint8_t *data_of(const struct disk_queue *queue, const struct job *job)
{
    return queue->drive.ring + job->position % queue->drive.ring_size;
}

static bool overlaps(const struct job *job, enum store_file file, uint64_t offset, size_t size)
{
    return job->file == file && job->offset < offset + size && offset < job->offset + job->size;
}

static bool is_owed(const struct job *job)
{
    return job->is_write && job->state != JOB_DONE;
}

/* --- the drive --- */

static bool continues(const struct job *job, const struct job *last)
{
    return job->state == JOB_GATHERED && job->is_write == last->is_write &&
           job->file == last->file && job->offset == last->offset + last->size;
}

/* Makes one request of a job and the later ones that continue it, such as the records of a batch
 * of writes. It uses as many of the pieces as `piece_count` says. */
static struct drive_request request_make(struct disk_queue *queue, uint64_t number,
                                         struct iovec *pieces)
{
    struct job *last = job_at(queue, number);
    struct drive_request request = {.kind = last->is_write ? DRIVE_WRITE : DRIVE_READ,
                                    .slot = number % JOBS_MAX,
                                    .file = last->file,
                                    .offset = last->offset,
                                    .pieces = pieces};

    for (uint64_t i = number + 1; i < queue->end; i++) {
        if (continues(job_at(queue, i), last)) {
            last = last->next = job_at(queue, i);
        }
    }
    for (struct job *job = job_at(queue, number); job; job = job->next) {
        pieces[request.piece_count++] = (struct iovec){data_of(queue, job), job->size};
        job->state = JOB_AT_DRIVE;
    }
    return request;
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
    struct drive_request requests[JOBS_MAX];
    struct iovec pieces[JOBS_MAX];
    size_t count = 0;

    for (size_t used = 0; queue->submitted < queue->end; queue->submitted++) {
        if (job_at(queue, queue->submitted)->state == JOB_GATHERED) {
            requests[count] = request_make(queue, queue->submitted, &pieces[used]);
            used += requests[count++].piece_count;
        }
    }
    for (size_t i = count > 0 ? queue->drive.submit(queue->drive.argument, requests, count) : 0;
         i < count; i++) {
        request_end(&queue->jobs[requests[i].slot], -EAGAIN);
    }
    queue->gathered_size = 0;
}

/* Returns whether there were any. */
static bool events_take(struct disk_queue *queue, bool waits)
{
    struct drive_event events[JOBS_MAX];
    const size_t count = queue->drive.collect(queue->drive.argument, waits, events);

    for (size_t i = 0; i < count; i++) {
        if (events[i].slot < JOBS_MAX) {
            request_end(&queue->jobs[events[i].slot], events[i].result);
            continue;
        }
        queue->sync.at_drive_count--;
        if (events[i].result != 0) {
            queue->sync.error = (int)-events[i].result;
            queue->sync.failed_file = (enum store_file)(events[i].slot - JOBS_MAX);
        }
    }
    return count > 0;
}

static bool is_stalled(const struct disk_queue *queue)
{
    return queue->drive.is_stalled(queue->drive.argument);
}

/* If the drive is stalled, the job stays there and keeps its part of the ring. */
static void job_wait(struct disk_queue *queue, const struct job *job)
{
    if (job->state == JOB_GATHERED || job->state == JOB_AT_DRIVE) {
        disk_queue_submit(queue);
    }
    while (job->state == JOB_AT_DRIVE && events_take(queue, true)) {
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
    if (job->state == JOB_AT_DRIVE) {
        return STATUS_IO;
    }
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

    ASSERT(job->size <= queue->drive.ring_size / 2);
    if (queue->first == queue->end) {
        job->position = 0;
        return true;
    }
    job->position = last->position + last->size;
    left = queue->drive.ring_size - job->position % queue->drive.ring_size;
    job->position += left < job->size ? left : 0;
    return queue->end - queue->first < JOBS_MAX &&
           job->position + job->size - job_at(queue, queue->first)->position <=
               queue->drive.ring_size;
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

int disk_queue_watch(const struct disk_queue *queue, struct pollfd *ret_end)
{
    return queue->drive.watch(queue->drive.argument, ret_end);
}

void disk_queue_rearm(struct disk_queue *queue)
{
    queue->drive.rearm(queue->drive.argument);
}

int disk_queue_sync_error(struct disk_queue *queue, enum store_file *ret_file)
{
    while (queue->sync.at_drive_count > 0) {
        (void)events_take(queue, true);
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
            TRY(may_wait || job->state == JOB_FAILED || is_stalled(queue) ? job_finish(queue, job)
                                                                          : STATUS_BUSY);
        }
    }
    if (!queue->drive.needs_syncs) {
        sync->files = 0;
    }
    for (unsigned file = 0; file < STORE_FILE_COUNT; file++) {
        const struct drive_request request = {
            .kind = DRIVE_SYNC, .slot = JOBS_MAX + file, .file = (enum store_file)file};

        if (sync->files & 1U << file) {
            if (queue->drive.submit(queue->drive.argument, &request, 1) != 1) {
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

    (void)events_take(queue, false);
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

bool disk_queue_is_reading(struct disk_queue *queue)
{
    for (uint64_t i = queue->first; i < queue->end; i++) {
        const struct job *job = job_at(queue, i);

        if (is_read_in_order(job)) {
            if (job->state == JOB_AT_DRIVE) {
                (void)events_take(queue, false);
            }
            return job->state == JOB_AT_DRIVE && !is_stalled(queue);
        }
    }
    return false;
}

size_t disk_queue_read_ahead_size(const struct disk_queue *queue)
{
    return queue->drive.ring_size / 4 * 3;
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
