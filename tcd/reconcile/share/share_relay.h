/*
 * Carries the challenge, the evidence and the release of a key share between a caller and a node
 * (docs/internals/share-protocol.md). Each of them costs the node's TPM time that its lease
 * renewals need too, so they pass through one queue for each node.
 *
 * Invariants:
 * - A node has one challenge at a time, and gets at most one release for each of its quotes.
 * - Beyond a short burst, these keep a node's TPM busy for only half of the time.
 * - The customers of a node take turns, and each has a bounded number of rounds in its queue.
 */
#ifndef TCCP_TCD_SHARE_RELAY_H
#define TCCP_TCD_SHARE_RELAY_H

#include "tcd/reconcile/share/share_waits.h"

enum { SHARE_ROUNDS_OF_CUSTOMER_MAX = 64 };

/* With STATUS_OK, empty evidence means that the caller is to ask again. STATUS_NOT_FOUND means that
 * the node no longer waits, or has not answered. */
typedef void (*share_quoted)(void *argument, enum status status, struct view evidence);

struct share_relay *share_relay_new(struct reconcile_context *context, struct share_waits *waits);
void share_relay_tick(struct share_relay *relay);
/* Waiting callers get the status. */
void share_relay_clear(struct share_relay *relay, enum status status);
/* The node has a new connection, and whatever was sent on the last one may be lost. */
void share_relay_forget(struct share_relay *relay, const struct node *node);

/* Unless this refuses, it calls `done` once, perhaps at once. Refusals: MALFORMED, RATE, and those
 * of share_waits_check(). */
WARN_UNUSED enum status share_relay_challenge(struct share_relay *relay,
                                              const struct share_caller *caller,
                                              uint64_t registration, struct view challenge,
                                              share_quoted done, void *argument,
                                              struct refusal *ret_refusal);
/* Handles a ShareEvidence. */
void share_relay_receive(struct share_relay *relay, const struct node *node, struct view message);
/* Refusals: MALFORMED, and those of share_waits_check(). */
WARN_UNUSED enum status share_relay_release(struct share_relay *relay,
                                            const struct share_caller *caller,
                                            uint64_t registration, struct view release,
                                            struct refusal *ret_refusal);

#endif
