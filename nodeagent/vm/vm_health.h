/*
 * The coordinator's questions about the health of this node's VMs
 * (docs/internals/health-protocol.md). Each order for this registration gets a signed answer, if
 * only one that says why nothing could be seen. A VM is looked at once at a time, for all orders
 * that came before the look began.
 */
#ifndef TCCP_NODEAGENT_VM_HEALTH_H
#define TCCP_NODEAGENT_VM_HEALTH_H

#include "nodeagent/vm/vms_internal.h"

/* HEALTH_ORDER. */
void vms_take_health_order(struct vms *vms, struct view payload,
                           const struct registrant_identity *identity,
                           const struct public_key *tc_sign);

/* With each order of a VM of guest version 2. key: K_VM. Whatever fails, the VM runs. */
void entry_health_ordered(struct vm_entry *entry, const struct launch_order *order,
                          struct view key);
/* An event of QEMU's monitor. True: the guest stops only for its registers to be read, which is
 * nobody else's business. */
bool entry_health_event(struct vm_entry *entry, const char *name);
/* The VM ends, or the agent; before QEMU's monitor is closed. */
void entry_health_free(struct vm_entry *entry);

#endif
