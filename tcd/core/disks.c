#include "tcd/core/disks.h"

#include "lib/perimeter/era.h"
#include "tcd/core/audit.h"
#include "tcd/core/digest.h"
#include "tcd/core/disk_moves.h"
#include "tcd/core/disk_snapshots.h"
#include "tcd/core/fields.h"
#include "tcd/core/nodes.h"
#include "tcd/core/quotas.h"
#include "tcd/core/recovery.h"
#include "tcd/core/vms.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

bool vm_disk_lasts(const struct vm *vm)
{
    return vm->guest.traits.disk_lasts;
}

bool vm_disk_is_local(const struct vm *vm)
{
    return vm_disk_lasts(vm) && vm->disk.storage[0] == '\0';
}

struct disk_order disk_order_of(const struct vm *vm)
{
    struct disk_order order = {.state = vm->disk.state, .size = vm->guest.traits.disk_size};

    memcpy(order.storage, vm->disk.storage, sizeof order.storage);
    for (unsigned i = 0; i < vm->snapshots.count; i++) {
        if (vm->snapshots.items[i].status == SNAPSHOT_READY) {
            order.snapshots[order.snapshot_count++] = vm->snapshots.items[i].number;
        }
    }
    order.restore = vm->snapshots.restore;
    return order;
}

/* --- states --- */

bool disk_state_is_possible(const struct disk_state *state)
{
    return (state->sequence == 0) == digest_is_zero(&state->chain) &&
           (state->sequence == 0 || state->writer != 0);
}

static bool same_writes(const struct disk_state *one, const struct disk_state *other)
{
    return one->sequence == other->sequence && digest_equal(&one->chain, &other->chain);
}

bool disk_may_open_as(const struct vm *vm, const struct disk_state *opened)
{
    const struct disk_state *remembered = &vm->disk.state;

    return disk_state_is_possible(opened) &&
           (same_writes(opened, remembered) || (!remembered->closed && remembered->writer != 0 &&
                                                opened->sequence > remembered->sequence));
}

/* The state knows every writer of its own era. One that a recovery made it forget may have begun at
 * any sequence: its owner may have accepted an older disk. */
static bool is_later(const struct registry *registry, const struct disk_state *said,
                     const struct disk_state *remembered)
{
    return said->writer == remembered->writer ? said->sequence > remembered->sequence
                                              : said->writer > remembered->writer &&
                                                    era_of(said->writer) < registry->perimeter.era;
}

static bool is_being_written(const struct vm *vm)
{
    return vm_disk_lasts(vm) && !vm->disk.is_opening && !vm->disk.state.closed;
}

bool disk_state_ends(const struct registry *registry, const struct disk_state *said,
                     const struct disk_state *earlier)
{
    return said->closed && disk_state_is_possible(said) &&
           (is_later(registry, said, earlier) ||
            (said->writer == earlier->writer && same_writes(said, earlier)));
}

/* Could the writer have closed the disk so? */
static bool is_last_state(const struct registry *registry, const struct vm *vm,
                          const struct disk_state *said)
{
    return is_being_written(vm) && disk_state_ends(registry, said, &vm->disk.state);
}

void disk_audit_state(struct registry *registry, const struct disk_state *state)
{
    audit_number(registry, "disk-writer", state->writer);
    audit_number(registry, "disk-sequence", state->sequence);
    audit_digest(registry, "disk-chain", &state->chain);
}

void disk_audit(struct registry *registry, const struct vm *vm)
{
    disk_audit_state(registry, &vm->disk.state);
}

static enum refusal_code refuse_ephemeral(struct registry *registry)
{
    return state_refuse(registry, REFUSAL_WRONG_STATE, "its disk does not last");
}

/* --- a run, from its start to its end --- */

void disk_launch(struct vm *vm, const struct node *node)
{
    if (!vm_disk_lasts(vm)) {
        return;
    }
    if (placement_shares_disk(node, &vm->policy)) {
        memcpy(vm->disk.storage, node->host.storage, sizeof vm->disk.storage);
    } else {
        vm->disk.node = node->id;
    }
    vm->disk.is_opening = true;
}

void disk_restart(struct vm *vm)
{
    vm->disk.is_opening = vm_disk_lasts(vm);
}

enum refusal_code disk_opened(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct disk_state *opened = &command->vm.disk;
    enum refusal_code verdict = vm_check_owner(registry, vm, command);

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    if (!vm->disk.is_opening) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "no opening is waited for");
    }
    if (!disk_may_open_as(vm, opened)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "write %" PRIu64 " does not continue the remembered write %" PRIu64,
                            opened->sequence, vm->disk.state.sequence);
    }
    vm->disk.state = (struct disk_state){
        .writer = vm->generation, .sequence = opened->sequence, .chain = opened->chain};
    vm->disk.is_opening = false;
    restore_end(vm);
    disk_move_settle(vm);
    vm_note_aside(registry, vm);
    disk_audit(registry, vm);
    return REFUSAL_NONE;
}

/* From now on the owner may write what the other copy's memory knows nothing of. */
void disk_grant(struct vm *vm)
{
    if (vm_disk_lasts(vm)) {
        vm->peer_complete = false;
    }
}

bool disk_readopt(struct vm *vm)
{
    vm->disk.is_opening |= vm->disk.state.closed;
    return vm->disk.is_opening;
}

enum refusal_code disk_check_note(const struct registry *registry, const struct disk_note *note)
{
    const struct vm *vm = registry_vm(registry, &note->vm);
    const struct node *node = node_find_registration(registry, note->registration);

    if (!vm) {
        return REFUSAL_NOT_FOUND;
    }
    if (!node || vm->owner.registration != note->registration) {
        return REFUSAL_REGISTRATION;
    }
    if (!node->registration.live) {
        return REFUSAL_NO_LEASE;
    }
    if (!is_being_written(vm) || vm_has_ended(vm)) {
        return REFUSAL_WRONG_STATE;
    }
    if (!disk_state_is_possible(&note->state)) {
        return REFUSAL_MALFORMED;
    }
    return is_later(registry, &note->state, &vm->disk.state) ? REFUSAL_NONE : REFUSAL_STALE_VERSION;
}

enum refusal_code disks_noted(struct registry *registry, const struct command *command)
{
    const size_t count = command->disks_noted.count;

    free(registry->items);
    registry->items = state_alloc(count + 1, sizeof *registry->items);
    registry->item_count = count;
    for (size_t i = 0; i < count; i++) {
        const struct disk_note *note = &command->disks_noted.items[i];

        registry->items[i] = disk_check_note(registry, note);
        if (registry->items[i] == REFUSAL_NONE) {
            struct vm *vm = table_find(&registry->vms, &note->vm);

            /* Only the end of a run and the report of a migration close a disk. */
            vm->disk.state = note->state;
            vm->disk.state.closed = false;
            vm->peer_complete = false;
            disk_move_settle(vm);
            digest_touch_vm(registry, vm);
        }
    }
    return REFUSAL_NONE;
}

bool disk_stopped(const struct registry *registry, struct vm *vm, const struct node *node,
                  const struct command *command)
{
    const struct disk_state *last = &command->vm.disk, *found = &command->vm.found;
    const bool has_closed = is_last_state(registry, vm, last);

    if (has_closed) {
        vm->peer_complete &= same_writes(last, &vm->disk.state);
        vm->disk.state = *last;
        disk_move_settle(vm);
    }
    /* An owner is not asked to believe a node that nobody else does. A writer to come would keep
     * the next ones from the files. */
    if (vm_disk_lasts(vm) && command->vm.cause == STOP_FAILED && node->standing == NODE_GOOD &&
        found->closed && disk_state_is_possible(found) && found->writer <= vm->generation) {
        vm->disk.found = *found;
    }
    /* This registration has shown its inventory: the next start need not wait for another. */
    if (vm_disk_lasts(vm) && command->vm.cause == STOP_LOST) {
        vm->owner.registration = node->registration.id;
    }
    return has_closed;
}

void disk_locate(struct vm *vm)
{
    if (vm_disk_is_local(vm)) {
        vm->disk.node = vm->owner.node;
    }
    vm->disk.is_opening = false;
    vm->disk.state.closed = false;
}

void disk_follow_state(struct vm *vm)
{
    if (vm->state != VM_STOPPED && vm->state != VM_LOST) {
        vm->disk.found = (struct disk_state){0};
    }
    if (vm->state == VM_RUNNING || vm->state == VM_DELETED) {
        disk_move_settle(vm);
    }
    if (vm->state == VM_STOPPED || vm->state == VM_DELETED) {
        vm->disk.is_opening = false;
    }
}

/* --- migrations --- */

enum refusal_code disk_release(struct registry *registry, struct vm *vm,
                               const struct disk_state *released)
{
    if (!vm_disk_lasts(vm)) {
        return REFUSAL_NONE;
    }
    if (!is_last_state(registry, vm, released)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "the source has not closed the disk at write %" PRIu64 " or later",
                            vm->disk.state.sequence);
    }
    vm->disk.state = *released;
    return REFUSAL_NONE;
}

void disk_hand_over(struct registry *registry, struct vm *vm)
{
    if (vm_disk_lasts(vm)) {
        vm->disk.state.writer = vm->generation;
        vm->disk.state.closed = false;
        vm->disk.is_opening = false;
        disk_audit(registry, vm);
    }
}

/* Without the source's report nobody knows which writes the destination's memory has seen. */
void disk_migration_aborted(struct vm *vm)
{
    if (vm_disk_lasts(vm)) {
        vm->disk.state.closed = false;
        vm->peer_complete &= vm->reported[SIDE_SOURCE];
    }
}

/* --- what owners ask for --- */

enum refusal_code disk_check_owners_word(struct registry *registry, const struct vm *vm,
                                         const struct command *command)
{
    if (!vm_is_owned_by(vm, &command->actor)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED, "only its owners decide on its disk");
    }
    return vm_disk_lasts(vm) ? REFUSAL_NONE : refuse_ephemeral(registry);
}

enum refusal_code disk_accept(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct disk_state *found = &vm->disk.found, *named = &command->vm.found;
    const uint64_t former_sequence = vm->disk.state.sequence;
    enum refusal_code verdict = disk_check_owners_word(registry, vm, command);

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    if (!found->closed) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its last start found no other state of its disk");
    }
    if (named->writer != found->writer || !same_writes(named, found)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its last start found another state of its disk than that one");
    }
    if (vm->disk.spare != 0) {
        return disk_accept_spare(registry, vm);
    }
    vm->disk.state = TAKE(vm->disk.found);
    snapshot_begin_anew(registry, vm);
    vm->peer_complete = false;
    state_text(vm->detail, sizeof vm->detail, "its disk was accepted as it was found");
    vm_note_aside(registry, vm);
    disk_audit(registry, vm);
    audit_number(registry, "former-sequence", former_sequence);
    return REFUSAL_NONE;
}

enum refusal_code disk_check_space(struct registry *registry, const struct vm *vm, uint64_t more)
{
    struct refusal refusal;

    if (quota_check_growth(registry, vm, more, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    if (vm_disk_is_local(vm)) {
        const uint64_t left = placement_disk_space_left(node_find(registry, vm->disk.node));

        if (more > left) {
            return state_refuse(registry, REFUSAL_NO_PLACEMENT,
                                "its node has space for %" PRIu64 " MiB more", left >> 20);
        }
    }
    return REFUSAL_NONE;
}

static enum refusal_code check_resize(struct registry *registry, const struct vm *vm, uint64_t size)
{
    const uint64_t former = vm->guest.traits.disk_size;

    if (!disk_size_is_good(size)) {
        return state_refuse(registry, REFUSAL_MALFORMED,
                            "a disk has whole sectors of %d bytes, and %" PRIu64 " TiB at most",
                            DISK_SECTOR_SIZE, DISK_SIZE_MAX >> 40);
    }
    if (size < former) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its disk has %" PRIu64 " bytes, and never becomes smaller", former);
    }
    /* It counts for the size that the disk had when it was asked for. */
    if (snapshot_wanted(vm)) {
        return snapshot_refuse_meanwhile(registry, vm);
    }
    return disk_check_space(registry, vm, size - former);
}

enum refusal_code disk_resize(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    enum refusal_code verdict = disk_check_owners_word(registry, vm, command);

    if (verdict == REFUSAL_NONE) {
        verdict = check_resize(registry, vm, command->vm.disk_size);
    }
    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    vm_uncount(registry, vm);
    vm->guest.traits.disk_size = command->vm.disk_size;
    vm_count(registry, vm);
    vm_note_aside(registry, vm);
    audit_number(registry, "disk-size", vm->guest.traits.disk_size);
    return REFUSAL_NONE;
}

/* --- erasing --- */

void disk_delete(struct vm *vm)
{
    if (vm_disk_lasts(vm)) {
        vm->disk.node = vm->owner.node;
        vm->disk.is_to_erase = true;
    }
}

static bool may_ever_reach(const struct vm *vm, const struct node *node)
{
    return node->in_manifest && node->standing != NODE_REVOKED &&
           (vm_disk_is_local(vm) ? node->id == vm->disk.node
                                 : strcmp(node->host.storage, vm->disk.storage) == 0);
}

bool disk_is_in_reach(const struct vm *vm, const struct node *node)
{
    return may_ever_reach(vm, node) && node->standing == NODE_GOOD && node->registration.live;
}

const struct node *disk_find_node(const struct registry *registry, const struct vm *vm,
                                  uint64_t preferred,
                                  bool (*fits)(const struct vm *, const struct node *))
{
    const struct node *node = node_find(registry, preferred);
    size_t cursor = 0;

    if (node && fits(vm, node)) {
        return node;
    }
    while (!vm_disk_is_local(vm) && (node = registry_node_next(registry, &cursor))) {
        if (fits(vm, node)) {
            return node;
        }
    }
    return NULL;
}

/* The node that had the VM last, before any other. */
const struct node *disk_eraser(const struct registry *registry, const struct vm *vm)
{
    return vm->disk.is_to_erase ? disk_find_node(registry, vm, vm->disk.node, disk_is_in_reach)
                                : NULL;
}

bool disk_awaits_erasure(const struct registry *registry, const struct vm *vm)
{
    return (vm->disk.is_to_erase && disk_find_node(registry, vm, vm->disk.node, may_ever_reach)) ||
           leftovers_await_erasure(registry, vm);
}

enum refusal_code disk_erased(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct node *node = node_find_registration(registry, command->rests.registration);

    if (leftover_on(&vm->disk, node->id)) {
        return leftover_erased(registry, vm, node);
    }
    if (!vm->disk.is_to_erase) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "no files of it are to be erased there");
    }
    if (!disk_is_in_reach(vm, node)) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "node %s is not to erase them",
                            node->name.text);
    }
    vm->disk.is_to_erase = false;
    vm_note_aside(registry, vm);
    return REFUSAL_NONE;
}

/* --- records --- */

static bool place_is_consistent(const struct registry *registry, const struct vm *vm,
                                uint64_t owner)
{
    const struct vm_disk *disk = &vm->disk;

    if (!field_is_storage(disk->storage) || (disk->storage[0] && !vm->policy.may_migrate)) {
        return false;
    }
    if (vm->state == VM_DELETED) {
        return disk->node != 0 && disk->node < registry->next_node;
    }
    return !disk->is_to_erase && disk->node == (vm_disk_is_local(vm) ? owner : 0);
}

bool disk_is_consistent(const struct registry *registry, const struct vm *vm, uint64_t owner)
{
    const struct vm_disk *disk = &vm->disk;
    const bool is_in_doubt = vm->state == VM_RESUMING && recovery_doubts(registry, vm);
    const bool may_be_closed = vm_has_ended(vm) || disk->is_opening || is_in_doubt ||
                               (vm->state == VM_MIGRATING && vm->reported[SIDE_SOURCE]);

    return disk_size_is_good(vm->guest.traits.disk_size) &&
           place_is_consistent(registry, vm, owner) && disk_state_is_possible(&disk->state) &&
           disk_state_is_possible(&disk->found) && disk->state.writer <= vm->generation &&
           disk->found.writer <= vm->generation && (!disk->state.closed || may_be_closed) &&
           (!disk->is_opening || vm->state == VM_LAUNCHING || vm->state == VM_LOST ||
            is_in_doubt) &&
           (disk->found.closed ? vm->state == VM_STOPPED || vm->state == VM_LOST
                               : disk->found.writer == 0);
}
