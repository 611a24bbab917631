/*
 * Decides when a VM can no longer be running on a lost node, and brings it back elsewhere.
 *
 * Invariants:
 * - VM_FENCED is proposed only after this leader has itself seen the owner's registration without a
 *   lease for longer than fencing_delay_ms(). A new leader or registration starts the wait again.
 * - Restarts are proposed one at a time, because each placement depends on the previous one. One
 *   that stays undecided holds up the others for a few seconds only.
 * - A restart is proposed only if the VM's ticket can still be opened.
 */
#ifndef TCCP_TCD_FENCING_H
#define TCCP_TCD_FENCING_H

#include "tcd/reconcile/key/key_release.h"

struct fencing *fencing_new(struct reconcile_context *context, struct key_release *keys);
void fencing_clear(struct fencing *fencing);

/* After this long without a renewal, no grant lets the VM run. It covers the lease, the policy's
 * delay, clock drift and the time to kill the guest. */
uint64_t fencing_delay_ms(const struct vm *vm, uint64_t lease_s);

/* These carry out PENDING_FENCE, PENDING_REVERT and PENDING_RESTART. */
void fencing_fence(struct fencing *fencing, const struct vm *vm, const struct node *node);
void fencing_revert(struct fencing *fencing, const struct vm *vm, const struct node *peer);
void fencing_restart(struct fencing *fencing, const struct vm *vm, const struct node *node);

/* A restart was committed or has failed, so another one may begin. */
void fencing_restart_decided(struct fencing *fencing);
/* Delays the VM's next restart, so that a VM that breaks its nodes does not break them all. */
void fencing_back_off(struct fencing *fencing, const struct vm *vm);
/* Visits waiting VMs until one of them begins its restart. */
void fencing_restart_next(struct fencing *fencing);
/* Whether the VM is lost, and its automatic restart waits neither for a node nor for a delay. This
 * may look at all nodes. */
bool fencing_is_restarting(const struct fencing *fencing, const struct vm *vm);

#endif
