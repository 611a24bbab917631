#include "tcd/reconcile/disk/disk_cleanup.h"

#include "tcd/core/disk/disk_heirs.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/vm/pending.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/disk/disk_commands.h"

enum { ERASE_AGAIN_MS = 5000, PROPOSE_AGAIN_MS = 1000 };

struct cleanup_record {
    struct digest disk;
    /* One for each stale copy, and the last for the disk itself. The numbers are ids of nodes. */
    struct erasure {
        struct last_attempt sent, proposed;
    } erasures[DISK_LEFTOVER_COUNT_MAX + 1];
    uint64_t inherited_ms; /* when DISK_INHERITED was proposed last */
};

struct disk_cleanup {
    struct reconcile_context *context;
    struct export_jobs *exports;
    struct record_map *records;
};

struct disk_cleanup *disk_cleanup_new(struct reconcile_context *context,
                                      struct export_jobs *exports)
{
    struct disk_cleanup *cleanup = context_allocate(context, sizeof *cleanup);

    *cleanup = (struct disk_cleanup){.context = context, .exports = exports};
    cleanup->records =
        record_map_new(context, RECORD_PER_DISK, sizeof(struct cleanup_record), NULL);
    return cleanup;
}

static struct cleanup_record *record_get(struct disk_cleanup *cleanup, const struct disk *disk)
{
    return record_map_get(cleanup->records, &disk->id);
}

/* The command is proposed again until the state has it. */
static void ignore_outcome(UNUSED void *argument, UNUSED enum status status,
                           UNUSED const struct outcome *outcome)
{
}

static struct erasure *erasure_of(struct disk_cleanup *cleanup, const struct disk *disk,
                                  const struct node *node)
{
    const struct disk_leftover *leftover = leftover_on(disk, node->id);

    return &record_get(cleanup, disk)
                ->erasures[leftover ? leftover - disk->leftovers : DISK_LEFTOVER_COUNT_MAX];
}

void disk_cleanup_erase(struct disk_cleanup *cleanup, const struct disk *disk,
                        const struct node *node)
{
    if (context_reaches(cleanup->context, node) &&
        context_is_due_for(cleanup->context, disk_generation(disk),
                           &erasure_of(cleanup, disk, node)->sent, node->id, ERASE_AGAIN_MS)) {
        export_jobs_collect(cleanup->exports, disk, node);
        disk_commands_send_erase(cleanup->context, disk, node);
    }
}

void disk_cleanup_erased(struct disk_cleanup *cleanup, const struct disk *disk,
                         const struct node *node)
{
    struct command command = {
        .kind = COMMAND_SECOND_DISK_ERASED,
        .vm = {.disk_id = disk->id, .disk_generation = disk_generation(disk)}};

    if (!(disk->is_to_erase || leftover_on(disk, node->id)) ||
        !context_is_due_for(cleanup->context, disk_generation(disk),
                            &erasure_of(cleanup, disk, node)->proposed, node->id,
                            PROPOSE_AGAIN_MS)) {
        return;
    }
    if (disk->is_data) {
        registry_rest_on_node(node, &command.rests);
        consensus_propose(cleanup->context->consensus, &command, ignore_outcome, NULL);
    } else {
        context_propose(cleanup->context, disk->vm, node,
                        &(struct command){.kind = COMMAND_DISK_ERASED});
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

        registry_rest_on_node(heir, &command.rests);
        consensus_propose(cleanup->context->consensus, &command, ignore_outcome, NULL);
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
