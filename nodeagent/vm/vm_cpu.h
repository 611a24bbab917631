/*
 * The node's part in keeping a guest's CPU the same (docs/internals/protocol.md, "A guest's CPU").
 *
 * Invariants:
 * - If an order names a CPU, QEMU is started only if this node has all of it. That is checked
 *   before a disk is opened, so a refusal leaves saved memory as it is.
 * - A VM's CPU is reported as its own QEMU describes it. The agent stores nothing, and the report
 *   stays true if QEMU's file is replaced.
 * - A new guest's CPU is reported before the guest is reported to run.
 */
#ifndef TCCP_NODEAGENT_VM_CPU_H
#define TCCP_NODEAGENT_VM_CPU_H

#include "nodeagent/vm/vms_internal.h"

/* Called once the channel to the launcher is open. */
void vms_cpu_open(struct vms *vms);
/* Keeps the node's own CPU up to date for placement. Called at the start and at each renewal. */
void vms_cpu_poll(struct vms *vms);

/* Accepts each launch order, after the entry's guest has. */
void entry_cpu_ordered(struct vm_entry *entry, const struct launch_order *order);
/* The CPU flags for the launcher, which may be empty. If it returns false, it has ended the VM. */
bool entry_cpu_prepare(struct vm_entry *entry, struct bytes *ret_flags);
/* Called when QEMU's monitor has become ready. */
void entry_cpu_query(struct vm_entry *entry);
/* Reports the CPU of a running guest, if it is known and the coordinator has asked for it. */
void entry_cpu_report(struct vm_entry *entry);

#endif
