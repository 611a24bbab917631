/*
 * Checks a node's answer to a launch order, and makes the customer's proof from it.
 *
 * Invariants:
 * - Only the owner's signed answer to the last order of this leader is proposed as LAUNCHED.
 * - A proof exists only after that commit, and only for the VM's current generation.
 */
#ifndef TCCP_TCD_LAUNCH_PROOFS_H
#define TCCP_TCD_LAUNCH_PROOFS_H

#include "tcd/reconcile/key/key_release.h"

struct launch_proofs *launch_proofs_new(struct reconcile_context *context,
                                        struct key_release *keys);
/* Handles a Launched message. */
void launch_proofs_receive(struct launch_proofs *proofs, const struct node *node,
                           struct view message);
/* Returns STATUS_NOT_READY until the VM's node has answered this leader. */
WARN_UNUSED enum status launch_proofs_get(const struct launch_proofs *proofs, const struct vm *vm,
                                          uint32_t report_version, struct bytes *ret_proof);

#endif
