/*
 * Issues and withdraws run grants, and pauses or destroys the copies that have none.
 *
 * Invariants:
 * - A grant is signed only after GRANT_ISSUED is committed for that generation, and only for the
 *   VM's owner. Receiving it again gives a node nothing more.
 * - A grant's deadline is never longer than what fencing waits for.
 * - A node gets the state of the VM's disks before the grant, and at a launch the order too.
 */
#ifndef TCCP_TCD_GRANTS_H
#define TCCP_TCD_GRANTS_H

#include "tcd/reconcile/key/key_release.h"

struct grants *grants_new(struct reconcile_context *context, struct key_release *keys);

/* These carry out PENDING_GRANT, PENDING_LAUNCH, PENDING_RESUME, PENDING_WITHDRAW, PENDING_PAUSE
 * and PENDING_DESTROY. */
void grants_issue(struct grants *grants, const struct vm *vm, const struct node *node);
void grants_launch(struct grants *grants, const struct vm *vm, const struct node *node);
void grants_resume(struct grants *grants, const struct vm *vm, const struct node *node);
void grants_withdraw(struct grants *grants, const struct vm *vm, const struct node *node);
void grants_pause(struct grants *grants, const struct vm *vm, const struct node *node);
void grants_destroy_copy(struct grants *grants, const struct vm *vm, const struct node *node);
/* GRANT_ISSUED has just been committed. */
void grants_issued(struct grants *grants, const struct vm *vm);

/* Orders and grants may have been lost with the node's old connection, so they are sent again. The
 * schedule decides when, and calls grants_resend(). */
void grants_node_reconnected(struct grants *grants, const struct node *node);
void grants_resend(struct grants *grants, const struct vm *vm);

/* Handles VM_EVENT_PAUSED. */
void grants_paused(struct grants *grants, const struct vm *vm, const struct node *node);
/* Whether the owner has reported that for the current generation. */
bool grants_is_paused(const struct grants *grants, const struct vm *vm);

#endif
