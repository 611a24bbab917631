#include "tcd/core/vm/rescue_run.h"

#include "tcd/core/audit.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vms.h"

bool vm_runs_rescue(const struct vm *vm)
{
    return vm->rescue.size > 0;
}

enum refusal_code rescue_run_check_start(struct registry *registry, const struct vm *vm,
                                         const struct command *command)
{
    if ((command->vm.rescue.size == 0) != digest_is_zero(&command->vm.rescue_image)) {
        return state_refuse(registry, REFUSAL_MALFORMED, "rescue boot");
    }
    if (command->vm.rescue.size == 0) {
        return REFUSAL_NONE;
    }
    if (!vm_is_owned_by(vm, &command->actor)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED,
                            "only the VM's administrator boots a rescue image");
    }
    if (!vm_disk_lasts(vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it has no persistent disk to repair");
    }
    if (suspension_is_saved(vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is suspended to disk");
    }
    /* In the VM's disk engine, the disk of the rescue image takes the place of a data disk. */
    if (vm_data_disk_count(vm) == SECOND_DISK_COUNT_MAX) {
        return state_refuse(registry, REFUSAL_LIMIT,
                            "a rescue boot has at most %d data disks: detach one first",
                            SECOND_DISK_COUNT_MAX - 1);
    }
    if (command->vm.start_generation != state_number_after(registry, vm->generation)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "the rescue boot is for another start: run the command again");
    }
    return REFUSAL_NONE;
}

void rescue_run_start(struct vm *vm, const struct command *command)
{
    rescue_run_forget(vm);
    if (command->vm.rescue.size > 0) {
        vm->rescue = state_copy(command->vm.rescue);
        vm->rescue_image = command->vm.rescue_image;
        /* The disk of a lost VM may hold saved memory, which does not fit the repaired disks. */
        suspension_discard(vm);
    }
}

enum refusal_code rescue_run_check_command(struct registry *registry, const struct vm *vm,
                                           enum command_kind kind)
{
    if (!vm_runs_rescue(vm) || vm_has_ended(vm)) {
        return REFUSAL_NONE;
    }
    /* A drain gives up on a VM at this code, whereas it would wait for another state. */
    if (kind == COMMAND_MIGRATION_AUTHORIZED) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT, PHRASE_RESCUE_STAYS);
    }
    if (kind == COMMAND_VM_SUSPEND_REQUESTED) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, PHRASE_RESCUE_STAYS);
    }
    if (kind == COMMAND_VM_REBOOT_REQUESTED && !vm_is_owned_by(vm, &registry->command->actor)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED,
                            "it runs a rescue image, which only the VM's administrator reboots");
    }
    return REFUSAL_NONE;
}

void rescue_run_audit(struct registry *registry, const struct vm *vm)
{
    if (vm_runs_rescue(vm)) {
        audit_digest(registry, "rescue-image", &vm->rescue_image);
    }
}

void rescue_run_forget(struct vm *vm)
{
    bytes_free(&vm->rescue);
    vm->rescue_image = (struct digest){{0}};
}

bool rescue_run_is_consistent(const struct vm *vm)
{
    if (!vm_runs_rescue(vm)) {
        return digest_is_zero(&vm->rescue_image);
    }
    return !digest_is_zero(&vm->rescue_image) && vm_disk_lasts(vm) && !vm->lost_with_node &&
           vm->state != VM_STOPPED && vm->state != VM_DELETED && vm->state != VM_MIGRATING;
}
