/*
 * Snapshots of disks, as the leader deals with them (tcd/core/disk_snapshots.h), and how far a copy
 * of a disk has come. See vm_orders.h.
 */
#include "lib/protocol/disk_message.h"
#include "tcd/core/disk_snapshots.h"
#include "tcd/nodes/node_server.h"
#include "tcd/vms/vm_orders_internal.h"

#include <stdio.h>

enum {
    /* A node does one thing at a time with a VM's files: where tidying fails, the snapshot has
     * turns of its own. */
    SNAPSHOT_AGAIN_MS = 1000,
    TIDY_AGAIN_MS = 2500,
    PROPOSE_AGAIN_MS = 1000,
};

static struct disk_news *news_of(struct vm_orders *orders, const struct vm *vm)
{
    return &vm_orders_state(orders, &vm->id)->disk;
}

/* --- to the node --- */

void vm_snapshots_take(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    const uint64_t number = snapshot_wanted(vm)->number;

    if (node_server_reaches(orders->tcd->node_server, node->registration.id) &&
        vm_orders_is_due_for(orders, vm, &news_of(orders, vm)->told_snapshot, number,
                             SNAPSHOT_AGAIN_MS)) {
        (void)vm_disks_tell(orders, vm, node, TCCP__VM_ACTION__VM_ACTION_SNAPSHOT, number);
    }
}

void vm_snapshots_assign(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    const uint64_t number = snapshot_wanted(vm)->number;

    if (vm_orders_is_due_for(orders, vm, &news_of(orders, vm)->decided_snapshot, number,
                             PROPOSE_AGAIN_MS)) {
        vm_orders_propose(orders, vm, node,
                          &(struct command){.kind = COMMAND_SNAPSHOT_ASSIGNED,
                                            .vm = {.snapshot_number = number}});
    }
}

void vm_snapshots_tidy(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    const uint64_t bound = snapshots_bound(vm);

    if (node_server_reaches(orders->tcd->node_server, node->registration.id) &&
        vm_orders_is_due_for(orders, vm, &news_of(orders, vm)->told_tidy, bound, TIDY_AGAIN_MS)) {
        (void)vm_disks_tell(orders, vm, node, TCCP__VM_ACTION__VM_ACTION_TIDY, bound);
    }
}

/* --- reports --- */

static bool is_from_taker(const struct vm *vm, const struct node *node,
                          const Tccp__VmReport *report)
{
    const struct vm_snapshot *wanted = snapshot_wanted(vm);

    return wanted && wanted->number == report->number && wanted->taker == node->id;
}

void vm_snapshots_ended(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                        const Tccp__VmReport *report, const char *detail)
{
    struct command command = {.kind = COMMAND_SNAPSHOT_FAILED,
                              .vm = {.snapshot_number = report->number}};

    if (!is_from_taker(vm, node, report)) {
        return;
    }
    if (report->event == TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_FAILED) {
        (void)snprintf(command.vm.detail, sizeof command.vm.detail, "%s", detail);
    } else if (!vm_has_ended(vm) && !report->disk) {
        return; /* It has ended there, and that report is on its way. */
    } else if (vm_has_ended(vm) ||
               (disk_state_of_message(report->disk, &command.vm.disk) &&
                snapshot_may_be_cut_at(tcd_registry(orders->tcd), vm, &command.vm.disk))) {
        command.kind = COMMAND_SNAPSHOT_TAKEN;
    } else {
        /* Else it would be asked for again and again. */
        (void)snprintf(command.vm.detail, sizeof command.vm.detail,
                       "its node copied another disk than the one that is remembered");
    }
    if (vm_orders_is_due_for(orders, vm, &news_of(orders, vm)->decided_snapshot, report->number,
                             PROPOSE_AGAIN_MS)) {
        vm_orders_propose(orders, vm, node, &command);
    }
}

void vm_snapshots_tidied(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                         const Tccp__VmReport *report)
{
    struct disk_news *news = news_of(orders, vm);

    if (node == snapshots_tidier(tcd_registry(orders->tcd), vm) &&
        report->number == snapshots_bound(vm) &&
        vm_orders_is_due_for(orders, vm, &news->decided_tidy, report->number, PROPOSE_AGAIN_MS)) {
        /* A node that was tidying took no other command. */
        news->told_snapshot.at_ms = 0;
        vm_orders_propose(orders, vm, node,
                          &(struct command){.kind = COMMAND_DISK_TIDIED,
                                            .vm = {.snapshot_number = report->number}});
    }
}

/* --- progress --- */

static bool is_being_restored(const struct vm *vm)
{
    return vm->state == VM_LAUNCHING && snapshot_to_restore(vm);
}

/* Is a copy being made? *ret_number is then that of the snapshot that is restored or taken, or 0
 * for a migration. */
static bool is_being_copied(const struct vm *vm, uint64_t *ret_number)
{
    const struct vm_snapshot *snapshot =
        is_being_restored(vm) ? snapshot_to_restore(vm) : snapshot_wanted(vm);

    *ret_number = snapshot ? snapshot->number : 0;
    return snapshot || (vm->state == VM_MIGRATING && vm_disk_is_local(vm));
}

const struct copy_news *vm_snapshots_copy_news(const struct vm_orders *orders, const struct vm *vm)
{
    const struct order_state *state = orders ? table_find(&orders->table, &vm->id) : NULL;
    uint64_t number;

    return state && is_being_copied(vm, &number) && state->disk.copy.number == number &&
                   state->disk.copy.generation == vm->generation
               ? &state->disk.copy
               : NULL;
}

struct copy_progress vm_orders_copy_progress(const struct vm_orders *orders, const struct vm *vm)
{
    const struct copy_news *news = vm_snapshots_copy_news(orders, vm);

    return news ? news->progress : (struct copy_progress){0};
}

void vm_snapshots_copying(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                          const Tccp__VmReport *report)
{
    struct copy_news *news;
    uint64_t number;

    if (!is_being_copied(vm, &number) || report->number != number ||
        !(number == 0 || is_being_restored(vm) ? vm->owner.registration == node->registration.id
                                               : is_from_taker(vm, node, report))) {
        return;
    }
    news = &news_of(orders, vm)->copy;
    if (!vm_snapshots_copy_news(orders, vm)) {
        *news = (struct copy_news){
            .generation = vm->generation, .number = number, .advanced_ms = orders->now_ms};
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
