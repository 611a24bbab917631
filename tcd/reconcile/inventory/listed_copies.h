/*
 * Readopts, destroys or keeps each copy of a VM that a node lists, as pending_copy_fate() decides.
 *
 * Invariant: a VM is readopted only by a registration that has listed its copy to this leader.
 */
#ifndef TCCP_TCD_LISTED_COPIES_H
#define TCCP_TCD_LISTED_COPIES_H

#include "tcd/reconcile/inventory/unknown_vms.h"

struct listed_copies *listed_copies_new(struct reconcile_context *context,
                                        struct unknown_vms *unknown);
/* Returns false, and does nothing, for a VM that is sought after a recovery. */
bool listed_copies_handle(struct listed_copies *copies, const struct digest *id,
                          const struct node *node, uint64_t generation);
/* Carries out PENDING_READOPT as soon as the node may run the copy. Until then the copy can only be
 * stopped. */
void listed_copies_readopt(struct listed_copies *copies, const struct vm *vm,
                           const struct node *node);
/* The node has reported that its copy has ended. */
void listed_copies_ended(struct listed_copies *copies, const struct vm *vm,
                         const struct node *node);

#endif
