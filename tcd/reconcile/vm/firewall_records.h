/*
 * Nodes keep a signed record of each changed firewall, so that a recovery does not undo the change.
 * A persistent VM has it in its boot disk's label. For any other, the agent holds it in memory.
 *
 * Invariant: without a valid signature, only the node that has the VM is heard, and what it says
 * can only close ports (tcd/core/cluster/lost_history.h).
 */
#ifndef TCCP_TCD_FIREWALL_RECORDS_H
#define TCCP_TCD_FIREWALL_RECORDS_H

#include "tcd/reconcile/base/context.h"

/* Returns the record for an ALLOW command, which is empty if the VM needs none there. */
struct bytes firewall_record_make(const struct reconcile_context *context, const struct vm *vm);

struct firewall_records {
    struct reconcile_context *context;
    struct table orphans; /* The verified firewalls of VMs that the state has forgotten. */
};
void firewall_records_init(struct firewall_records *records, struct reconcile_context *context);
void firewall_records_clear(struct firewall_records *records);

void firewall_records_receive(struct firewall_records *records, const struct node *node,
                              const Tccp__VmInventory *inventory);
/* A forgotten VM that is launched again would have its first firewall. Returns true if this has
 * proposed its last one. */
bool firewall_records_adopt(struct firewall_records *records, const struct vm *vm);
/* Handles a status from the VM's node, which may enforce a later firewall than the state has. */
void firewall_records_compare(struct firewall_records *records, const struct vm *vm,
                              const struct node *node, const Tccp__GuestStatus *status);

#endif
