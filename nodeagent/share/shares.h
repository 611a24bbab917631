/*
 * Obtains the key shares of this node's VMs from their customers (docs/internals/share-protocol.md).
 *
 * Invariants:
 * - A share is kept only in locked memory, and only by the hold that has accepted it. A hold that
 *   has one is offered no other, and a hold that rejects one goes on waiting.
 * - The TPM quotes and activates only for VMs that are waiting, once for each challenge, and only
 *   when no lease renewal needs it. Customers take turns.
 * - A release counts only for a nonce and VMs that were quoted recently, under this registration.
 */
#ifndef TCCP_NODEAGENT_SHARES_H
#define TCCP_NODEAGENT_SHARES_H

#include "nodeagent/common/uplink.h"

struct shares;

/* All three outlive the result. Without a host, challenges are ignored. */
struct shares *shares_new(struct uv_loop_s *loop, const struct uplink *uplink, struct host *host);
/* All holds have to be freed first. NULL is fine. */
void shares_free(struct shares *shares);

/* Handles a SHARE_CHALLENGE. */
void shares_on_challenge(struct shares *shares, struct view payload);
/* Handles a SHARE_RELEASE. */
void shares_on_release(struct shares *shares, struct view payload);
/* The connection or the registration is new, or lost. Forgets all challenges, and asks again. */
void shares_reset(struct shares *shares);

/* One instance's or one job's wait for a share, and afterwards its copy of the share. */
struct share_hold;

/*
 * Anybody can make a release, so this has to try the share, as launch_order_join() does. It returns
 * whether the share is the VM's. It runs from the loop, and may free any hold, including its own.
 */
typedef bool (*share_on_offer)(void *argument, struct view share);

/* Asks for a new release at once, and waits without a limit. `setup` is that of the VM's request,
 * and is only read during the call. */
struct share_hold *share_hold_new(struct shares *shares, const struct digest *vm,
                                  const struct guest_setup *setup, share_on_offer on_offer,
                                  void *argument);
/* Ends the wait, or wipes the share. NULL is fine. */
void share_hold_free(struct share_hold *hold);
/* Returns the share that any hold has accepted for this VM, or an empty view. The view is valid
 * until that hold is freed. */
struct view shares_find(const struct shares *shares, const struct digest *vm);

#endif
