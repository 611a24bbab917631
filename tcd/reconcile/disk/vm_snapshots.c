/*
 * Snapshots of disks, as the leader deals with them (tcd/core/disk/disk_snapshots.h), and how far a
 * copy of a disk has come. See vm_orders.h.
 */
#include "lib/protocol/disk/disk_message.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/reconcile/disk/vm_exports.h"
#include "tcd/reconcile/vm_orders_internal.h"

#include <stdio.h>

enum {
    /* A node does one thing at a time with a VM's files: where tidying fails, the snapshot has
     * turns of its own. */
    SNAPSHOT_AGAIN_MS = 1000,
    TIDY_AGAIN_MS = 2500,
    PROPOSE_AGAIN_MS = 1000,
};

/* --- to the node --- */

void vm_snapshots_take(struct vm_orders *orders, const struct disk *disk, const struct node *node)
{
    const uint64_t number = snapshot_wanted(disk)->number;

    if (node_link_reaches(&orders->config.nodes, node->registration.id) &&
        vm_orders_is_due_for(orders, disk->vm->generation,
                             &vm_disks_news(orders, disk)->told_snapshot, number,
                             SNAPSHOT_AGAIN_MS)) {
        vm_disks_tell(orders, disk, node, TCCP__VM_ACTION__VM_ACTION_SNAPSHOT, number);
    }
}

void vm_snapshots_assign(struct vm_orders *orders, const struct disk *disk, const struct node *node)
{
    const uint64_t number = snapshot_wanted(disk)->number;

    if (vm_orders_is_due_for(orders, disk->vm->generation,
                             &vm_disks_news(orders, disk)->decided_snapshot, number,
                             PROPOSE_AGAIN_MS)) {
        vm_disks_propose(orders, disk, node,
                         &(struct command){.kind = COMMAND_SNAPSHOT_ASSIGNED,
                                           .vm = {.snapshot_number = number}});
    }
}

void vm_snapshots_tidy(struct vm_orders *orders, const struct disk *disk, const struct node *node)
{
    const uint64_t bound = snapshots_bound(disk);

    if (node_link_reaches(&orders->config.nodes, node->registration.id) &&
        !vm_labels_are_awaited(orders, node) &&
        vm_orders_is_due_for(orders, disk->vm->generation, &vm_disks_news(orders, disk)->told_tidy,
                             bound, TIDY_AGAIN_MS)) {
        vm_exports_collect(orders, disk, node);
        vm_disks_tell(orders, disk, node, TCCP__VM_ACTION__VM_ACTION_TIDY, bound);
    }
}

/* --- reports --- */

static bool is_from_taker(const struct disk *disk, const struct node *node,
                          const Tccp__VmReport *report)
{
    const struct vm_snapshot *wanted = snapshot_wanted(disk);

    return wanted && wanted->number == report->number && wanted->taker == node->id;
}

void vm_snapshots_ended(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                        const Tccp__VmReport *report, const char *detail)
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
                snapshot_may_be_cut_at(vm_orders_registry(orders), disk, &command.vm.disk))) {
        command.kind = COMMAND_SNAPSHOT_TAKEN;
    } else {
        /* Else it would be asked for again and again. */
        (void)snprintf(command.vm.detail, sizeof command.vm.detail,
                       "its node copied another disk than the one that is remembered");
    }
    if (vm_orders_is_due_for(orders, disk->vm->generation,
                             &vm_disks_news(orders, disk)->decided_snapshot, report->number,
                             PROPOSE_AGAIN_MS)) {
        vm_disks_propose(orders, disk, node, &command);
    }
}

void vm_snapshots_tidied(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                         const Tccp__VmReport *report)
{
    struct disk_news *news = vm_disks_news(orders, disk);

    if (node == snapshots_tidier(vm_orders_registry(orders), disk) &&
        report->number == snapshots_bound(disk) &&
        vm_orders_is_due_for(orders, disk->vm->generation, &news->decided_tidy, report->number,
                             PROPOSE_AGAIN_MS)) {
        /* A node that was tidying took no other command. */
        news->told_snapshot.at_ms = 0;
        vm_disks_propose(orders, disk, node,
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

const struct copy_news *vm_snapshots_copy_news(const struct vm_orders *orders,
                                               const struct disk *disk)
{
    const struct disk_news *news = disk->vm ? table_find(&orders->disks, &disk->id) : NULL;
    uint64_t number;

    return news && is_being_copied(disk, &number) && news->copy.number == number &&
                   news->copy.generation == disk->vm->generation
               ? &news->copy
               : NULL;
}

struct copy_progress vm_orders_copy_progress(const struct vm_orders *orders,
                                             const struct disk *disk)
{
    const struct copy_news *news = vm_snapshots_copy_news(orders, disk);

    return news ? news->progress : (struct copy_progress){0};
}

void vm_snapshots_copying(struct vm_orders *orders, const struct disk *disk,
                          const struct node *node, const Tccp__VmReport *report)
{
    struct copy_news *news;
    uint64_t number;

    if (!is_being_copied(disk, &number) || report->number != number ||
        !(number == 0 || is_being_restored(disk)
              ? disk->vm->owner.registration == node->registration.id
              : is_from_taker(disk, node, report))) {
        return;
    }
    news = &vm_disks_news(orders, disk)->copy;
    if (!vm_snapshots_copy_news(orders, disk)) {
        *news = (struct copy_news){
            .generation = disk->vm->generation, .number = number, .advanced_ms = orders->now_ms};
    }
    if (report->copied_size > news->progress.copied_size) {
        news->progress.copied_size = report->copied_size;
        news->advanced_ms = orders->now_ms;
    }
    news->progress.size = report->copy_size > news->progress.copied_size
                              ? report->copy_size
                              : news->progress.copied_size;
    news->heard_ms = orders->now_ms;
}
