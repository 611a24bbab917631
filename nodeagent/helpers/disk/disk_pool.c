#include "nodeagent/helpers/disk/disk_pool.h"

#include "nodeagent/pool/pool_link.h"

#include <errno.h>
#include <stdlib.h>

_Static_assert((int)DRIVE_SLOT_COUNT == (int)POOL_SLOT_CALL, "the queue has the ring's slots");
_Static_assert((int)DRIVE_SLOT_COUNT <= (int)POOL_PIECES_MAX, "a request may join all jobs");

enum { OVERDUE_CHECK_MS = 500 };

struct disk_pool {
    int socket;
    struct pool_link *link;
    struct disk_queue *queue;
    int error; /* of the last request that was waited for */
};

static enum status outcome_note(struct disk_pool *pool, int error)
{
    pool->error = error;
    return error == 0 ? STATUS_OK : error == ENOSPC || error == EDQUOT ? STATUS_FULL : STATUS_IO;
}

const char *disk_pool_problem(const struct disk_pool *pool)
{
    if (pool->error == ETIMEDOUT || pool_link_is_overdue(pool->link)) {
        return "the Ceph pool does not answer";
    }
    if (pool->error == ENOSPC || pool->error == EDQUOT) {
        return "the Ceph pool is full";
    }
    return pool->error != 0 ? "the Ceph pool fails the disk's requests" : NULL;
}

bool disk_pool_is_lost(const struct disk_pool *pool)
{
    return pool_link_is_lost(pool->link);
}

/* --- the queue's drive --- */

static size_t link_submit(void *argument, const struct drive_request *requests, size_t count)
{
    struct disk_pool *pool = argument;
    struct pool_request message = {.kind = 0};

    for (size_t i = 0; i < count; i++) {
        message.kind = requests[i].kind == DRIVE_WRITE ? POOL_REQUEST_WRITE : POOL_REQUEST_READ;
        message.slot = requests[i].slot;
        message.file = requests[i].file;
        message.number = requests[i].offset;
        message.piece_count = requests[i].piece_count;
        for (unsigned k = 0; k < message.piece_count; k++) {
            const struct iovec *piece = &requests[i].pieces[k];

            message.pieces[k] = (struct pool_piece){
                (uint32_t)((const uint8_t *)piece->iov_base - pool_link_ring(pool->link)),
                (uint32_t)piece->iov_len};
        }
        if (!pool_link_send(pool->link, &message, POOL_PATIENCE_MS)) {
            return i;
        }
    }
    return count;
}

static size_t link_collect(void *argument, bool waits, struct drive_event *ret_events)
{
    struct disk_pool *pool = argument;
    struct pool_reply reply;
    size_t count = 0;

    (void)pool_link_receive(pool->link, false);
    while (waits && !pool_link_has_reply(pool->link, DRIVE_SLOT_COUNT) &&
           pool_link_receive(pool->link, true)) {
    }
    for (unsigned slot = 0; slot < DRIVE_SLOT_COUNT; slot++) {
        if (pool_link_take(pool->link, slot, &reply)) {
            ret_events[count++] =
                (struct drive_event){slot, reply.error ? -(int64_t)reply.error : POOL_RING_SIZE};
        }
    }
    return count;
}

static bool link_is_stalled(void *argument)
{
    const struct disk_pool *pool = argument;

    return pool_link_is_lost(pool->link) || pool_link_is_overdue(pool->link);
}

static int link_watch(void *argument, struct pollfd *ret_end)
{
    const struct disk_pool *pool = argument;

    *ret_end = (struct pollfd){.fd = pool->socket, .events = POLLIN};
    return pool_link_has_reply(pool->link, DRIVE_SLOT_COUNT) ? 0 : OVERDUE_CHECK_MS;
}

static void link_rearm(void *argument)
{
    const struct disk_pool *pool = argument;

    (void)pool_link_receive(pool->link, false);
}

/* The link belongs to the disk_pool. */
static void link_leave(UNUSED void *argument)
{
}

static enum status waiting_read(void *argument, enum store_file file, uint64_t offset,
                                void *ret_data, size_t size)
{
    struct disk_pool *pool = argument;

    return outcome_note(pool, pool_link_read(pool->link, file, offset, ret_data, size)) == STATUS_OK
               ? STATUS_OK
               : STATUS_IO;
}

static enum status waiting_write(void *argument, enum store_file file, uint64_t offset,
                                 const void *data, size_t size)
{
    struct disk_pool *pool = argument;

    return outcome_note(pool, pool_link_write(pool->link, file, offset, (struct view){data, size}));
}

/* --- the store's calls --- */

static enum status image_read(void *argument, enum store_file file, uint64_t offset, void *ret_data,
                              size_t size)
{
    return disk_queue_read(disk_pool_queue(argument), file, offset, ret_data, size);
}

static enum status image_write(void *argument, enum store_file file, uint64_t offset,
                               const void *data, size_t size)
{
    return disk_queue_write(disk_pool_queue(argument), file, offset, (struct view){data, size});
}

static enum status image_drain(void *argument)
{
    return disk_queue_drain(disk_pool_queue(argument));
}

/* The store drains before it syncs, and then nothing is left that could fail. */
static enum status image_sync(void *argument, UNUSED enum store_file file)
{
    return image_drain(argument);
}

static void image_foresee(void *argument, enum store_file file, uint64_t offset, size_t size)
{
    disk_queue_foresee(disk_pool_queue(argument), file, offset, size);
}

static void image_sync_begin(void *argument, unsigned files)
{
    disk_queue_sync_begin(disk_pool_queue(argument), files);
}

static enum status image_sync_end(void *argument, bool may_wait)
{
    return disk_queue_sync_end(disk_pool_queue(argument), may_wait);
}

static int request_call(struct disk_pool *pool, struct pool_request request, uint64_t patience_ms)
{
    return pool_link_call(pool->link, &request, (struct view){0}, patience_ms, NULL);
}

static void image_punch(void *argument, uint64_t offset, size_t size)
{
    const struct pool_request request = {
        .kind = POOL_REQUEST_DISCARD, .file = STORE_FILE_DATA, .number = offset, .size = size};

    if (image_drain(argument) == STATUS_OK) {
        (void)request_call(argument, request, POOL_PATIENCE_MS);
    }
}

static enum status image_lock(void *argument, bool fences)
{
    const struct pool_request request = {.kind = POOL_REQUEST_LOCK,
                                         .number = fences ? POOL_LOCK_FENCE : POOL_LOCK_IF_FREE};
    int error;

    /* What was read ahead may be another writer's past. */
    TRY(image_drain(argument));
    error = request_call(argument, request, POOL_LOCK_PATIENCE_MS);
    return error == EBUSY && !fences ? STATUS_BUSY : outcome_note(argument, error);
}

/* If this fails, the next writer fences this one. */
static void image_unlock(void *argument)
{
    if (image_drain(argument) == STATUS_OK) {
        (void)request_call(argument, (struct pool_request){.kind = POOL_REQUEST_UNLOCK},
                           POOL_PATIENCE_MS);
    }
}

struct store_files disk_pool_calls(struct disk_pool *pool)
{
    return (struct store_files){.argument = pool,
                                .read = image_read,
                                .write = image_write,
                                .sync = image_sync,
                                .drain = image_drain,
                                .foresee = image_foresee,
                                .punch = image_punch,
                                .sync_begin = image_sync_begin,
                                .sync_end = image_sync_end,
                                .lock = image_lock,
                                .unlock = image_unlock};
}

/* --- snapshots --- */

enum status disk_pool_snapshot_begin(struct disk_pool *pool, uint64_t number)
{
    const struct pool_request request = {
        .kind = POOL_REQUEST_SNAPSHOT, .slot = POOL_SLOT_SNAPSHOT, .number = number};

    TRY(image_drain(pool));
    /* An abandoned snapshot may still have the slot. */
    if (pool_link_wait(pool->link, POOL_SLOT_SNAPSHOT, &(struct pool_reply){0}) != 0) {
        return STATUS_TIMEOUT;
    }
    return pool_link_send(pool->link, &request, POOL_PATIENCE_MS) ? STATUS_OK : STATUS_IO;
}

enum status disk_pool_snapshot_end(struct disk_pool *pool)
{
    struct pool_reply reply;

    return pool_link_wait(pool->link, POOL_SLOT_SNAPSHOT, &reply) == 0
               ? outcome_note(pool, (int)reply.error)
               : STATUS_TIMEOUT;
}

/* --- lifetime --- */

DEFINE_OWN_POINTER(disk_pool, disk_pool_free)

enum status disk_pool_new(const int fds[STORE_FILE_COUNT], struct disk_pool **ret_pool)
{
    OWN(disk_pool) struct disk_pool *pool = calloc(1, sizeof *pool);
    struct disk_drive drive = {.argument = pool,
                               .ring_size = POOL_RING_SIZE,
                               .submit = link_submit,
                               .collect = link_collect,
                               .is_stalled = link_is_stalled,
                               .watch = link_watch,
                               .rearm = link_rearm,
                               .free = link_leave};
    const struct store_files waiting = {
        .read = waiting_read, .write = waiting_write, .argument = pool};

    if (!pool) {
        return STATUS_NO_MEMORY;
    }
    pool->socket = fds[0];
    TRY(pool_link_new(fds[0], fds[1], &pool->link));
    drive.ring = pool_link_ring(pool->link);
    pool->queue = disk_queue_new(&drive, &waiting);
    *ret_pool = TAKE(pool);
    return STATUS_OK;
}

struct disk_queue *disk_pool_queue(const struct disk_pool *pool)
{
    return pool->queue;
}

void disk_pool_free(struct disk_pool *pool)
{
    if (pool) {
        disk_queue_free(pool->queue);
        pool_link_free(pool->link);
        free(pool);
    }
}
