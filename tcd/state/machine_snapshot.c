#include "tcd/state/machine_snapshot.h"

#include "tcd/core/disk/disks.h"
#include "tcd/state/state_stream.h"

#include <stdlib.h>

enum { BUFFER_SIZE_MIN = 64 * 1024 };

struct taken_snapshot {
    struct snapshot small;
    struct state_stream stream;
    uint8_t *streamed;
    bool is_complete;
    unsigned *failed_children;
};

static bool is_large(const struct registry *registry)
{
    size_t nodes = 0, disks = 0, count = 0;

    while (count <= SNAPSHOT_SMALL_RECORD_COUNT_MAX &&
           (registry_node_next(registry, &nodes) || registry_disk_next(registry, &disks))) {
        count++;
    }
    return count > SNAPSHOT_SMALL_RECORD_COUNT_MAX;
}

static enum status taken_wait(void *owner, struct view *ret_state)
{
    struct taken_snapshot *taken = owner;
    size_t size = 0, capacity = 0;

    while (size == capacity) {
        struct view chunk;
        uint8_t *grown;

        capacity += capacity / 2 + BUFFER_SIZE_MIN;
        grown = realloc(taken->streamed, capacity);
        if (!grown) {
            return STATUS_NO_MEMORY;
        }
        taken->streamed = grown;
        TRY(state_stream_read(&taken->stream, grown + size, capacity - size, &chunk));
        size += chunk.size;
    }
    taken->is_complete = true;
    *ret_state = (struct view){taken->streamed, size};
    return STATUS_OK;
}

static void taken_cancel(void *owner)
{
    const struct taken_snapshot *taken = owner;

    state_stream_cancel(&taken->stream);
}

static void taken_release(void *owner)
{
    struct taken_snapshot *taken = owner;

    *taken->failed_children = taken->is_complete ? 0 : *taken->failed_children + 1;
    snapshot_free(&taken->small);
    state_stream_close(&taken->stream);
    free(taken->streamed);
    free(taken);
}

enum status machine_snapshot_take(const struct registry *registry, bool locks_memory,
                                  unsigned *failed_children, struct replica_snapshot *ret_snapshot)
{
    struct taken_snapshot *taken = calloc(1, sizeof *taken);
    enum status status;

    if (!taken) {
        return STATUS_NO_MEMORY;
    }
    taken->failed_children = failed_children;
    /* If no child can do the work, a stall is better than a log that grows for ever. */
    if (is_large(registry) && *failed_children < SNAPSHOT_CHILD_FAILURES_MAX &&
        state_stream_open(registry, locks_memory, &taken->stream) == STATUS_OK) {
        *ret_snapshot = (struct replica_snapshot){
            .owner = taken, .release = taken_release, .wait = taken_wait, .cancel = taken_cancel};
        return STATUS_OK;
    }
    status = registry_snapshot_parts(registry, &taken->small);
    if (status != STATUS_OK) {
        free(taken);
        return status;
    }
    taken->is_complete = true;
    *ret_snapshot = (struct replica_snapshot){.part_count = taken->small.part_count,
                                              .parts = taken->small.parts,
                                              .owner = taken,
                                              .release = taken_release};
    return STATUS_OK;
}
