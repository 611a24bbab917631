/*
 * Finds the VMs after a recovery, from the copies in the nodes' inventories
 * (docs/internals/protocol.md, section 12).
 *
 * Invariants:
 * - A copy is chosen only when no other can be running: every node has sent its inventory to this
 *   leader, or a rotation has recorded the place, or the fencing delay of the longest lease is
 *   over.
 * - The other copies are kept while the chosen one is resuming.
 */
#ifndef TCCP_TCD_VM_SEARCH_H
#define TCCP_TCD_VM_SEARCH_H

#include "tcd/reconcile/base/throttle.h"
#include "tcd/reconcile/inventory/listed_copies.h"

struct vm_search *vm_search_new(struct reconcile_context *context, struct listed_copies *copies);
void vm_search_clear(struct vm_search *search);

/* Forgets the copies that the node has listed before. */
void vm_search_begin_inventory(struct vm_search *search, const struct node *node);
void vm_search_add_copy(struct vm_search *search, const struct vm *vm, const struct node *node,
                        const Tccp__VmCopy *copy);
bool vm_search_has_inventory(const struct vm_search *search, const struct node *node);
/* The copy of a sought VM that this node has listed, or NULL. The caller may add what a verified
 * label says. */
struct sighting *vm_search_sighting(const struct vm_search *search, const struct digest *vm,
                                    const struct node *node);

/* Call it before the visits of a tick. */
void vm_search_tick(struct vm_search *search);
/* Returns true while listed copies remain to be dealt with. */
bool vm_search_reconcile(struct vm_search *search, const struct vm *vm);

#endif
