/* Interprets the state of a listed VM. Pure. */
#ifndef TCCP_CLIENT_VM_STATE_H
#define TCCP_CLIENT_VM_STATE_H

#include "lib/client/base/wire.h"

static inline bool vm_is_in(const Tccp__VmStatus *vm, enum wire_vm_state state)
{
    return wire_vm_state_of(vm->state) == state;
}

/* Whether it is stopped, lost or deleted. */
static inline bool vm_has_ended(const Tccp__VmStatus *vm)
{
    return vm_is_in(vm, WIRE_VM_STOPPED) || vm_is_in(vm, WIRE_VM_LOST) ||
           vm_is_in(vm, WIRE_VM_DELETED);
}

/* Whether it is suspended to disk. The coordinator lists such a VM as stopped. */
bool vm_is_saved(const Tccp__VmStatus *vm);
bool vm_is_being_saved(const Tccp__VmStatus *vm);
/* It is stopping or stopped for the maintenance of its host, and starts again by itself. */
bool vm_shutdown_has_begun(const Tccp__VmStatus *vm);
/* Its state as people see it, which may also be "suspending" or "suspended". */
const char *vm_state_word(const Tccp__VmStatus *vm);

/* By its health policy. Only an owner ends that. */
bool vm_is_suspended(const Tccp__VmStatus *vm);

#endif
