#include "tcd/core/disk_snapshots.h"

#include "lib/perimeter/era.h"
#include "tcd/core/audit.h"
#include "tcd/core/digest.h"
#include "tcd/core/disk_moves.h"
#include "tcd/core/disks.h"
#include "tcd/core/nodes.h"
#include "tcd/core/vms.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

const char *snapshot_status_name(enum snapshot_status status)
{
    static const char *const names[SNAPSHOT_STATUS_COUNT] = {
        [SNAPSHOT_WANTED] = "wanted", [SNAPSHOT_READY] = "ready", [SNAPSHOT_FAILED] = "failed"};

    ASSERT(status < SNAPSHOT_STATUS_COUNT);
    return names[status];
}

static struct vm_snapshot *find_named(const struct vm *vm, const char *name)
{
    for (unsigned i = 0; i < vm->snapshots.count; i++) {
        if (strcmp(vm->snapshots.items[i].name.text, name) == 0) {
            return &vm->snapshots.items[i];
        }
    }
    return NULL;
}

/* It has the highest number. */
static struct vm_snapshot *find_wanted(const struct vm *vm)
{
    const struct vm_snapshots *all = &vm->snapshots;

    return all->count > 0 && all->items[all->count - 1].status == SNAPSHOT_WANTED
               ? &all->items[all->count - 1]
               : NULL;
}

const struct vm_snapshot *snapshot_by_name(const struct vm *vm, const char *name)
{
    return find_named(vm, name);
}

const struct vm_snapshot *snapshot_wanted(const struct vm *vm)
{
    return find_wanted(vm);
}

const struct vm_snapshot *snapshot_to_restore(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->snapshots.count; i++) {
        if (vm->snapshots.items[i].number == vm->snapshots.restore) {
            return &vm->snapshots.items[i];
        }
    }
    return NULL;
}

uint64_t disk_footprint(const struct vm *vm)
{
    uint64_t size = vm->guest.traits.disk_size;

    for (unsigned i = 0; i < vm->snapshots.count; i++) {
        if (vm->snapshots.items[i].status != SNAPSHOT_FAILED) {
            size += vm->snapshots.items[i].size;
        }
    }
    return size;
}

/* --- numbers --- */

static uint64_t number_take(const struct registry *registry, struct vm *vm)
{
    const uint64_t floor = era_floor(registry->perimeter.era);
    struct vm_snapshots *all = &vm->snapshots;

    all->last_number = (all->last_number > floor ? all->last_number : floor) + 1;
    return all->last_number;
}

uint64_t snapshots_bound(const struct vm *vm)
{
    const struct vm_snapshot *wanted = find_wanted(vm);

    return wanted ? wanted->number : vm->snapshots.last_number + 1;
}

/* A number is left out, so that no answer to what a node was told before reaches the new bound. */
void snapshots_litter(struct vm *vm)
{
    struct vm_snapshots *all = &vm->snapshots;

    if (all->last_number != 0) {
        all->last_number++;
        all->untidy_below = all->last_number + 1;
    }
}

bool snapshots_are_untidy(const struct vm *vm)
{
    const struct vm_snapshots *all = &vm->snapshots;

    return all->tidy_below < all->untidy_below && all->tidy_below < snapshots_bound(vm);
}

static void attempt_begin(const struct registry *registry, struct vm *vm,
                          struct vm_snapshot *wanted, uint64_t taker)
{
    const bool is_first = wanted->number == 0;

    wanted->number = number_take(registry, vm);
    wanted->taker = taker;
    wanted->state = vm->disk.state;
    if (!is_first) {
        vm->snapshots.untidy_below = wanted->number;
    }
}

void snapshot_begin_anew(const struct registry *registry, struct vm *vm)
{
    struct vm_snapshot *wanted = find_wanted(vm);

    if (wanted) {
        attempt_begin(registry, vm, wanted, vm->owner.node);
    }
}

void snapshot_grant(struct vm *vm)
{
    struct vm_snapshot *wanted = find_wanted(vm);

    if (wanted) {
        wanted->state = vm->disk.state;
    }
}

/* --- who has the files in hand --- */

static bool runs_on(const struct vm *vm, const struct node *node)
{
    return vm->state == VM_RUNNING && vm->granted_generation == vm->generation &&
           node->registration.id == vm->owner.registration;
}

/* Of a VM that runs only its node has: its store may be writing them. */
static bool may_handle(const struct vm *vm, const struct node *node)
{
    return disk_is_in_reach(vm, node) && (vm_has_ended(vm) || runs_on(vm, node));
}

static const struct node *find_handler(const struct registry *registry, const struct vm *vm,
                                       uint64_t preferred)
{
    const struct node *node = node_find(registry, preferred);

    if (node && may_handle(vm, node)) {
        return node;
    }
    return vm_has_ended(vm) ? disk_find_node(registry, vm, vm->owner.node, disk_is_in_reach) : NULL;
}

/* A copy that its node has lost sight of writes for as long as it holds its cards. */
static bool may_be_written_unseen(const struct registry *registry, const struct vm *vm)
{
    return vm_has_ended(vm) && registry->time_s < vm->guest.cards_held_until_s;
}

const struct node *snapshot_taker(const struct registry *registry, const struct vm *vm)
{
    const struct vm_snapshot *wanted = find_wanted(vm);

    return wanted && !may_be_written_unseen(registry, vm)
               ? find_handler(registry, vm, wanted->taker)
               : NULL;
}

const struct node *snapshots_tidier(const struct registry *registry, const struct vm *vm)
{
    return snapshots_are_untidy(vm) ? find_handler(registry, vm, vm->owner.node) : NULL;
}

const struct node *snapshots_holder(const struct registry *registry, const struct vm *vm,
                                    uint64_t preferred)
{
    return disk_find_node(registry, vm, vm_disk_is_local(vm) ? vm->disk.node : preferred,
                          disk_is_in_reach);
}

/* --- the list --- */

static void snapshot_note(struct registry *registry, const struct vm *vm,
                          const struct vm_snapshot *snapshot)
{
    vm_note_aside(registry, vm);
    audit_text(registry, "snapshot", snapshot->name.text);
    audit_number(registry, "number", snapshot->number);
}

static void list_remove(struct vm_snapshots *all, struct vm_snapshot *snapshot)
{
    const size_t after = (size_t)(&all->items[--all->count] - snapshot);

    memmove(snapshot, snapshot + 1, after * sizeof *snapshot);
    if (all->count == 0) {
        free(TAKE(all->items));
    }
}

static struct vm_snapshot *list_append(struct vm_snapshots *all, struct vm_snapshot snapshot)
{
    all->items = realloc(all->items, (all->count + 1) * sizeof snapshot);
    ASSERT(all->items);
    all->items[all->count] = snapshot;
    return &all->items[all->count++];
}

void snapshots_forget(struct vm *vm)
{
    free(vm->snapshots.items);
    vm->snapshots = (struct vm_snapshots){0};
}

/* --- taking --- */

enum refusal_code snapshot_refuse_meanwhile(struct registry *registry, const struct vm *vm)
{
    return state_refuse(registry, REFUSAL_WRONG_STATE,
                        "its snapshot %s is being taken: wait for it, or delete it",
                        find_wanted(vm)->name.text);
}

static enum refusal_code check_request(struct registry *registry, const struct vm *vm,
                                       const struct vm_snapshot *namesake)
{
    if (namesake && namesake->status != SNAPSHOT_FAILED) {
        return state_refuse(registry, REFUSAL_ALREADY_EXISTS, "it has a snapshot named %s",
                            namesake->name.text);
    }
    if (find_wanted(vm)) {
        return snapshot_refuse_meanwhile(registry, vm);
    }
    if (vm->snapshots.restore != 0) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its disk is to become the snapshot %s at its next start",
                            snapshot_to_restore(vm)->name.text);
    }
    /* The disk may yet be the files of another node, which would lack the snapshot. */
    if (vm_disk_is_local(vm) && (vm->disk.spare != 0 || vm->peer_complete)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "it has not run since its last migration");
    }
    if (!namesake && vm->snapshots.count == DISK_SNAPSHOT_COUNT_MAX) {
        return state_refuse(registry, REFUSAL_LIMIT, "a VM has %d snapshots at most: delete one",
                            DISK_SNAPSHOT_COUNT_MAX);
    }
    if (!namesake && registry->disk_snapshot_count >= CORE_DISK_SNAPSHOT_COUNT_MAX) {
        return state_refuse(registry, REFUSAL_LIMIT, "the coordinator keeps %d snapshots in all",
                            CORE_DISK_SNAPSHOT_COUNT_MAX);
    }
    return disk_check_space(registry, vm, vm->guest.traits.disk_size);
}

enum refusal_code snapshot_request(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_snapshot *snapshot = find_named(vm, command->vm.snapshot.text);
    enum refusal_code verdict = disk_check_owners_word(registry, vm, command);

    if (verdict == REFUSAL_NONE) {
        verdict = check_request(registry, vm, snapshot);
    }
    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    vm_uncount(registry, vm);
    if (snapshot) {
        list_remove(&vm->snapshots, snapshot);
    }
    snapshot = list_append(&vm->snapshots, (struct vm_snapshot){.name = command->vm.snapshot,
                                                                .status = SNAPSHOT_WANTED,
                                                                .size = vm->guest.traits.disk_size,
                                                                .time_s = registry->time_s});
    vm_count(registry, vm);
    attempt_begin(registry, vm, snapshot, vm->owner.node);
    snapshot_note(registry, vm, snapshot);
    return REFUSAL_NONE;
}

/* The command is about the present attempt, and rests on the node that can take the snapshot. */
static enum refusal_code check_attempt(struct registry *registry, const struct vm *vm,
                                       const struct command *command)
{
    const struct vm_snapshot *wanted = find_wanted(vm);
    const struct node *node = node_find_registration(registry, command->rests.registration);

    if (!wanted || wanted->number != command->vm.snapshot_number) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "snapshot %" PRIu64 " is not wanted",
                            command->vm.snapshot_number);
    }
    if (node != snapshot_taker(registry, vm) ||
        (node->id == wanted->taker) == (command->kind == COMMAND_SNAPSHOT_ASSIGNED)) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "that is not for node %s now",
                            node->name.text);
    }
    return REFUSAL_NONE;
}

enum refusal_code snapshot_assign(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_snapshot *wanted = find_wanted(vm);
    const enum refusal_code verdict = check_attempt(registry, vm, command);

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    ASSERT(wanted);
    attempt_begin(registry, vm, wanted,
                  node_find_registration(registry, command->rests.registration)->id);
    snapshot_note(registry, vm, wanted);
    return REFUSAL_NONE;
}

bool snapshot_may_be_cut_at(const struct registry *registry, const struct vm *vm,
                            const struct disk_state *cut)
{
    const struct vm_snapshot *wanted = find_wanted(vm);

    return wanted && cut->writer >= vm->disk.state.writer &&
           disk_state_ends(registry, cut, &wanted->state);
}

enum refusal_code snapshot_taken(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_snapshot *snapshot = find_wanted(vm);
    const enum refusal_code verdict = check_attempt(registry, vm, command);

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    if (!vm_has_ended(vm) && !snapshot_may_be_cut_at(registry, vm, &command->vm.disk)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its writer has not closed the copy at write %" PRIu64 " or later",
                            snapshot->state.sequence);
    }
    snapshot->state = vm_has_ended(vm) ? vm->disk.state : command->vm.disk;
    snapshot->status = SNAPSHOT_READY;
    snapshot->taker = 0;
    snapshot->time_s = registry->time_s;
    snapshot_note(registry, vm, snapshot);
    disk_audit_state(registry, &snapshot->state);
    return REFUSAL_NONE;
}

void snapshot_give_up(struct registry *registry, struct vm *vm, const char *detail)
{
    struct vm_snapshot *snapshot = find_wanted(vm);

    if (!snapshot) {
        return;
    }
    vm_uncount(registry, vm);
    snapshot->status = SNAPSHOT_FAILED;
    vm_count(registry, vm);
    snapshot->state = (struct disk_state){0};
    snapshot->taker = 0;
    snapshot->time_s = registry->time_s;
    state_text(snapshot->detail, sizeof snapshot->detail, detail);
    snapshots_litter(vm);
}

enum refusal_code snapshot_failed(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct vm_snapshot *snapshot = find_wanted(vm);
    const enum refusal_code verdict = check_attempt(registry, vm, command);

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    snapshot_give_up(registry, vm, command->vm.detail);
    snapshot_note(registry, vm, snapshot);
    audit_text(registry, "detail", snapshot->detail);
    return REFUSAL_NONE;
}

/* --- deleting --- */

static enum refusal_code check_named(struct registry *registry, const struct vm *vm,
                                     const struct command *command)
{
    const enum refusal_code verdict = disk_check_owners_word(registry, vm, command);

    if (verdict == REFUSAL_NONE && !find_named(vm, command->vm.snapshot.text)) {
        return state_refuse(registry, REFUSAL_NOT_FOUND, "it has no snapshot named %s",
                            command->vm.snapshot.text);
    }
    return verdict;
}

enum refusal_code snapshot_delete(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_snapshot *snapshot = find_named(vm, command->vm.snapshot.text), deleted;
    const enum refusal_code verdict = check_named(registry, vm, command);

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    if (snapshot->number == vm->snapshots.restore) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its disk is to become this snapshot at its next start");
    }
    deleted = *snapshot;
    vm_uncount(registry, vm);
    list_remove(&vm->snapshots, snapshot);
    vm_count(registry, vm);
    snapshots_litter(vm);
    snapshot_note(registry, vm, &deleted);
    return REFUSAL_NONE;
}

enum refusal_code snapshots_tidied(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct node *node = node_find_registration(registry, command->rests.registration);
    const uint64_t bound = command->vm.snapshot_number;

    if (!snapshots_are_untidy(vm) || bound <= vm->snapshots.tidy_below ||
        bound > snapshots_bound(vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "nothing was to be removed below %" PRIu64, bound);
    }
    if (!may_handle(vm, node)) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "that is not for node %s now",
                            node->name.text);
    }
    vm->snapshots.tidy_below = bound;
    vm_note_aside(registry, vm);
    audit_number(registry, "number", bound);
    return REFUSAL_NONE;
}

/* --- restoring --- */

/* No memory fits the disk that is to come: no copy goes on, wherever one may turn up. */
static void remember(struct registry *registry, struct vm *vm, struct disk_state state,
                     const char *detail)
{
    const uint64_t former_sequence = vm->disk.state.sequence;

    vm->disk.state = state;
    vm->disk.found = (struct disk_state){0};
    vm->missed_generation = 0;
    state_text(vm->detail, sizeof vm->detail, detail);
    vm_decide_stopped(registry, vm);
    disk_offer_spare(vm);
    disk_audit(registry, vm);
    audit_number(registry, "former-sequence", former_sequence);
}

enum refusal_code snapshot_restore(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct vm_snapshot *snapshot = find_named(vm, command->vm.snapshot.text);
    const enum refusal_code verdict = check_named(registry, vm, command);

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    if (snapshot->status != SNAPSHOT_READY) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the snapshot %s",
                            snapshot->status == SNAPSHOT_WANTED ? "is not taken yet"
                                                                : "has failed");
    }
    /* That one is meant to keep what this would overwrite. */
    if (find_wanted(vm)) {
        return snapshot_refuse_meanwhile(registry, vm);
    }
    if (vm->snapshots.restore == 0) {
        vm->snapshots.before_restore = vm->disk.state;
    }
    vm->snapshots.restore = snapshot->number;
    remember(registry, vm, snapshot->state, "its disk becomes a snapshot's at its next start");
    audit_text(registry, "snapshot", snapshot->name.text);
    audit_number(registry, "number", snapshot->number);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

void restore_end(struct vm *vm)
{
    vm->snapshots.restore = 0;
    vm->snapshots.before_restore = (struct disk_state){0};
}

/* Else a snapshot whose files are gone would keep the VM from a disk that is whole. */
enum refusal_code restore_cancel(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct disk_state former = vm->snapshots.before_restore;
    const enum refusal_code verdict = disk_check_owners_word(registry, vm, command);

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    if (vm->snapshots.restore == 0) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "no snapshot is to be restored");
    }
    restore_end(vm);
    remember(registry, vm, former, "the restore of a snapshot was cancelled");
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

/* Either may have been carried out long ago. A disk that is not the snapshot's is then refused, and
 * its owner decides. */
void snapshots_doubt(struct registry *registry, struct vm *vm)
{
    snapshot_give_up(registry, vm, "the coordinator was recovered");
    if (vm->snapshots.restore != 0) {
        vm->disk.state.closed = vm->disk.state.writer != 0;
        restore_end(vm);
    }
}

/* --- records --- */

static bool item_is_consistent(const struct registry *registry, const struct vm *vm,
                               const struct vm_snapshot *snapshot)
{
    const bool is_wanted = snapshot->status == SNAPSHOT_WANTED;

    return snapshot == find_named(vm, snapshot->name.text) &&
           (snapshot == vm->snapshots.items || snapshot[-1].number < snapshot->number) &&
           snapshot->number <= vm->snapshots.last_number && disk_size_is_good(snapshot->size) &&
           snapshot->size <= vm->guest.traits.disk_size &&
           disk_state_is_possible(&snapshot->state) && snapshot->state.writer <= vm->generation &&
           is_wanted == (snapshot == find_wanted(vm)) && is_wanted == (snapshot->taker != 0) &&
           snapshot->taker < registry->next_node &&
           (snapshot->status == SNAPSHOT_FAILED || snapshot->detail[0] == '\0');
}

static bool restore_is_consistent(const struct vm *vm)
{
    const struct vm_snapshot *snapshot = snapshot_to_restore(vm);
    const struct disk_state *former = &vm->snapshots.before_restore;

    if (!disk_state_is_possible(former) || former->writer > vm->generation) {
        return false;
    }
    if (vm->snapshots.restore == 0) {
        return former->writer == 0 && !former->closed;
    }
    return snapshot && snapshot->status == SNAPSHOT_READY && !find_wanted(vm) &&
           (vm_has_ended(vm) || vm->disk.is_opening) && !vm->peer_complete;
}

bool snapshots_are_consistent(const struct registry *registry, const struct vm *vm)
{
    const struct vm_snapshots *all = &vm->snapshots;

    for (unsigned i = 0; i < all->count; i++) {
        if (!item_is_consistent(registry, vm, &all->items[i])) {
            return false;
        }
    }
    return vm_disk_lasts(vm) && vm->state != VM_DELETED && all->last_number != 0 &&
           era_of(all->last_number) <= registry->perimeter.era &&
           all->untidy_below <= all->last_number + 1 && all->tidy_below <= snapshots_bound(vm) &&
           registry->disk_snapshot_count + all->count <= CORE_DISK_SNAPSHOT_COUNT_MAX &&
           (!find_wanted(vm) || (vm->state != VM_MIGRATING && vm->disk.spare == 0)) &&
           restore_is_consistent(vm);
}
