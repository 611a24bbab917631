#include "tcd/core/vm/labels.h"

#include "tcd/core/audit.h"
#include "tcd/core/vm/vms.h"

enum refusal_code labels_change(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    if (!vm_is_owned_by(vm, &command->actor)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED, "only its owners label a VM");
    }
    if (!vm_has_setup(vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "a VM of format 1 cannot have labels");
    }
    if (command->vm.labels_number != vm->labels_number + 1) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its labels were changed meanwhile: repeat the command");
    }
    bytes_free(&vm->labels);
    vm->labels = state_copy(command->vm.labels);
    vm->labels_number = command->vm.labels_number;
    vm_note_aside(registry, vm);
    audit_number(registry, "labels-number", vm->labels_number);
    return REFUSAL_NONE;
}

void labels_forget(struct vm *vm)
{
    bytes_free(&vm->labels);
    vm->labels_number = 0;
}

bool labels_are_consistent(const struct vm *vm)
{
    return vm->labels_number == 0
               ? vm->labels.size == 0
               : vm->labels.size > 0 && vm_has_setup(vm) && vm->state != VM_DELETED;
}
