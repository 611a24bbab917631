#include "tcd/core/disk/disks.h"

#include "lib/base/arithmetic.h"
#include "lib/perimeter/era.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/backup_checks.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/live_detach.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/snapshot_restores.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/tenant/quotas.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vms.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static struct disk_order order_of(const struct disk *disk, bool lists_thin)
{
    const struct vm_snapshots *snapshots = &disk->snapshots;
    const struct vm_snapshot *holder = snapshot_holding_tpm(disk);
    struct disk_order order = {.state = disk->state, .size = disk->size};

    memcpy(order.storage, disk->storage, sizeof order.storage);
    for (unsigned i = 0; i < snapshots->count; i++) {
        if (snapshots->items[i].status == SNAPSHOT_READY &&
            (lists_thin || !snapshots->items[i].is_thin)) {
            order.snapshots[order.snapshot_count++] = snapshots->items[i].number;
        }
    }
    order.restore = snapshots->restore;
    order.may_be_missing = snapshot_wanted(disk) && snapshot_wanted(disk)->expires_s != 0;
    /* If that snapshot is gone, the start fails instead of using the backup's vTPM. */
    if (snapshots->restore == 0 && disk->state.sequence == snapshots->tpm_sequence) {
        order.tpm_snapshot = snapshots->tpm_snapshot;
        order.tpm_state = holder ? holder->state : (struct disk_state){0};
    }
    if (!disk->is_data && suspension_is_supported(disk->vm)) {
        order.saved_generation = suspension_generation(disk->vm);
        order.must_resume = suspension_is_saved(disk->vm);
        order.memory_size = max_u64(disk->vm->memory_size, disk->vm->suspension.largest_size);
    }
    return order;
}

struct disk_order disk_order_of(const struct disk *disk)
{
    return order_of(disk, false);
}

struct disk_order disk_order_for_collection(const struct disk *disk)
{
    return order_of(disk, true);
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

bool disk_may_open_as(const struct disk *disk, const struct disk_state *opened)
{
    const struct disk_state *remembered = &disk->state;

    return disk_state_is_possible(opened) &&
           (same_writes(opened, remembered) || (!remembered->closed && remembered->writer != 0 &&
                                                opened->sequence > remembered->sequence));
}

/* A writer that a recovery has forgotten may have begun at any sequence, because its owner may have
 * accepted an older disk. One that a rollback has forgotten is known only from its node, and so has
 * to continue from the recorded write. */
static bool is_later(const struct registry *registry, const struct disk *disk,
                     const struct disk_state *said, const struct disk_state *remembered)
{
    if (said->writer <= remembered->writer) {
        return said->writer == remembered->writer && said->sequence > remembered->sequence;
    }
    if (era_of(said->writer) < registry->perimeter.era) {
        return true;
    }
    return registry_level(registry) >= LEVEL_FORGOTTEN_RUNS &&
           said->writer < disk_generation(disk) &&
           (said->sequence > remembered->sequence || same_writes(said, remembered));
}

static bool is_being_written(const struct disk *disk)
{
    return vm_disk_lasts(disk->vm) && !disk->is_opening && !disk->state.closed;
}

bool disk_state_ends(const struct registry *registry, const struct disk *disk,
                     const struct disk_state *said, const struct disk_state *earlier)
{
    return said->closed && disk_state_is_possible(said) &&
           (is_later(registry, disk, said, earlier) ||
            (said->writer == earlier->writer && same_writes(said, earlier)));
}

/* Could the writer have closed the disk so? */
static bool is_last_state(const struct registry *registry, const struct disk *disk,
                          const struct disk_state *said)
{
    return said && is_being_written(disk) && disk_state_ends(registry, disk, said, &disk->state);
}

/* What a node has said of this disk, among those of its VM; NULL: nothing. */
static const struct disk_state *said_of(const struct disk *disk, const struct disk_state *first,
                                        const struct second_disk_states *seconds)
{
    return disk->is_data ? second_disk_state_of(seconds, &disk->id) : first;
}

/* --- a run, from its start to its end --- */

void disk_launch(struct vm *vm, const struct node *node, bool is_local)
{
    disk_init_boot(vm);
    if (!vm_disk_lasts(vm)) {
        return;
    }
    if (!is_local && placement_shares_disk(node, &vm->policy)) {
        memcpy(vm->disk.storage, node->host.storage, sizeof vm->disk.storage);
    } else {
        vm->disk.node = node->id;
    }
    vm->disk.is_opening = true;
}

void disk_restart(const struct registry *registry, struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        vm->disks[i]->is_opening = true;
        restore_begin(registry, vm->disks[i]);
        live_detach_abandon(vm->disks[i]);
        disk_decide(registry, vm->disks[i]);
    }
}

bool disks_may_open_as(const struct vm *vm, const struct command *command)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct disk_state *opened =
            said_of(vm->disks[i], &command->vm.disk, &command->vm.seconds);

        if (!opened || !disk_may_open_as(vm->disks[i], opened)) {
            return false;
        }
    }
    return command->vm.seconds.count == vm_data_disk_count(vm);
}

static void take_opening(const struct registry *registry, struct disk *disk,
                         const struct disk_state *opened)
{
    disk->state = (struct disk_state){
        .writer = disk_generation(disk), .sequence = opened->sequence, .chain = opened->chain};
    disk->is_opening = false;
    /* A snapshot brings its own vTPM. */
    if (disk->snapshots.restore != 0) {
        disk->snapshots.tpm_snapshot = disk->snapshots.tpm_sequence = 0;
    }
    restore_end(disk);
    backup_checks_note_opening(registry, disk);
}

static enum refusal_code check_opening(struct registry *registry, const struct disk *disk,
                                       const struct command *command)
{
    const struct disk_state *opened = &command->vm.disk;

    if (!disk || !(disk->is_data ? second_disk_awaits(disk, command->vm.disk_generation)
                                 : disk->is_opening)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "no opening is waited for");
    }
    if (!disk_may_open_as(disk, opened)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "write %" PRIu64 " does not continue the remembered write %" PRIu64,
                            opened->sequence, disk->state.sequence);
    }
    if (!disk->is_data && !disks_may_open_as(disk->vm, command)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its second disks were not opened as they are remembered");
    }
    return REFUSAL_NONE;
}

/* All disks of a start at once: the spare of a move is given up for all of them, or for none. */
enum refusal_code disk_opened(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct disk *disk = disk_of_command(registry, command);

    TRY_VERDICT(vm_check_owner(registry, vm, command));
    TRY_VERDICT(check_opening(registry, disk, command));
    if (disk->is_data) {
        take_opening(registry, disk, &command->vm.disk);
        disk_note_aside(registry, disk);
        disk_audit_state(registry, &disk->state);
        return REFUSAL_NONE;
    }
    for (unsigned i = 0; i < vm->disk_count; i++) {
        take_opening(registry, vm->disks[i],
                     said_of(vm->disks[i], &command->vm.disk, &command->vm.seconds));
    }
    disk_move_settle(vm);
    vm_note_aside(registry, vm);
    disks_audit(registry, vm);
    return REFUSAL_NONE;
}

/* From now on the owner may write what the other copy's memory knows nothing of. */
void disk_grant(struct vm *vm)
{
    if (vm_disk_lasts(vm)) {
        vm->peer_complete = false;
    }
}

bool disk_readopt(const struct registry *registry, struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (vm->disks[i]->state.closed && !vm->disks[i]->is_opening) {
            disk_restart(registry, vm);
        }
    }
    return vm->disk.is_opening;
}

enum refusal_code disk_check_note(const struct registry *registry, const struct disk_note *note)
{
    const struct disk *disk = registry_disk(registry, &note->disk);
    const struct vm *vm = disk ? disk->vm : NULL;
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
    if (!is_being_written(disk) || vm_has_ended(vm)) {
        return REFUSAL_WRONG_STATE;
    }
    if (!disk_state_is_possible(&note->state)) {
        return REFUSAL_MALFORMED;
    }
    return is_later(registry, disk, &note->state, &disk->state) ? REFUSAL_NONE
                                                                : REFUSAL_STALE_VERSION;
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
            struct disk *disk = disk_find(registry, &note->disk);
            struct vm *vm = disk->vm;

            /* Only the end of a run and the report of a migration close a disk. */
            disk->state = note->state;
            disk->state.closed = false;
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
    const struct disk_state *found = &command->vm.found;
    struct disk *refused = disk_of_command(registry, command);
    bool has_closed = false;

    for (unsigned i = 0; i < vm->disk_count; i++) {
        struct disk *disk = vm->disks[i];
        const struct disk_state *last = said_of(disk, &command->vm.disk, &command->vm.seconds);

        if (is_last_state(registry, disk, last)) {
            vm->peer_complete &= same_writes(last, &disk->state);
            disk->state = *last;
            disk_move_settle(vm);
            has_closed = true;
        }
    }
    /* An owner is not asked to believe a node that nobody else does. A writer to come would keep
     * the next ones from the files. */
    if (vm_disk_lasts(vm) && command->vm.cause == STOP_FAILED && node->standing == NODE_GOOD &&
        refused && found->closed && disk_state_is_possible(found) &&
        found->writer <= disk_generation(refused)) {
        refused->found = *found;
    }
    return has_closed;
}

void disk_locate(struct registry *registry, struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        struct disk *disk = vm->disks[i];

        if (disk_is_local(disk)) {
            disk_uncount(registry, disk);
            disk->node = vm->owner.node;
            disk_count(registry, disk);
        }
        disk->is_opening = false;
        disk->state.closed = false;
        disk->snapshots.begun_restore = 0;
    }
}

void disk_follow_state(struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (vm->state != VM_STOPPED && vm->state != VM_LOST) {
            vm->disks[i]->found = (struct disk_state){0};
        }
        if (vm->state == VM_STOPPED || vm->state == VM_DELETED) {
            vm->disks[i]->is_opening = false;
            live_detach_abandon(vm->disks[i]);
        }
    }
    if (vm->state == VM_RUNNING || vm->state == VM_DELETED) {
        disk_move_settle(vm);
    }
}

/* --- migrations --- */

enum refusal_code disk_release(struct registry *registry, struct vm *vm,
                               const struct command *command)
{
    const struct disk_state *first = &command->migration.disk;
    const struct second_disk_states *seconds = &command->migration.seconds;

    for (unsigned i = 0; i < vm->disk_count; i++) {
        struct disk *disk = vm->disks[i];

        if (!is_last_state(registry, disk, said_of(disk, first, seconds))) {
            return state_refuse(registry, REFUSAL_WRONG_STATE,
                                "the source has not closed the disk at write %" PRIu64 " or later",
                                disk->state.sequence);
        }
    }
    if (seconds->count != vm_data_disk_count(vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the source has other second disks");
    }
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct disk_state *released = said_of(vm->disks[i], first, seconds);

        ASSERT(released);
        vm->disks[i]->state = *released;
    }
    return REFUSAL_NONE;
}

void disk_hand_over(struct registry *registry, struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        struct disk *disk = vm->disks[i];

        disk_decide(registry, disk);
        disk->state.writer = disk_generation(disk);
        disk->state.closed = false;
        disk->is_opening = false;
    }
    disks_audit(registry, vm);
}

/* Without the source's report nobody knows which writes the destination's memory has seen. */
void disk_migration_aborted(struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        vm->disks[i]->state.closed = false;
        vm->peer_complete &= vm->reported[SIDE_SOURCE];
    }
}

/* --- what owners ask for --- */

enum refusal_code disks_check_owner(struct registry *registry, const struct vm *vm,
                                    const struct command *command)
{
    if (!vm_is_owned_by(vm, &command->actor)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED, "only its owners decide on its disk");
    }
    return vm_disk_lasts(vm)
               ? REFUSAL_NONE
               : state_refuse(registry, REFUSAL_WRONG_STATE, "its disk does not last");
}

enum refusal_code disk_check_owner(struct registry *registry, const struct disk *disk,
                                   const struct command *command)
{
    return disk_is_owned_by(disk, &command->actor)
               ? REFUSAL_NONE
               : state_refuse(registry, REFUSAL_NOT_AUTHORIZED, "only its owners decide on a disk");
}

enum refusal_code disk_check_owners_word(struct registry *registry, const struct command *command)
{
    const struct vm *vm = vm_of_command(registry, command);
    const struct disk *disk = disk_of_command(registry, command);

    TRY_VERDICT(disks_check_owner(registry, vm, command));
    if (!disk) {
        return state_refuse(registry, REFUSAL_NOT_FOUND, "no such disk is attached to it");
    }
    return disk_check_owner(registry, disk, command);
}

enum refusal_code disk_accept(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct disk *disk = disk_of_command(registry, command);
    const struct disk_state *found, *named = &command->vm.found;
    uint64_t former_sequence;

    TRY_VERDICT(disk_check_owners_word(registry, command));
    found = &disk->found;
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
    former_sequence = disk->state.sequence;
    disk->state = TAKE(disk->found);
    disk->snapshots.unconfirmed_below = disk->snapshots.begun_restore = 0;
    vm_backups_end_chain(vm);
    snapshot_begin_anew(registry, disk);
    vm->peer_complete = false;
    vm_explain(vm, "its disk was accepted as it was found");
    disk_note_aside(registry, disk);
    disk_audit_state(registry, &disk->state);
    audit_number(registry, "former-sequence", former_sequence);
    return REFUSAL_NONE;
}

enum refusal_code disks_check_at_rest(struct registry *registry, const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct disk *disk = vm->disks[i];

        if (snapshot_wanted(disk) && !vm_backups_own(disk, snapshot_wanted(disk))) {
            return snapshot_refuse_meanwhile(registry, disk);
        }
        if (disk_is_being_attached(disk)) {
            return second_disk_refuse_meanwhile(registry, disk);
        }
    }
    return live_detach_check_none(registry, vm);
}

enum refusal_code disk_check_space(struct registry *registry, const struct vm *vm, uint64_t more)
{
    struct refusal refusal;

    if (quota_check_growth(registry, vm, more, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    return disk_check_node_space(registry, vm, more);
}

enum refusal_code disk_check_node_space(struct registry *registry, const struct vm *vm,
                                        uint64_t more)
{
    if (vm_disk_is_local(vm)) {
        const uint64_t left = placement_disk_space_left(node_find(registry, vm->disk.node));

        if (more > left) {
            return state_refuse(registry, REFUSAL_NO_PLACEMENT,
                                "its node has space for %" PRIu64 " MiB more", left >> 20);
        }
    }
    return REFUSAL_NONE;
}

enum refusal_code disk_check_size(struct registry *registry, uint64_t size)
{
    if (!disk_size_is_good(size)) {
        return state_refuse(registry, REFUSAL_MALFORMED,
                            "a disk has whole sectors of %d bytes, and %" PRIu64 " TiB at most",
                            DISK_SECTOR_SIZE, DISK_SIZE_MAX >> 40);
    }
    return REFUSAL_NONE;
}

static enum refusal_code check_resize(struct registry *registry, const struct disk *disk,
                                      uint64_t size)
{
    const uint64_t former = disk->size;

    TRY_VERDICT(disk_check_size(registry, size));
    if (size < former) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its disk has %" PRIu64 " bytes, and never becomes smaller", former);
    }
    /* It counts for the size that the disk had when it was asked for. */
    if (snapshot_wanted(disk)) {
        return snapshot_refuse_meanwhile(registry, disk);
    }
    return disk_check_space(registry, disk->vm, size - former);
}

enum refusal_code disk_resize(struct registry *registry, const struct command *command)
{
    struct disk *disk = disk_of_command(registry, command);

    TRY_VERDICT(disk_check_owners_word(registry, command));
    TRY_VERDICT(check_resize(registry, disk, command->vm.disk_size));
    disk_set_size(registry, disk, command->vm.disk_size);
    disk_note_aside(registry, disk);
    audit_number(registry, "disk-size", disk->size);
    return REFUSAL_NONE;
}
