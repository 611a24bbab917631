/*
 * What a node knows of a running VM's owners. Pure.
 *
 * Invariant: a list replaces the one in force only if it verifies from the launch request, and
 * follows from that one. So neither a coordinator nor a removed administrator can bring a key back
 * for as long as this agent has the VM.
 */
#ifndef TCCP_NODEAGENT_VM_OWNERS_H
#define TCCP_NODEAGENT_VM_OWNERS_H

#include "lib/protocol/vm/owner_list.h"

struct vm_owners {
    struct digest perimeter_id;
    struct owner_table initial, table; /* `table` is in force, and points into `list`. */
    struct bytes list;
    bool is_ahead; /* The coordinator has last shown an older list, and so needs this one. */
};

void vm_owners_init(struct vm_owners *owners, const struct digest *perimeter_id,
                    const struct digest *vm, const struct guest_setup *setup);
void vm_owners_free(struct vm_owners *owners);
/* Empty bytes stand for the owners of the launch. A refused list leaves the one in force. */
WARN_UNUSED enum status vm_owners_take(struct vm_owners *owners, struct view bytes,
                                       struct refusal *refusal);

#endif
