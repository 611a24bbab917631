#include "lib/client/vm/vm_state.h"

bool vm_is_saved(const Tccp__VmStatus *vm)
{
    return wire_suspension_of(vm->suspension) == WIRE_SUSPENSION_SAVED;
}

bool vm_shutdown_has_begun(const Tccp__VmStatus *vm)
{
    return wire_shutdown_of(vm->shutdown) == WIRE_SHUTDOWN_BEGUN;
}

bool vm_is_being_saved(const Tccp__VmStatus *vm)
{
    return wire_suspension_of(vm->suspension) == WIRE_SUSPENSION_SAVING;
}

const char *vm_state_word(const Tccp__VmStatus *vm)
{
    switch (wire_suspension_of(vm->suspension)) {
    case WIRE_SUSPENSION_SAVING:
        return vm_is_in(vm, WIRE_VM_RUNNING) ? "suspending" : vm->state;
    case WIRE_SUSPENSION_SAVED:
        return "suspended";
    case WIRE_SUSPENSION_LOADING:
        return "resuming";
    case WIRE_SUSPENSION_NONE:
        break;
    }
    return vm->state;
}

bool vm_is_suspended(const Tccp__VmStatus *vm)
{
    return wire_health_response_of(vm->health_response) == HEALTH_SUSPEND && !vm_has_ended(vm) &&
           !vm->stop_pending;
}
