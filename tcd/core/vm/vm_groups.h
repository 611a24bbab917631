/*
 * An index of each customer's VMs by the groups that their policies name. Invariants:
 *
 * - It follows from the VMs, and is not stored.
 * - A group lists its VMs by rising id, so its order is the same on all members.
 */
#ifndef TCCP_CORE_VM_GROUPS_H
#define TCCP_CORE_VM_GROUPS_H

#include "tcd/core/registry.h"

enum vm_group_kind { GROUP_SPREAD, GROUP_PRIVATE_NETWORK, GROUP_KIND_COUNT };

struct group_member {
    const struct vm *vm;
    struct group_member *next;
};

/* Returns NULL if the group has no VMs. A name of "" is no group. */
const struct group_member *vm_group_first(const struct registry *registry, enum vm_group_kind kind,
                                          const struct digest *customer, const char *name);

/* --- internal to the core --- */

void vm_groups_init(struct registry *registry);
void vm_groups_free(struct registry *registry);
/* Call these around every change of a VM's customer or policy. */
void vm_groups_add(struct registry *registry, const struct vm *vm);
void vm_groups_remove(struct registry *registry, const struct vm *vm);

#endif
