/*
 * The state's part in changing a VM's policy, networks and name (lib/protocol/vm/policy_change.h).
 * The signed change is only bytes here: the leader verifies it. Invariants:
 *
 * - Only a stopped VM changes, and its policy number only rises.
 * - Only the first owner changes the name or the tokens, and a new name is unique for that owner.
 * - A NIC keeps its addresses as long as the VM stays on its network.
 * - A VM does not start while the state knows that a recovery has forgotten its latest change.
 */
#ifndef TCCP_CORE_POLICY_CHANGES_H
#define TCCP_CORE_POLICY_CHANGES_H

#include "tcd/core/registry.h"

/* The highest number that the VM is known to have had. The next change needs a higher one. */
static inline uint64_t vm_policy_number_max(const struct vm *vm)
{
    return vm->forgotten_policy_number ?: vm->policy_number;
}

/* Its disks may still show the effects of an earlier policy that allowed migration. */
static inline bool vm_may_have_migrated(const struct vm *vm)
{
    return vm->policy.may_migrate || vm_policy_number_max(vm) > 0;
}

/* --- internal to the core --- */

enum refusal_code vm_change_policy(struct registry *registry, const struct command *command);
bool vm_policy_change_is_consistent(const struct vm *vm);

#endif
