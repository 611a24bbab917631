#include "tcd/core/disk/in_place.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/audit.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/snapshot_restores.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/vm/guests.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vms.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define UNDER_WAY                                                                                  \
    "a backup is being restored into its disks: wait for that, or use `tccpctl vm backup "         \
    "cancel-restore`"

enum { KEEP_S = 7 * 86400 };

static struct disk *disk_of(const struct vm *vm, const struct restored_disk *restored)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (digest_equal(&vm->disks[i]->id, &restored->id)) {
            return vm->disks[i];
        }
    }
    return NULL;
}

/* A disk that is to become a snapshot anyway needs no other one. */
static const struct vm_snapshot *replaced_of(const struct disk *disk)
{
    return snapshot_to_restore(disk) ?: snapshot_by_name(disk, disk->vm->in_place.snapshot);
}

bool in_place_may_write(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->in_place.disk_count; i++) {
        if (!snapshot_to_restore(disk_of(vm, &vm->in_place.disks[i]))) {
            return false;
        }
    }
    return in_place_is_under_way(vm);
}

const char *in_place_failure(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->in_place.disk_count; i++) {
        const struct vm_snapshot *replaced = replaced_of(disk_of(vm, &vm->in_place.disks[i]));

        if (replaced->status == SNAPSHOT_FAILED) {
            return *replaced->detail ? replaced->detail : "the disk cannot be copied";
        }
    }
    return NULL;
}

enum refusal_code in_place_check_command(struct registry *registry, const struct vm *vm,
                                         enum command_kind kind)
{
    static const bool conflicts[COMMAND_KIND_COUNT] = {
        [COMMAND_RESTART_AUTHORIZED] = true,  [COMMAND_SNAPSHOT_REQUESTED] = true,
        [COMMAND_SNAPSHOTS_REQUESTED] = true, [COMMAND_SNAPSHOT_DELETED] = true,
        [COMMAND_SNAPSHOT_RESTORED] = true,   [COMMAND_RESTORE_CANCELLED] = true,
        [COMMAND_DISK_ACCEPTED] = true,       [COMMAND_DISK_DETACHED] = true,
        [COMMAND_DETACH_REQUESTED] = true,    [COMMAND_DISKS_MOVED_TO_POOL] = true,
        [COMMAND_VM_BACKUP_BEGUN] = true,     [COMMAND_VM_REKEYED] = true,
    };

    if (in_place_is_under_way(vm) && conflicts[kind]) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, UNDER_WAY);
    }
    return REFUSAL_NONE;
}

/* --- the beginning --- */

enum status in_place_check(const struct registry *registry, const struct vm *vm, uint64_t time_s,
                           struct refusal *ret_refusal)
{
    const struct node *node = vm_backups_node(registry, vm);

    if (in_place_is_under_way(vm)) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE, UNDER_WAY);
    }
    if (vm->rekey.phase != REKEY_NONE) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "its rekey is unfinished: finish or cancel that with `tccpctl vm rekey`");
    }
    if (suspension_is_saved(vm)) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "it is suspended to disk: discard its memory with `tccpctl vm stop` first");
    }
    for (unsigned i = 0; i < vm->backups.expired_count; i++) {
        if (vm->backups.expired[i].time_s == time_s) {
            return refuse(ret_refusal, REFUSAL_NOT_FOUND, "that backup has expired");
        }
    }
    if (!vm_backups_are_planned(vm)) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "its backups have no destination: set it with `tccpctl vm backup schedule`");
    }
    if (!node) {
        return refuse(
            ret_refusal, REFUSAL_DISK_UNREACHABLE,
            "no node that its policy allows, and that handles backups, reaches its disks");
    }
    if (!node_has(node, CAPABILITY_IN_PLACE_RESTORES)) {
        return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                      "its node runs a release that cannot restore in place: restore to a new VM "
                      "with --name");
    }
    return STATUS_OK;
}

static enum refusal_code disk_check(struct registry *registry, const struct vm *vm,
                                    const struct command *command, unsigned index)
{
    const struct restored_disk *restored = &command->in_place.disks[index];
    const struct disk *disk = disk_of(vm, restored);
    const struct disk *previous = index > 0 ? disk_of(vm, restored - 1) : NULL;

    if (!disk) {
        return state_refuse(registry, REFUSAL_NOT_FOUND, "not all those disks are attached to it");
    }
    TRY_VERDICT(disk_check_owner(registry, disk, command));
    /* The boot disk comes first, and the order of the slots rules out a repeated disk. */
    if (previous ? disk->slot <= previous->slot : disk->is_data) {
        return state_refuse(registry, REFUSAL_MALFORMED, "the disks are not in the VM's order");
    }
    if (!disk_state_is_possible(&restored->state) ||
        restored->state.writer > disk_generation(disk)) {
        return state_refuse(registry, REFUSAL_MALFORMED, "the disk cannot have had that state");
    }
    /* The first write of an empty disk is its qcow2 header, and cannot be the vTPM's state. */
    if (index == 0 && vm->guest.traits.vtpm && restored->state.sequence == 0) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "that backup is from before its first start: use --name");
    }
    return REFUSAL_NONE;
}

enum refusal_code in_place_request(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct in_place_restore *restore = &vm->in_place;
    const unsigned count = command->in_place.disk_count;
    struct disk *disks[DISK_SLOT_COUNT];
    struct refusal refusal;

    TRY_VERDICT(disks_check_owner(registry, vm, command));
    /* Snapshots with certain other names are deleted by the coordinator at any time. */
    if (!view_begins_with(view_string(command->in_place.snapshot.text), REPLACED_SNAPSHOT_PREFIX)) {
        return state_refuse(registry, REFUSAL_MALFORMED, "the name of the replaced disks");
    }
    if (in_place_check(registry, vm, command->in_place.time_s, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    for (unsigned i = 0; i < count; i++) {
        TRY_VERDICT(disk_check(registry, vm, command, i));
        disks[i] = disk_of(vm, &command->in_place.disks[i]);
    }
    TRY_VERDICT(snapshots_keep_until(registry, disks, count, &command->in_place.snapshot,
                                     registry_now(registry).steady_s + KEEP_S));
    *restore = (struct in_place_restore){.number = restore->number + 1,
                                         .time_s = command->in_place.time_s,
                                         .chain = state_copy(command->in_place.chain),
                                         .disk_count = count,
                                         .disks = state_alloc(count, sizeof *restore->disks)};
    memcpy(restore->disks, command->in_place.disks, count * sizeof *restore->disks);
    memcpy(restore->snapshot, command->in_place.snapshot.text, sizeof restore->snapshot);
    vm_backups_end_chain(vm);
    /* Memory that lies in the backup could still have the label of the VM's last grant. */
    suspension_discard(vm);
    if (!vm_has_ended(vm)) {
        ownership_note_action(registry, vm, ACTION_STOP);
        guest_request_stop(vm, 0, false);
        vm->stop_requested = true;
    } else {
        vm_decide_stopped(registry, vm);
    }
    vm_note_aside(registry, vm);
    audit_number(registry, "backup", restore->time_s);
    in_place_advance(registry, vm);
    return REFUSAL_NONE;
}

void in_place_advance(struct registry *registry, struct vm *vm)
{
    const struct in_place_restore *restore = &vm->in_place;

    for (unsigned i = 0; i < restore->disk_count; i++) {
        if (replaced_of(disk_of(vm, &restore->disks[i]))->status != SNAPSHOT_READY) {
            return;
        }
    }
    for (unsigned i = 0; i < restore->disk_count; i++) {
        struct disk *disk = disk_of(vm, &restore->disks[i]);

        restore_schedule(registry, disk, replaced_of(disk));
        restore_begin(registry, disk);
    }
}

/* --- the end --- */

void in_place_close(struct vm *vm, const char *failure)
{
    struct in_place_restore *restore = &vm->in_place;

    if (in_place_is_under_way(vm)) {
        bytes_free(&restore->chain);
        free(TAKE(restore->disks));
        restore->disk_count = 0;
        state_text(restore->failure, sizeof restore->failure, failure);
    }
}

enum refusal_code in_place_end(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct in_place_restore *restore = &vm->in_place;
    const bool is_cancelled = !digest_is_zero(&command->actor);
    const char *failure = is_cancelled ? "it was cancelled" : command->in_place.failure;

    TRY_VERDICT(is_cancelled ? disks_check_owner(registry, vm, command) : REFUSAL_NONE);
    if (!in_place_is_under_way(vm) || command->in_place.number != restore->number ||
        (!*failure && !in_place_may_write(vm))) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "no backup is being restored into its disks");
    }
    for (unsigned i = 0; i < restore->disk_count; i++) {
        struct disk *disk = disk_of(vm, &restore->disks[i]);

        if (!*failure) {
            restore_supersede(registry, disk, restore->disks[i].state);
        } else if (!snapshot_to_restore(disk)) {
            snapshot_remove(registry, disk, replaced_of(disk));
        }
    }
    if (*failure) {
        char detail[CORE_DETAIL_LENGTH_MAX + 1];

        (void)snprintf(detail, sizeof detail, "no backup was restored: %.*s",
                       (int)sizeof detail - 32, failure);
        vm_explain(vm, detail);
    }
    in_place_close(vm, failure);
    vm_note_aside(registry, vm);
    audit_number(registry, "backup", restore->time_s);
    audit_text(registry, "detail", *failure ? failure : "its disks hold the backup");
    return REFUSAL_NONE;
}

/* --- the replaced disks --- */

static uint64_t expiry_of(const struct disk *disk, const struct vm_snapshot *snapshot)
{
    const bool is_needed = in_place_is_under_way(disk->vm) ||
                           snapshot->number == snapshot_needed(disk) ||
                           snapshot == snapshot_holding_tpm(disk);

    return snapshot->expires_s == 0 || is_needed ? UINT64_MAX : snapshot->expires_s;
}

uint64_t in_place_next_expiry_s(const struct vm *vm)
{
    uint64_t next_s = UINT64_MAX;

    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct disk *disk = vm->disks[i];

        for (unsigned k = 0; k < disk->snapshots.count; k++) {
            next_s = min_u64(next_s, expiry_of(disk, &disk->snapshots.items[k]));
        }
    }
    return next_s;
}

enum refusal_code in_place_expire(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    if (in_place_next_expiry_s(vm) > registry_now(registry).steady_s) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "none of its snapshots has expired");
    }
    for (unsigned i = 0; i < vm->disk_count; i++) {
        struct disk *disk = vm->disks[i];

        for (unsigned k = disk->snapshots.count; k-- > 0;) {
            if (expiry_of(disk, &disk->snapshots.items[k]) <= registry_now(registry).steady_s) {
                disk_note_aside(registry, disk);
                audit_text(registry, "snapshot", disk->snapshots.items[k].name.text);
                snapshot_remove(registry, disk, &disk->snapshots.items[k]);
            }
        }
    }
    return REFUSAL_NONE;
}

bool in_place_is_consistent(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->in_place.disk_count; i++) {
        const struct disk *disk = disk_of(vm, &vm->in_place.disks[i]);

        if (!disk || !replaced_of(disk) || !disk_state_is_possible(&vm->in_place.disks[i].state)) {
            return false;
        }
    }
    return in_place_is_under_way(vm) == (vm->in_place.disk_count > 0);
}
