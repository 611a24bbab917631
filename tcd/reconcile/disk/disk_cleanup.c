#include "tcd/reconcile/disk/disk_cleanup.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/disk/disk_heirs.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/vm/pending.h"
#include "tcd/reconcile/base/record_map.h"

enum { PROPOSE_AGAIN_MS = 1000 };

struct cleanup_record {
    struct digest disk;
    uint64_t inherited_ms; /* when DISK_INHERITED was proposed last */
};

struct disk_cleanup {
    struct reconcile_context *context;
    struct export_jobs *exports;
    struct disk_listings *listings;
    struct record_map *records;
};

struct disk_cleanup *disk_cleanup_new(struct reconcile_context *context,
                                      struct export_jobs *exports, struct disk_listings *listings)
{
    struct disk_cleanup *cleanup = context_allocate(context, sizeof *cleanup);

    *cleanup = (struct disk_cleanup){.context = context, .exports = exports, .listings = listings};
    cleanup->records =
        record_map_new(context, RECORD_PER_DISK, sizeof(struct cleanup_record), NULL);
    return cleanup;
}

static struct cleanup_record *record_get(struct disk_cleanup *cleanup, const struct disk *disk)
{
    return record_map_get(cleanup->records, &disk->id);
}

/* Returns 0 if the node has not listed the disk. */
static uint64_t listed_writer(const struct disk_cleanup *cleanup, const struct disk *disk,
                              uint64_t recorded_writer)
{
    for (const struct listed_copy *copy = disk_listings_find(cleanup->listings, &disk->id); copy;
         copy = copy->next) {
        if (copy->place->node == disk->node && copy->stored.area == COPY_AREA_LIVE) {
            /* The file that names the writer may be missing. A writer that the state has forgotten
             * need not have continued the stale copy. */
            return copy->stored.writer != 0 ? min_u64(copy->stored.writer, recorded_writer)
                                            : recorded_writer;
        }
    }
    return 0;
}

/* Finds the last writer whose data the disk's own node holds. Returns false while that node has yet
 * to show it, in a listing that is younger than the job. */
static bool obsolete_writer_find(struct disk_cleanup *cleanup, const struct disk *disk,
                                 const struct job *job, uint64_t *ret_writer)
{
    const struct registry *registry = context_registry(cleanup->context);
    const struct node *home = registry_node(registry, disk->node);

    /* While a restore is pending, the state is the snapshot's. */
    *ret_writer = max_u64(disk->state.writer, disk->snapshots.before_restore.writer);
    if (!disk->is_data) {
        return true;
    }
    if (!home || !home->in_manifest || home->standing == NODE_REVOKED) {
        *ret_writer = 0;
        return !node_heir(registry, home);
    }
    /* Older agents neither list their disks nor move detached ones. */
    if (!node_has(home, CAPABILITY_DETACHED_MOVES)) {
        return true;
    }
    if (!disk_listings_refresh_own(cleanup->listings, home, job->begun_ms)) {
        return false;
    }
    *ret_writer = listed_writer(cleanup, disk, *ret_writer);
    return true;
}

void disk_cleanup_erase(struct disk_cleanup *cleanup, const struct disk *disk,
                        const struct node *node)
{
    const struct job_attempt attempt = {.generation = disk_generation(disk), .node = node->id};
    struct job *job = job_pursue(cleanup->context, disk, JOB_ERASE, attempt);
    const bool is_stale = !disk_is_deleted(disk);
    uint64_t writer = 0;

    if ((is_stale && !obsolete_writer_find(cleanup, disk, job, &writer)) ||
        !job_order_is_due(cleanup->context, job, node)) {
        return;
    }
    export_jobs_collect(cleanup->exports, disk, node);
    if (is_stale) {
        /* After a rollback, new starts repeat the generations of forgotten ones. So the disk's
         * present writer may equal one that has written this copy since it was recorded. */
        const uint64_t recorded_in = leftover_on(disk, node->id)->generation;

        disk_commands_erase_stale(cleanup->context, disk, node,
                                  recorded_in != 0 ? min_u64(writer, recorded_in) : writer);
    } else {
        disk_commands_order(cleanup->context, disk, node, job, NULL);
    }
}

void disk_cleanup_erased(struct reconcile_context *context, const struct disk *disk,
                         const struct node *node, struct job *job)
{
    struct command command = {
        .kind = COMMAND_SECOND_DISK_ERASED,
        .vm = {.disk_id = disk->id, .disk_generation = disk_generation(disk)}};

    if (!job_proposal_is_due(context, job)) {
        return;
    }
    if (disk->is_data) {
        disk_commands_propose_detached(context, node, &command);
    } else {
        context_propose(context, disk->vm, node, &(struct command){.kind = COMMAND_DISK_ERASED});
    }
}

static void erase_detached(struct disk_cleanup *cleanup, const struct disk *disk)
{
    struct pending pending[PENDING_COUNT_MAX];
    const size_t count = pending_of_detached(context_registry(cleanup->context), disk, pending);

    for (size_t i = 0; i < count; i++) {
        disk_cleanup_erase(cleanup, disk, pending[i].node);
    }
}

static void inherit(struct disk_cleanup *cleanup, const struct disk *disk)
{
    const struct node *heir = disk_heir(context_registry(cleanup->context), disk);

    if (heir && context_is_due(cleanup->context, &record_get(cleanup, disk)->inherited_ms,
                               PROPOSE_AGAIN_MS)) {
        struct command command = {.kind = COMMAND_DISK_INHERITED, .vm = {.disk_id = disk->id}};

        disk_commands_propose_detached(cleanup->context, heir, &command);
    }
}

void disk_cleanup_reconcile(struct disk_cleanup *cleanup, const struct disk *disk)
{
    if (!disk->vm) {
        erase_detached(cleanup, disk);
    }
    if (registry_has_former_nodes(context_registry(cleanup->context))) {
        inherit(cleanup, disk);
    }
}
