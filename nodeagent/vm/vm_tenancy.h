/*
 * Admits each new guest to this node, by the rules in lib/protocol/vm/tenancy.h. Invariants:
 *
 * - An entry leaves RECORD_AWAITING_KEY only if it was admitted for the order that it then has.
 * - Only the TPM's answer admits a dedicated VM. What the agent remembers spares other VMs the wait
 *   for the TPM, and only if the PCR already accounts for them.
 * - Nobody is admitted while the TPM is being asked, so that its answer is still true when it
 * comes.
 * - If the PCR is zero although guests have run, they count as a stranger's.
 */
#ifndef TCCP_NODEAGENT_VM_TENANCY_H
#define TCCP_NODEAGENT_VM_TENANCY_H

#include "nodeagent/vm/vms_internal.h"

/* Handles an order for a VM that has not begun. This may end the VM. If its admission has to wait
 * for the TPM, entry_order_continue() is called afterwards. */
void entry_tenancy_ordered(struct vm_entry *entry, const struct launch_order *order,
                           const struct launch_policy *policy);
/* Call this once the guests of earlier agents are adopted. */
void vms_tenancy_open(struct vms *vms);
void vms_tenancy_close(struct vms *vms);

#endif
