/* When a VM's backups are due, what holds them up, and the owners' commands (vm_backups.h). */
#include "tcd/core/disk/vm_backups.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/backup_places.h"
#include "tcd/core/disk/backup_retention.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/vm/dedication.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/vms.h"

#define POLICY_OBSTACLE "the VM's policy excludes every node that reaches its disks"
#define RELEASE_OBSTACLE "the VM's node runs a release without incremental backups"

enum {
    RETRY_FIRST_S = 60, /* It doubles with each failure. */
    RETRY_DOUBLINGS_MAX = 6,
    GRACE_MAX_S = 6 * 3600, /* between being due and being overdue */
    /* Jumps of the date can bring no more than 8 of any 64 backups forward. */
    PACE_WINDOW = 64,
    PACE_AHEAD_MAX = 8,
};

static bool is_unchanged(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct backup_base *base = vm_backups_base(vm, vm->disks[i]);

        if (!base || base->sequence != vm->disks[i]->state.sequence ||
            (base->sequence != 0 && !vm->disks[i]->state.closed)) {
            return false;
        }
    }
    return vm->backups.base_count == vm->disk_count;
}

static bool is_hurried(const struct vm_backups *backups, struct moment now)
{
    const uint64_t span_s = (uint64_t)backups->plan.interval_s * (PACE_WINDOW - PACE_AHEAD_MAX);

    return backups->kept_count >= PACE_WINDOW &&
           backups->kept[backups->kept_count - PACE_WINDOW].began.steady_s + span_s > now.steady_s;
}

/* The date sets the time of day, and the steady clock sees to it that no interval is left out. */
static uint64_t next_slot_s(const struct vm *vm, struct moment now)
{
    const struct vm_backups *backups = &vm->backups;
    const struct backup_plan *plan = &backups->plan;
    uint64_t slot_s = 0;

    /* Backing up a VM that is off would only make its older backups expire. */
    if (plan->interval_s == 0 || (vm_has_ended(vm) && is_unchanged(vm))) {
        return BACKUP_NEVER;
    }
    if (backups->kept_count > 0) {
        const struct moment last = backup_began(&backups->kept[backups->kept_count - 1]);

        slot_s = moment_date_of(now, last.steady_s + plan->interval_s + backup_slack_s(plan));
        if (!is_hurried(backups, now)) {
            slot_s =
                min_u64(slot_s, backup_slot(plan, last.date_s) * plan->interval_s + plan->offset_s);
        }
    }
    return max_u64(slot_s, moment_date_of(now, backups->planned_at_s));
}

uint64_t vm_backups_due_s(const struct vm *vm, struct moment now)
{
    const struct vm_backups *backups = &vm->backups;
    uint64_t pause_s;

    if (backups->requested > backups->answered) {
        return 0;
    }
    if (backups->failure_count == 0) {
        return next_slot_s(vm, now);
    }
    pause_s = (uint64_t)RETRY_FIRST_S << min_u64(backups->failure_count - 1, RETRY_DOUBLINGS_MAX);
    pause_s = min_u64(pause_s, backups->plan.interval_s);
    return max_u64(next_slot_s(vm, now), moment_date_of(now, backups->failed_at_s + pause_s));
}

bool vm_backups_are_overdue(const struct vm *vm, struct moment now)
{
    const struct vm_backups *backups = &vm->backups;
    const uint64_t grace_s = min_u64(backups->plan.interval_s, GRACE_MAX_S);
    const uint64_t slot_s = next_slot_s(vm, now);
    /* This stands in for vm_backups_note_begin() below its level. */
    const bool has_just_begun = backups->attempt.began.steady_s == 0 &&
                                backups->failure_count == 0 &&
                                now.date_s <= backups->attempt.time_s + grace_s;

    return slot_s != BACKUP_NEVER && now.date_s > slot_s + grace_s && !has_just_begun &&
           !(vm->state == VM_LAUNCHING && is_unchanged(vm));
}

/* A VM that was off for long is due as soon as it runs, and gets the usual time for that. Later
 * attempts do not, or else interruptions could hide a missing backup for ever. */
void vm_backups_note_begin(const struct registry *registry, struct vm_backups *backups)
{
    if (registry->level >= LEVEL_STEADY_CLOCK && backups->reported_problem != BACKUP_OVERDUE &&
        backups->kept_count > 0 &&
        backups->kept[backups->kept_count - 1].time_s == backups->last_s) {
        backups->planned_at_s = registry_now(registry).steady_s;
    }
}

/* Any node can claim to reach a storage, so that alone does not entitle it to the login. */
static bool may_get_login(const struct disk *disk, const struct node *node)
{
    const struct vm *vm = disk->vm;
    const bool has_key = !vm_has_ended(vm) && vm->owner.registration == node->registration.id;

    return disk_is_in_reach(disk, node) &&
           (!vm_has_share(vm) || node_has(node, CAPABILITY_KEY_SHARES)) &&
           (has_key ||
            (placement_allows(node, &vm->policy) == REFUSAL_NONE && dedication_allows(node, vm)));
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

/* The VM's next start removes each of these. */
static const char *start_obstacle(const struct disk *disk)
{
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

static const char *disk_obstacle(const struct disk *disk)
{
    if (snapshot_wanted(disk)) {
        return "another snapshot is being taken";
    }
    if (disk_is_being_attached(disk) || disk_is_being_detached(disk)) {
        return "a disk is being attached or detached";
    }
    return start_obstacle(disk);
}

const char *vm_backups_obstacle(const struct registry *registry, const struct vm *vm)
{
    if (backup_places_obstacle(vm)) {
        return backup_places_obstacle(vm);
    }
    if (vm->rekey.phase != REKEY_NONE) {
        return "the VM's rekey is unfinished";
    }
    if (recovery_doubts(registry, vm)) {
        return "the coordinator was recovered, and still looks for the VM";
    }
    if (!snapshots_holder(registry, &vm->disk, vm->owner.node)) {
        return "no trusted node reaches the VM's disks";
    }
    if (!trusted_holder(registry, vm)) {
        return POLICY_OBSTACLE;
    }
    if (!vm_backups_node(registry, vm)) {
        return RELEASE_OBSTACLE;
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

/* A node that is away counts too, because it may only be rebooting. */
static bool is_allowed_holder(const struct disk *disk, const struct node *node)
{
    return disk_may_ever_be_reached(disk, node) &&
           placement_allows(node, &disk->vm->policy) == REFUSAL_NONE;
}

struct backup_trouble vm_backups_trouble(const struct registry *registry, const struct vm *vm,
                                         struct moment now)
{
    const bool is_wanted = vm_backups_due_s(vm, now) != BACKUP_NEVER;

    if ((is_wanted || vm->backups.plan.interval_s != 0) && backup_places_obstacle(vm)) {
        return (struct backup_trouble){BACKUP_NEEDS_DESTINATION, backup_places_obstacle(vm)};
    }
    if (!is_wanted) {
        return (struct backup_trouble){BACKUP_CURRENT, ""};
    }
    for (unsigned i = 0; i < vm->disk_count && vm_has_ended(vm); i++) {
        if (start_obstacle(vm->disks[i])) {
            return (struct backup_trouble){BACKUP_NEEDS_START, start_obstacle(vm->disks[i])};
        }
    }
    if (!trusted_holder(registry, vm) && snapshots_holder(registry, &vm->disk, vm->owner.node) &&
        !disk_find_node(registry, &vm->disk, vm->disk.node, is_allowed_holder)) {
        return (struct backup_trouble){BACKUP_NEEDS_POLICY, POLICY_OBSTACLE};
    }
    if (trusted_holder(registry, vm) && !vm_backups_node(registry, vm)) {
        return (struct backup_trouble){BACKUP_NEEDS_UPGRADE, RELEASE_OBSTACLE};
    }
    if (vm->backups.failure_count > 0) {
        return (struct backup_trouble){BACKUP_FAILED, vm->backups.failure};
    }
    if (vm_backups_are_overdue(vm, now)) {
        const char *obstacle =
            vm->backups.attempt.time_s == 0 ? vm_backups_obstacle(registry, vm) : NULL;

        return (struct backup_trouble){BACKUP_OVERDUE,
                                       obstacle ?: "the backup that is due has not been completed"};
    }
    return (struct backup_trouble){BACKUP_CURRENT, ""};
}

/* --- commands --- */

static void times_set(const struct registry *registry, struct vm_backups *backups,
                      struct backup_plan plan, bool deletes_at_once)
{
    if (backups->plan.interval_s == 0) {
        backups->planned_at_s = registry_now(registry).steady_s;
    }
    /* Turning off a schedule that is blocked also drops the backup that waits for it. */
    if (registry->level >= LEVEL_BACKUP_PLACES && plan.interval_s == 0 &&
        backups->attempt.time_s == 0 && digest_is_zero(&backups->chosen_by)) {
        backups->answered = backups->requested;
    }
    plan.place = backups->plan.place;
    /* The change may be the remedy, so nothing waits for its next try. */
    backups->failed_at_s = 0;
    backups->removal_has_failed = false;
    backup_retention_change(registry, backups, &plan, deletes_at_once);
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
        backup_places_forget(registry, vm, &command->backup.forgotten_place);
    } else if (command->backup.plan.keep == 0) {
        vm_backups_drop(registry, vm);
    } else {
        TRY_VERDICT(plan_check(registry, vm, command));
        if (!command->backup.keeps_destination) {
            backup_places_set(registry, vm, command);
        }
        times_set(registry, backups, command->backup.plan, command->backup.deletes_at_once);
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
    if (*command->backup.detail) {
        vm_note_aside(registry, vm);
        audit_text(registry, "detail", command->backup.detail);
    } else {
        digest_touch_vm(registry, vm);
    }
    return REFUSAL_NONE;
}
