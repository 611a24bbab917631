/*
 * Handles the disk labels that nodes return after a recovery (tcd/core/disk/disk_labels.h). A label
 * is an encoded COMMAND_DISK_FOUND.
 *
 * Invariants:
 * - A label has no effect before the coordinator's own signature on it is verified.
 * - The label of a disk that needs closed hosts counts only if a closed node returns it.
 */
#ifndef TCCP_TCD_FOUND_LABELS_H
#define TCCP_TCD_FOUND_LABELS_H

#include "lib/protocol/wire/signed_message.h"
#include "tcd/reconcile/disk/disk_search.h"
#include "tcd/reconcile/inventory/vm_search.h"

/* Whether this coordinator, or that of the last lost epoch, has signed the label. */
WARN_UNUSED enum status found_label_verify(const struct reconcile_context *context,
                                           const struct signed_message *message,
                                           struct refusal *ret_refusal);

struct found_labels *found_labels_new(struct reconcile_context *context, struct vm_search *search,
                                      struct disk_search *disks);
/* Call it after the inventory's copies have been handled. */
void found_labels_receive(struct found_labels *labels, const struct node *node,
                          const Tccp__VmInventory *inventory);
/* Gives a forgotten VM that was launched again what its label says, such as its disk's size. */
void found_labels_reconcile(struct found_labels *labels, const struct vm *vm);
/* Whether the node may have snapshots that the state has yet to learn from its labels. */
bool found_labels_are_awaited(const struct found_labels *labels, const struct node *node);

#endif
