#include "tcd/core/disk/vm_backups.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/vms.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SNAPSHOT_PREFIX "tccp-backup-"

enum {
    RETRY_FIRST_S = 60, /* It doubles with each failure. */
    RETRY_DOUBLINGS_MAX = 6,
    GRACE_MAX_S = 6 * 3600, /* between being due and being overdue */
};

/* --- snapshots --- */

static struct core_name snapshot_name(uint64_t time_s)
{
    struct core_name name = {{0}};

    (void)snprintf(name.text, sizeof name.text, SNAPSHOT_PREFIX "%" PRIu64, time_s);
    return name;
}

static const struct vm_snapshot *attempt_snapshot(const struct disk *disk)
{
    const uint64_t time_s = disk->vm ? disk->vm->backups.attempt.time_s : 0;

    return time_s != 0 ? snapshot_by_name(disk, snapshot_name(time_s).text) : NULL;
}

bool vm_backups_own(const struct disk *disk, const struct vm_snapshot *snapshot)
{
    return snapshot && snapshot == attempt_snapshot(disk);
}

bool vm_backups_reserve_snapshot(const struct disk *disk)
{
    return vm_backups_are_planned(disk->vm) && !attempt_snapshot(disk);
}

/* It goes by the name, because a recovery can bring back the snapshot of a forgotten attempt. */
static void snapshots_drop(struct registry *registry, struct disk *disk)
{
    for (unsigned i = disk->snapshots.count; i-- > 0;) {
        struct vm_snapshot *snapshot = &disk->snapshots.items[i];

        if (view_begins_with(view_string(snapshot->name.text), SNAPSHOT_PREFIX) &&
            strcmp(snapshot->name.text,
                   snapshot_name(strtoull(snapshot->name.text + strlen(SNAPSHOT_PREFIX), NULL, 10))
                       .text) == 0 &&
            snapshot->number != snapshot_needed(disk)) {
            snapshot_remove(registry, disk, snapshot);
        }
    }
}

static void all_snapshots_drop(struct registry *registry, struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        snapshots_drop(registry, vm->disks[i]);
    }
}

static struct backup_base *base_find(const struct vm *vm, const struct disk *disk)
{
    for (unsigned i = 0; i < vm->backups.base_count; i++) {
        if (digest_equal(&vm->backups.bases[i].disk, &disk->id)) {
            return &vm->backups.bases[i];
        }
    }
    return NULL;
}

struct attempt_disks vm_backups_disks(const struct vm *vm)
{
    struct attempt_disks sources = {.are_ready = true};

    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct vm_snapshot *snapshot = attempt_snapshot(vm->disks[i]);
        const struct backup_base *base = base_find(vm, vm->disks[i]);

        if (!snapshot) {
            continue;
        }
        sources.at[sources.count++] =
            (struct attempt_disk){vm->disks[i], snapshot, base ? base->since : 0};
        sources.are_ready &= snapshot->status == SNAPSHOT_READY;
        if (snapshot->status == SNAPSHOT_FAILED) {
            sources.failure = *snapshot->detail ? snapshot->detail : "its snapshot has failed";
        }
    }
    if (vm->backups.attempt.is_interrupted) {
        sources.failure = "it was interrupted, and starts again";
    } else if (sources.count != vm->backups.attempt.disk_count) {
        sources.failure = "its snapshot was deleted";
    }
    return sources;
}

/* --- the schedule --- */

/* Backing up a VM that is off would only make its older backups expire. */
static bool is_unchanged(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct backup_base *base = base_find(vm, vm->disks[i]);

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
    /* A former administrator still has the disks' keys, and must not receive what is written now.
     */
    if (!vm_is_owned_by(vm, &vm->backups.chosen_by)) {
        return vm->backups.destination.size > 0
                   ? "a former administrator may know the bucket's login: revoke it, and give a "
                     "new one with --to"
                   : "the key that chose the destination no longer administers the VM: choose it "
                     "again with --to";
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

/* --- the lists --- */

/* The list is bounded even if the bucket refuses all removals. The oldest then stays there. */
static void expired_add(struct vm_backups *backups, uint64_t time_s)
{
    if (backups->expired_count == CORE_BACKUP_COUNT_MAX) {
        memmove(backups->expired, backups->expired + 1,
                --backups->expired_count * sizeof *backups->expired);
    }
    backups->expired =
        reallocarray(backups->expired, backups->expired_count + 1, sizeof *backups->expired);
    ASSERT(backups->expired);
    backups->expired[backups->expired_count++].time_s = time_s;
}

/* The leader removes the last entry first, so the rest of a chain stays usable meanwhile. */
static void chains_expire(struct vm_backups *backups)
{
    unsigned first = 0;

    for (unsigned i = 1; i + backups->plan.keep <= backups->kept_count; i++) {
        first = backups->kept[i].is_full ? i : first;
    }
    if (first == 0) {
        return;
    }
    for (unsigned i = 0; i < first; i++) {
        expired_add(backups, backups->kept[i].time_s);
    }
    backups->kept_count -= first;
    memmove(backups->kept, backups->kept + first, backups->kept_count * sizeof *backups->kept);
}

static unsigned chain_length(const struct vm_backups *backups)
{
    unsigned length = 0;

    while (length < backups->kept_count && !backups->kept[backups->kept_count - ++length].is_full) {
    }
    return length;
}

static void bases_clear(struct vm_backups *backups)
{
    free(TAKE(backups->bases));
    backups->base_count = 0;
}

void vm_backups_forget(struct vm *vm)
{
    struct vm_backups *backups = &vm->backups;

    bytes_free(&backups->destination);
    free(backups->kept);
    free(backups->expired);
    free(backups->bases);
    *backups = (struct vm_backups){.last_s = backups->last_s};
}

/* --- owners --- */

static void plan_drop(struct registry *registry, struct vm *vm)
{
    if (vm_backups_are_planned(vm)) {
        all_snapshots_drop(registry, vm);
        vm_backups_forget(vm);
    }
}

/* The list of backups stays if only the login changes. */
static void destination_set(struct registry *registry, struct vm *vm, const struct command *command)
{
    const struct view destination = command->backup.destination;
    struct vm_backups *backups = &vm->backups;

    if (!digest_equal(&command->backup.plan.place, &backups->plan.place) ||
        (destination.size == 0) != (backups->destination.size == 0)) {
        plan_drop(registry, vm);
        memcpy(backups->name, vm->name.text, sizeof backups->name);
    }
    backups->plan.place = command->backup.plan.place;
    backups->chosen_by = command->actor;
    bytes_free(&backups->destination);
    backups->destination = destination.size > 0 ? state_copy(destination) : (struct bytes){0};
}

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
    chains_expire(backups);
}

static enum refusal_code plan_check(struct registry *registry, const struct vm *vm,
                                    const struct command *command)
{
    const struct backup_plan *plan = &command->backup.plan;

    if (!backup_plan_is_valid(plan)) {
        return state_refuse(registry, REFUSAL_MALFORMED, "the schedule is out of bounds");
    }
    if (command->backup.keeps_destination) {
        return vm_backups_are_planned(vm)
                   ? REFUSAL_NONE
                   : state_refuse(registry, REFUSAL_WRONG_STATE, "its backups have no destination");
    }
    /* The place selects the login that nodes get for the image store. */
    if (command->backup.destination.size == 0 && !digest_equal(&plan->place, &command->actor)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED,
                            "that directory of the image store is not the caller's");
    }
    return REFUSAL_NONE;
}

enum refusal_code vm_backups_schedule(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_backups *backups = &vm->backups;

    TRY_VERDICT(disks_check_owner(registry, vm, command));
    if (command->backup.plan.keep == 0) {
        plan_drop(registry, vm);
    } else {
        TRY_VERDICT(plan_check(registry, vm, command));
        if (!command->backup.keeps_destination) {
            destination_set(registry, vm, command);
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

/* --- attempts --- */

static void failure_record(struct registry *registry, struct vm_backups *backups, uint64_t answers,
                           const char *detail)
{
    backups->answered = answers;
    backups->failure_count++;
    backups->failed_at_s = registry->time_s;
    state_text(backups->failure, sizeof backups->failure, detail);
}

enum refusal_code vm_backups_begin(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_backups *backups = &vm->backups;
    const uint64_t time_s = max_u64(registry->time_s, backups->last_s + 1);
    const struct core_name name = snapshot_name(time_s);

    if (!vm_backups_are_planned(vm) || backups->attempt.time_s != 0 ||
        vm_backups_due_s(vm) > registry->time_s || vm_backups_obstacle(registry, vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "no backup can begin now");
    }
    all_snapshots_drop(registry, vm);
    backups->last_s = time_s;
    /* A refusal would be seen by nobody, and the leader would repeat the command at once. */
    if (snapshots_request_for_backup(registry, vm, &name) != REFUSAL_NONE) {
        failure_record(registry, backups, backups->requested, registry->refusal_detail);
        registry->refusal_detail[0] = '\0';
        vm_note_aside(registry, vm);
        audit_text(registry, "detail", backups->failure);
        return REFUSAL_NONE;
    }
    if (TAKE(backups->wants_full) || chain_length(backups) >= backups->plan.full_every) {
        bases_clear(backups);
    }
    backups->attempt = (struct backup_attempt){
        .time_s = time_s, .answers = backups->requested, .disk_count = vm->disk_count};
    vm_note_aside(registry, vm);
    audit_number(registry, "backup", time_s);
    return REFUSAL_NONE;
}

static enum refusal_code attempt_check(struct registry *registry, const struct vm *vm,
                                       const struct command *command)
{
    return command->backup.time_s == vm->backups.attempt.time_s
               ? REFUSAL_NONE
               : state_refuse(registry, REFUSAL_WRONG_STATE, "that backup is not under way");
}

static void attempt_end(struct registry *registry, struct vm *vm)
{
    const uint64_t time_s = vm->backups.attempt.time_s;

    all_snapshots_drop(registry, vm);
    vm->backups.attempt = (struct backup_attempt){0};
    vm_note_aside(registry, vm);
    audit_number(registry, "backup", time_s);
}

enum refusal_code vm_backups_made(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_backups *backups = &vm->backups;
    const struct attempt_disks sources = vm_backups_disks(vm);
    bool fits = sources.are_ready && !sources.failure &&
                command->backup.base_count == sources.count &&
                backups->kept_count < CORE_BACKUP_COUNT_MAX;

    TRY_VERDICT(attempt_check(registry, vm, command));
    for (unsigned i = 0; fits && i < sources.count; i++) {
        fits = digest_equal(&command->backup.bases[i].disk, &sources.at[i].disk->id) &&
               command->backup.bases[i].sequence == sources.at[i].snapshot->state.sequence;
    }
    if (!fits) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "those are not the backup's snapshots");
    }
    backups->kept = reallocarray(backups->kept, backups->kept_count + 1, sizeof *backups->kept);
    ASSERT(backups->kept);
    backups->kept[backups->kept_count++] = (struct kept_backup){
        command->backup.time_s, command->backup.stored_size, .is_full = backups->base_count == 0};
    bases_clear(backups);
    backups->bases = state_alloc(sources.count, sizeof *backups->bases);
    backups->base_count = sources.count;
    memcpy(backups->bases, command->backup.bases, sources.count * sizeof *backups->bases);
    backups->answered = backups->attempt.answers;
    backups->failure_count = 0;
    backups->failed_at_s = 0;
    state_text(backups->failure, sizeof backups->failure, "");
    backups->removal_has_failed = false;
    chains_expire(backups);
    attempt_end(registry, vm);
    audit_number(registry, "stored-size", command->backup.stored_size);
    return REFUSAL_NONE;
}

enum refusal_code vm_backups_failed(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_backups *backups = &vm->backups;

    TRY_VERDICT(attempt_check(registry, vm, command));
    /* Only an increment can lack its base, so this cannot repeat. */
    if (command->backup.is_full && backups->base_count > 0) {
        vm_backups_end_chain(vm);
    }
    if (!backups->attempt.is_interrupted) {
        failure_record(registry, backups, backups->attempt.answers, command->backup.detail);
    }
    if (backups->attempt.cut_generation != 0) {
        expired_add(backups, backups->attempt.time_s);
    }
    attempt_end(registry, vm);
    audit_text(registry, "detail", command->backup.detail);
    return REFUSAL_NONE;
}

enum refusal_code vm_backups_removed(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_backups *backups = &vm->backups;

    if (backups->expired_count == 0 ||
        backups->expired[backups->expired_count - 1].time_s != command->backup.time_s) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "that backup is not the next to go");
    }
    backups->removal_has_failed = command->backup.detail[0] != '\0';
    if (!backups->removal_has_failed && --backups->expired_count == 0) {
        free(TAKE(backups->expired));
    }
    vm_note_aside(registry, vm);
    audit_number(registry, "backup", command->backup.time_s);
    if (backups->removal_has_failed) {
        audit_text(registry, "detail", command->backup.detail);
    }
    return REFUSAL_NONE;
}

/* --- parts of other commands --- */

/* Snapshots of one generation are cut together, or while nothing writes. */
void vm_backups_note_snapshot(const struct disk *disk, const struct vm_snapshot *taken)
{
    struct backup_attempt *attempt = &disk->vm->backups.attempt;

    if (vm_backups_own(disk, taken) && !attempt->is_interrupted) {
        attempt->cut_generation = attempt->cut_generation ?: disk->vm->generation;
        attempt->is_interrupted |= attempt->cut_generation != disk->vm->generation;
    }
}

void vm_backups_end_chain(struct vm *vm)
{
    bases_clear(&vm->backups);
    vm->backups.attempt.is_interrupted = vm->backups.attempt.time_s != 0;
}

/* In the lost history the attempt may have succeeded, and later backups may continue it. Without a
 * cut, its failure does not remove its files. */
void vm_backups_doubt(struct vm *vm)
{
    vm_backups_end_chain(vm);
    vm->backups.attempt.cut_generation = 0;
}

/* Every administrator can open the sealed destination, and so may have kept its login. */
void vm_backups_note_owners(struct vm *vm, const struct owner_table *before)
{
    for (unsigned i = 0; i < before->count && vm->backups.destination.size > 0; i++) {
        if (before->owners[i].role == OWNER_ADMIN &&
            !vm_is_owned_by(vm, &before->owners[i].key_id)) {
            vm->backups.chosen_by = (struct digest){{0}};
        }
    }
}

void vm_backups_give_way(struct registry *registry, struct vm *vm)
{
    if (vm->backups.attempt.time_s != 0 && !vm_backups_disks(vm).are_ready) {
        all_snapshots_drop(registry, vm);
        vm->backups.attempt.is_interrupted = true;
    }
}

/* Its base goes too, because the disk may be restored elsewhere before it returns. */
void vm_backups_lose_disk(struct registry *registry, struct disk *disk)
{
    struct vm_backups *backups = &disk->vm->backups;
    struct backup_base *base = base_find(disk->vm, disk);

    if (attempt_snapshot(disk)) {
        snapshots_drop(registry, disk);
        backups->attempt.is_interrupted = true;
    }
    if (base) {
        *base = backups->bases[--backups->base_count];
    }
}

bool vm_backups_are_consistent(const struct vm *vm)
{
    const struct vm_backups *backups = &vm->backups;
    const struct backup_attempt *attempt = &backups->attempt;

    for (unsigned i = 0; i < backups->kept_count; i++) {
        if (backups->kept[i].time_s > backups->last_s ||
            (i == 0 ? !backups->kept[i].is_full
                    : backups->kept[i].time_s <= backups->kept[i - 1].time_s)) {
            return false;
        }
    }
    if (!vm_backups_are_planned(vm)) {
        return backups->plan.interval_s == 0 && backups->kept_count == 0 &&
               backups->expired_count == 0 && backups->base_count == 0 && attempt->time_s == 0 &&
               backups->requested == 0;
    }
    return vm_disk_lasts(vm) && vm->state != VM_DELETED && backup_plan_is_valid(&backups->plan) &&
           (backups->base_count == 0 || backups->kept_count > 0) &&
           backups->answered <= backups->requested && attempt->answers <= backups->requested &&
           (attempt->time_s == 0 ||
            (attempt->time_s == backups->last_s && attempt->disk_count > 0));
}
