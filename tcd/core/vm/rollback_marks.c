#include "tcd/core/vm/rollback_marks.h"

#include "lib/base/arithmetic.h"
#include "lib/perimeter/era.h"
#include "tcd/core/codec/level.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/state.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/vm/guests.h"
#include "tcd/core/vm/suspension.h"

/* A handover begins an era too, but leaves `lost` alone, because it loses nothing. */
uint64_t rollback_present_mark(const struct registry *registry)
{
    const struct perimeter *perimeter = registry_perimeter(registry);

    return era_floor(perimeter->lost.end_era) + perimeter->rollback_suspected_s;
}

uint64_t rollback_suspected_s(const struct registry *registry, const struct disk *disk)
{
    const struct perimeter *perimeter = registry_perimeter(registry);

    if (disk->marks.made >= rollback_present_mark(registry)) {
        return 0;
    }
    /* The operator may set the date, and 0 would mean that nothing has happened. */
    return max_u64(max_u64(perimeter->rollback_suspected_s, perimeter->lost.since_s), 1);
}

void rollback_mark_new(const struct registry *registry, struct disk *disk)
{
    if (registry_level(registry) >= LEVEL_ROLLBACK_MARKS) {
        disk->marks.made = disk->marks.accepted = rollback_present_mark(registry);
    }
}

void rollback_mark_attached(struct vm *vm, const struct disk *disk)
{
    vm->disk.marks.made = min_u64(vm->disk.marks.made, disk->marks.made);
}

/* --- consent --- */

static bool disk_needs_consent(const struct registry *registry, const struct disk *disk)
{
    return registry_is_strict(registry) && disk->marks.accepted < rollback_present_mark(registry);
}

bool rollback_needs_consent(const struct registry *registry, const struct vm *vm)
{
    bool is_needed = disk_needs_consent(registry, &vm->disk);

    for (unsigned i = 1; i < vm->disk_count; i++) {
        is_needed |= disk_needs_consent(registry, vm->disks[i]);
    }
    return is_needed && vm->state != VM_DELETED;
}

enum refusal_code rollback_check_start(struct registry *registry, const struct vm *vm)
{
    const struct command *command = registry->command;
    const bool is_owner = vm_is_owned_by(vm, &command->actor);

    if (!rollback_needs_consent(registry, vm) || (is_owner && command->vm.accepts_rollback)) {
        return REFUSAL_NONE;
    }
    return state_refuse(registry, is_owner ? REFUSAL_WRONG_STATE : REFUSAL_NOT_AUTHORIZED,
                        "a crash, a rollback or a recovery of the coordinator may have undone its "
                        "last changes and writes. In strict mode, only an owner can start it, with "
                        "`vm start --accept-rollback` (tccpctl 0.5 or later)");
}

/* Only owners can attach a disk. A stopped VM gets their consent at its start. */
enum refusal_code rollback_check_attach(struct registry *registry, const struct vm *vm,
                                        const struct disk *disk)
{
    if (vm->state == VM_STOPPED || !disk_needs_consent(registry, disk) ||
        registry->command->vm.accepts_rollback) {
        return REFUSAL_NONE;
    }
    return state_refuse(registry, REFUSAL_WRONG_STATE,
                        "a crash, a rollback or a recovery of the coordinator may have undone the "
                        "last writes to the disk. In strict mode, attach it with `vm disk attach "
                        "--accept-rollback` (tccpctl 0.5 or later)");
}

void rollback_accept_disk(const struct registry *registry, struct disk *disk)
{
    if (registry_level(registry) >= LEVEL_ROLLBACK_MARKS) {
        disk->marks.accepted = rollback_present_mark(registry);
    }
}

void rollback_accept_vm(const struct registry *registry, struct vm *vm)
{
    rollback_accept_disk(registry, &vm->disk);
    for (unsigned i = 1; i < vm->disk_count; i++) {
        rollback_accept_disk(registry, vm->disks[i]);
    }
}

/* The lost history may have carried out this very start or attachment, and have gone on from it. */
void rollback_call_off(struct registry *registry, struct vm *vm)
{
    if (!rollback_needs_consent(registry, vm)) {
        return;
    }
    second_disks_give_up_attaching(registry, vm, "the coordinator may have been rolled back");
    /* A resume keeps its memory, and has its own rules in suspension.c. */
    if (vm->state == VM_LAUNCHING && !suspension_is_saved(vm)) {
        ownership_note_action(registry, vm, ACTION_STOP);
        guest_request_stop(vm, 0, false);
        vm->stop_requested = true;
    }
}
