/*
 * Adds to placement what only the leader knows: the free space that nodes report with their
 * renewals, and the VMs whose placement is proposed but not yet committed (ADR 216).
 *
 * Invariants:
 * - It affects only what the leader proposes. Applying a command never depends on it.
 * - Each reservation is released when its proposal ends, whatever the outcome.
 */
#ifndef TCCP_TCD_PLACER_H
#define TCCP_TCD_PLACER_H

#include "tcd/core/vm/placement.h"
#include "tcd/reconcile/base/context.h"

struct placer *placer_new(struct reconcile_context *context);
void placer_clear(struct placer *placer);

/* Returns the demand with this leader's outlook on the nodes. */
struct placement_demand placer_inform(const struct placer *placer, struct placement_demand demand);
/* Replaces the node that the core has picked for an existing VM, if the outlook shows a better one.
 * The core may have reasons to avoid the VM's last node, so that is never the replacement. */
const struct node *placer_improve(const struct placer *placer, struct placement_demand demand,
                                  const struct node *picked);

/* Counts the demand against the node until placer_release(). A VM has at most one reservation. */
void placer_reserve(struct placer *placer, const struct digest *vm, const struct node *node,
                    const struct placement_demand *demand);
void placer_release(struct placer *placer, const struct digest *vm);

#endif
