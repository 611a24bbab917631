#include "tcd/reconcile/disk/snapshot_jobs.h"

#include "lib/base/arithmetic.h"
#include "lib/protocol/disk/disk_message.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/disk/disk_commands.h"

#include <stdio.h>

enum {
    /* A node does one thing at a time with a VM's files: where tidying fails, the snapshot has
     * turns of its own. */
    SNAPSHOT_AGAIN_MS = 1000,
    TIDY_AGAIN_MS = 2500,
    PROPOSE_AGAIN_MS = 1000,
};

struct snapshot_record {
    struct digest disk;
    struct last_attempt sent_snapshot, proposed_snapshot, sent_collection, proposed_collection;
    struct copy_status copy;
};

struct snapshot_jobs {
    struct reconcile_context *context;
    struct found_labels *labels;
    struct export_jobs *exports;
    struct record_map *records;
};

struct snapshot_jobs *snapshot_jobs_new(struct reconcile_context *context,
                                        struct found_labels *labels, struct export_jobs *exports)
{
    struct snapshot_jobs *snapshots = context_allocate(context, sizeof *snapshots);

    *snapshots = (struct snapshot_jobs){.context = context, .labels = labels, .exports = exports};
    snapshots->records =
        record_map_new(context, RECORD_PER_DISK, sizeof(struct snapshot_record), NULL);
    return snapshots;
}

static struct snapshot_record *record_get(struct snapshot_jobs *snapshots, const struct disk *disk)
{
    return record_map_get(snapshots->records, &disk->id);
}

/* --- to the node --- */

void snapshot_jobs_start(struct snapshot_jobs *snapshots, const struct disk *disk,
                         const struct node *node)
{
    const uint64_t number = snapshot_wanted(disk)->number;

    if (context_reaches(snapshots->context, node) &&
        context_is_due_for(snapshots->context, disk->vm->generation,
                           &record_get(snapshots, disk)->sent_snapshot, number,
                           SNAPSHOT_AGAIN_MS)) {
        disk_commands_send(snapshots->context, disk, node, TCCP__VM_ACTION__VM_ACTION_SNAPSHOT,
                           number, NULL);
    }
}

void snapshot_jobs_assign(struct snapshot_jobs *snapshots, const struct disk *disk,
                          const struct node *node)
{
    const uint64_t number = snapshot_wanted(disk)->number;

    if (context_is_due_for(snapshots->context, disk->vm->generation,
                           &record_get(snapshots, disk)->proposed_snapshot, number,
                           PROPOSE_AGAIN_MS)) {
        disk_commands_propose(snapshots->context, disk, node,
                              &(struct command){.kind = COMMAND_SNAPSHOT_ASSIGNED,
                                                .vm = {.snapshot_number = number}});
    }
}

void snapshot_jobs_collect(struct snapshot_jobs *snapshots, const struct disk *disk,
                           const struct node *node)
{
    const uint64_t bound = snapshots_bound(disk);

    if (context_reaches(snapshots->context, node) &&
        !found_labels_are_awaited(snapshots->labels, node) &&
        context_is_due_for(snapshots->context, disk->vm->generation,
                           &record_get(snapshots, disk)->sent_collection, bound, TIDY_AGAIN_MS)) {
        export_jobs_collect(snapshots->exports, disk, node);
        disk_commands_send(snapshots->context, disk, node, TCCP__VM_ACTION__VM_ACTION_TIDY, bound,
                           NULL);
    }
}

/* --- reports --- */

static bool is_from_taker(const struct disk *disk, const struct node *node,
                          const Tccp__VmReport *report)
{
    const struct vm_snapshot *wanted = snapshot_wanted(disk);

    return wanted && wanted->number == report->number && wanted->taker == node->id;
}

void snapshot_jobs_ended(struct snapshot_jobs *snapshots, const struct disk *disk,
                         const struct node *node, const Tccp__VmReport *report, const char *detail)
{
    struct command command = {.kind = COMMAND_SNAPSHOT_FAILED,
                              .vm = {.snapshot_number = report->number}};

    if (!is_from_taker(disk, node, report)) {
        return;
    }
    if (report->event == TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_FAILED) {
        (void)snprintf(command.vm.detail, sizeof command.vm.detail, "%s", detail);
    } else if (!vm_has_ended(disk->vm) && !report->disk) {
        return; /* It has ended there, and that report is on its way. */
    } else if (vm_has_ended(disk->vm) ||
               (disk_state_of_message(report->disk, &command.vm.disk) &&
                snapshot_may_be_cut_at(context_registry(snapshots->context), disk,
                                       &command.vm.disk))) {
        command.kind = COMMAND_SNAPSHOT_TAKEN;
    } else {
        /* Else it would be asked for again and again. */
        (void)snprintf(command.vm.detail, sizeof command.vm.detail,
                       "its node copied another disk than the one that is remembered");
    }
    if (context_is_due_for(snapshots->context, disk->vm->generation,
                           &record_get(snapshots, disk)->proposed_snapshot, report->number,
                           PROPOSE_AGAIN_MS)) {
        disk_commands_propose(snapshots->context, disk, node, &command);
    }
}

void snapshot_jobs_collected(struct snapshot_jobs *snapshots, const struct disk *disk,
                             const struct node *node, const Tccp__VmReport *report)
{
    struct snapshot_record *record = record_get(snapshots, disk);

    if (node == snapshots_tidier(context_registry(snapshots->context), disk) &&
        report->number == snapshots_bound(disk) &&
        context_is_due_for(snapshots->context, disk->vm->generation, &record->proposed_collection,
                           report->number, PROPOSE_AGAIN_MS)) {
        /* A node that was tidying took no other command. */
        record->sent_snapshot.at_ms = 0;
        disk_commands_propose(snapshots->context, disk, node,
                              &(struct command){.kind = COMMAND_DISK_TIDIED,
                                                .vm = {.snapshot_number = report->number}});
    }
}

/* --- progress --- */

static bool is_being_restored(const struct disk *disk)
{
    return disk->vm->state == VM_LAUNCHING && snapshot_to_restore(disk);
}

static bool copies_memory(const struct vm *vm)
{
    return vm->suspension.phase == SUSPENSION_REQUESTED ||
           (suspension_is_saved(vm) && vm->state == VM_LAUNCHING);
}

/* Is a copy being made? *ret_number is then that of the snapshot that is restored or taken, or 0
 * for a migration and for memory. */
static bool is_being_copied(const struct disk *disk, uint64_t *ret_number)
{
    const struct vm_snapshot *snapshot =
        is_being_restored(disk) ? snapshot_to_restore(disk) : snapshot_wanted(disk);

    *ret_number = snapshot ? snapshot->number : 0;
    return snapshot || (copies_memory(disk->vm) && !disk->is_data) ||
           (disk->vm->state == VM_MIGRATING && vm_disk_is_copied(disk->vm) && !disk->is_data);
}

const struct copy_status *snapshot_jobs_copy(const struct snapshot_jobs *snapshots,
                                             const struct disk *disk)
{
    const struct snapshot_record *record =
        disk->vm ? record_map_find(snapshots->records, &disk->id) : NULL;
    uint64_t number;

    return record && is_being_copied(disk, &number) && record->copy.number == number &&
                   record->copy.generation == disk->vm->generation
               ? &record->copy
               : NULL;
}

struct copy_progress snapshot_jobs_progress(const struct snapshot_jobs *snapshots,
                                            const struct disk *disk)
{
    const struct copy_status *record = snapshot_jobs_copy(snapshots, disk);

    return record ? record->progress : (struct copy_progress){0};
}

void snapshot_jobs_progressed(struct snapshot_jobs *snapshots, const struct disk *disk,
                              const struct node *node, const Tccp__VmReport *report)
{
    struct copy_status *record;
    uint64_t number;

    if (!is_being_copied(disk, &number) || report->number != number ||
        !(number == 0 || is_being_restored(disk)
              ? disk->vm->owner.registration == node->registration.id
              : is_from_taker(disk, node, report))) {
        return;
    }
    record = &record_get(snapshots, disk)->copy;
    if (!snapshot_jobs_copy(snapshots, disk)) {
        *record = (struct copy_status){.generation = disk->vm->generation,
                                       .number = number,
                                       .advanced_ms = snapshots->context->now_ms};
    }
    if (report->copied_size > record->progress.copied_size) {
        record->progress.copied_size = report->copied_size;
        record->advanced_ms = snapshots->context->now_ms;
    }
    record->progress.size = max_u64(report->copy_size, record->progress.copied_size);
    record->reported_ms = snapshots->context->now_ms;
}
