/* When a VM's backups are due, what holds them up, and the owners' commands (vm_backups.h). */
#include "tcd/core/disk/vm_backups.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/backup_places.h"
#include "tcd/core/disk/backup_retention.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/vms.h"

enum {
    RETRY_FIRST_S = 60, /* It doubles with each failure. */
    RETRY_DOUBLINGS_MAX = 6,
    GRACE_MAX_S = 6 * 3600, /* between being due and being overdue */
};

/* Backing up a VM that is off would only make its older backups expire. */
static bool is_unchanged(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct backup_base *base = vm_backups_base(vm, vm->disks[i]);

        if (!base || base->sequence != vm->disks[i]->state.sequence ||
            (base->sequence != 0 && !vm->disks[i]->state.closed)) {
            return false;
        }
    }
    return vm_has_ended(vm) && vm->backups.base_count == vm->disk_count;
}

static uint64_t next_slot_s(const struct vm *vm)
{
    const struct vm_backups *backups = &vm->backups;
    const uint64_t interval_s = backups->plan.interval_s;
    uint64_t last_s;

    if (interval_s == 0 || is_unchanged(vm)) {
        return BACKUP_NEVER;
    }
    if (backups->kept_count == 0) {
        return backups->planned_at_s;
    }
    last_s = backups->kept[backups->kept_count - 1].time_s;
    return max_u64(last_s + interval_s -
                       (last_s + interval_s - backups->plan.offset_s) % interval_s,
                   backups->planned_at_s);
}

uint64_t vm_backups_due_s(const struct vm *vm)
{
    const struct vm_backups *backups = &vm->backups;
    uint64_t pause_s;

    if (backups->requested > backups->answered) {
        return 0;
    }
    if (backups->failure_count == 0) {
        return next_slot_s(vm);
    }
    pause_s = (uint64_t)RETRY_FIRST_S << min_u64(backups->failure_count - 1, RETRY_DOUBLINGS_MAX);
    return max_u64(next_slot_s(vm),
                   backups->failed_at_s + min_u64(pause_s, backups->plan.interval_s));
}

bool vm_backups_are_overdue(const struct vm *vm, uint64_t now_s)
{
    const struct vm_backups *backups = &vm->backups;
    const uint64_t grace_s = min_u64(backups->plan.interval_s, GRACE_MAX_S);
    const uint64_t slot_s = next_slot_s(vm);

    /* A VM that was off for long is due as soon as it runs, and gets the usual time for that. */
    if (backups->failure_count == 0 && now_s <= backups->attempt.time_s + grace_s) {
        return false;
    }
    return slot_s != BACKUP_NEVER && now_s > slot_s + grace_s;
}

/* Any node can claim to reach a storage, so that alone does not entitle it to the login. */
static bool may_get_login(const struct disk *disk, const struct node *node)
{
    const struct vm *vm = disk->vm;
    const bool has_key = !vm_has_ended(vm) && vm->owner.registration == node->registration.id;

    return disk_is_in_reach(disk, node) &&
           (has_key || placement_allows(node, &vm->policy) == REFUSAL_NONE);
}

static const struct node *trusted_holder(const struct registry *registry, const struct vm *vm)
{
    return disk_find_node(registry, &vm->disk,
                          vm_disk_is_local(vm) ? vm->disk.node : vm->owner.node, may_get_login);
}

const struct node *vm_backups_node(const struct registry *registry, const struct vm *vm)
{
    const struct node *node = trusted_holder(registry, vm);

    return node && node_has(node, CAPABILITY_SCHEDULED_BACKUPS) ? node : NULL;
}

static const char *disk_obstacle(const struct disk *disk)
{
    if (snapshot_wanted(disk)) {
        return "another snapshot is being taken";
    }
    if (disk_is_being_attached(disk) || disk_is_being_detached(disk)) {
        return "a disk is being attached or detached";
    }
    if (disk->snapshots.restore != 0) {
        return "a snapshot is to be restored at the VM's next start";
    }
    /* A node copies a stopped VM's files unread, and the manifest would name another state. */
    if (disk->state.writer < disk->snapshots.unconfirmed_below) {
        return "the restore of a snapshot was cancelled or interrupted: start the VM once";
    }
    if (disk_is_local(disk) && (disk->spare != 0 || disk->vm->peer_complete)) {
        return "the VM has not run since its last migration";
    }
    return disk->found.closed ? "the VM's last start has refused a disk" : NULL;
}

const char *vm_backups_obstacle(const struct registry *registry, const struct vm *vm)
{
    if (backup_places_obstacle(vm)) {
        return backup_places_obstacle(vm);
    }
    if (recovery_doubts(registry, vm)) {
        return "the coordinator was recovered, and still looks for the VM";
    }
    if (!snapshots_holder(registry, &vm->disk, vm->owner.node)) {
        return "no trusted node reaches the VM's disks";
    }
    if (!trusted_holder(registry, vm)) {
        return "the VM's policy excludes every node that reaches its disks";
    }
    if (!vm_backups_node(registry, vm)) {
        return "the VM's node runs a release without incremental backups";
    }
    if (!snapshots_can_be_taken(registry, &vm->disk) || vm->stop_requested ||
        vm->suspension.phase == SUSPENSION_REQUESTED) {
        return "the VM is neither running nor stopped";
    }
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const char *obstacle = disk_obstacle(vm->disks[i]);

        if (obstacle) {
            return obstacle;
        }
    }
    return NULL;
}

bool vm_backups_are_due(const struct vm *vm, struct moment now)
{
    return vm_backups_due_s(vm) <= now.date_s;
}

/* --- commands --- */

static void times_set(const struct registry *registry, struct vm_backups *backups,
                      struct backup_plan plan)
{
    if (backups->plan.interval_s == 0) {
        backups->planned_at_s = registry->time_s;
    }
    plan.place = backups->plan.place;
    backups->plan = plan;
    /* The change may be the remedy, so nothing waits for its next try. */
    backups->failed_at_s = 0;
    backups->removal_has_failed = false;
    backup_retention_apply(registry, backups);
}

static enum refusal_code plan_check(struct registry *registry, const struct vm *vm,
                                    const struct command *command)
{
    const struct backup_plan *plan = &command->backup.plan;

    if (!backup_plan_is_valid(plan)) {
        return state_refuse(registry, REFUSAL_MALFORMED, "the schedule is out of bounds");
    }
    return backup_places_check(registry, vm, command);
}

enum refusal_code vm_backups_schedule(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_backups *backups = &vm->backups;

    TRY_VERDICT(disks_check_owner(registry, vm, command));
    if (!digest_is_zero(&command->backup.forgotten_place)) {
        backup_places_forget(backups, &command->backup.forgotten_place);
    } else if (command->backup.plan.keep == 0) {
        vm_backups_drop(registry, vm);
    } else {
        TRY_VERDICT(plan_check(registry, vm, command));
        if (!command->backup.keeps_destination) {
            backup_places_set(registry, vm, command);
        }
        times_set(registry, backups, command->backup.plan);
    }
    vm_note_aside(registry, vm);
    audit_number(registry, "interval-s", backups->plan.interval_s);
    audit_number(registry, "keep", backups->plan.keep);
    return REFUSAL_NONE;
}

enum refusal_code vm_backups_request(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    TRY_VERDICT(disks_check_owner(registry, vm, command));
    if (!vm_backups_are_planned(vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its backups have no destination");
    }
    vm->backups.requested++;
    vm->backups.wants_full |= command->backup.is_full;
    vm_note_aside(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code vm_backups_review(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    if (!vm_backups_are_planned(vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its backups have no destination");
    }
    backup_retention_apply(registry, &vm->backups);
    vm->backups.reported_problem = command->backup.problem;
    vm_note_aside(registry, vm);
    if (*command->backup.detail) {
        audit_text(registry, "detail", command->backup.detail);
    }
    return REFUSAL_NONE;
}
