/*
 * Handles what nodes claim about runs of a VM that the state does not know, because it was rolled
 * back. The rules are in tcd/core/vm/forgotten_runs.h.
 *
 * Invariants:
 * - Only a grant with the coordinator's own signature makes it suspect a rollback.
 * - A running instance is either adopted or shut down. It waits only for the node on which the
 *   state has the VM, which reports its end or is fenced.
 * - An adoption undoes no stop, restore or run that this leader has committed. It can undo an
 *   earlier leader's, so it follows a suspicion of this leader, which warns the owners again.
 * - Nodes repeat their claims on each connection, so a new leader gets them again.
 */
#ifndef TCCP_TCD_ROLLBACK_CLAIMS_H
#define TCCP_TCD_ROLLBACK_CLAIMS_H

#include "tcd/reconcile/inventory/listed_copies.h"

struct rollback_claims *rollback_claims_new(struct reconcile_context *context,
                                            struct listed_copies *copies);
/* Called when the leadership changes. */
void rollback_claims_clear(struct rollback_claims *claims);
/* Called for each command that takes effect under this leader. */
void rollback_claims_applied(struct rollback_claims *claims, const struct command *command);
/* Handles an instance in a node's inventory. Returns false if the state can account for it. */
bool rollback_claims_add_instance(struct rollback_claims *claims, const struct vm *vm,
                                  const struct node *node, const Tccp__VmCopy *copy);
/* Handles a report that the node's instance has ended at this generation. */
void rollback_claims_add_end(struct rollback_claims *claims, const struct vm *vm,
                             const struct node *node, uint64_t generation);
/* Returns true while a claim needs another visit. */
bool rollback_claims_reconcile(struct rollback_claims *claims, const struct vm *vm);

#endif
