/*
 * Obtains the key shares of this node's VMs from their customers
 * (docs/internals/share-protocol.md).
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

struct node_shares;

/* All three outlive the result. The host is used only once a VM waits. */
struct node_shares *node_shares_new(struct uv_loop_s *loop, const struct uplink *uplink,
                                    struct host *host);
/* All holds have to be freed first. NULL is fine. */
void node_shares_free(struct node_shares *shares);

/* Handles a SHARE_CHALLENGE. */
void node_shares_on_challenge(struct node_shares *shares, struct view payload);
/* Handles a SHARE_RELEASE. */
void node_shares_on_release(struct node_shares *shares, struct view payload);
/* The connection or the registration is new, or lost. Forgets all challenges, and asks again. */
void node_shares_reset(struct node_shares *shares);

/* One instance's or one job's wait for a share, and afterwards its copy of the share. */
struct share_hold;

/*
 * Anybody can make a release, so this has to try the share, as launch_order_join() does. It returns
 * whether the share is the VM's. It runs from the loop, and may free any hold, including its own.
 */
typedef bool (*share_on_offer)(void *argument, struct view share);

/* Asks for a new release at once, and waits without a limit. `setup` is that of the VM's request,
 * and is only read during the call. */
struct share_hold *share_hold_new(struct node_shares *shares, const struct digest *vm,
                                  const struct guest_setup *setup, share_on_offer on_offer,
                                  void *argument);
/* Ends the wait, or wipes the share. NULL is fine. */
void share_hold_free(struct share_hold *hold);
/* Returns the share that this hold has accepted, or an empty view. */
struct view share_hold_view(const struct share_hold *hold);
/* Returns the share that any hold has accepted for this VM, or an empty view. The view is valid
 * until that hold is freed. */
struct view node_shares_find(const struct node_shares *shares, const struct digest *vm);

#endif
