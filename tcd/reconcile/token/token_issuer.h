/*
 * The leader's side of guest tokens (docs/internals/health-protocol.md, "Tokens").
 *
 * Invariants:
 * - A token is decided and signed in one turn of the loop, after a read barrier that began after
 * its request arrived. A deposed leader therefore issues none.
 * - Its lifetime counts from before that barrier, so a leader that stalls cannot prolong it.
 * - A verdict on a kernel yields no token after the guest has been reset. The first request then
 *   causes a check, provided that all verdicts are healthy.
 * - No other request causes a command or a check. An intruder could otherwise restore the kernel,
 *   have it checked, and change it again.
 * - A VM has at most one request in the queue, and one turn signs at most one batch.
 *
 * Requests for the peers of a private network (peer_lists.h) take the same way, so a deposed leader
 * gives out neither a key nor an old list. Only the answer "unchanged" needs no barrier.
 */
#ifndef TCCP_TCD_TOKEN_ISSUER_H
#define TCCP_TCD_TOKEN_ISSUER_H

#include "lib/protocol/cluster/measures.h"
#include "tcd/keys/keyring.h"
#include "tcd/nodes/node_link.h"
#include "tcd/state/consensus.h"

enum { TOKEN_BATCH_COUNT_MAX = 128 };

struct health_checks;
struct token_issuer;

struct token_issuer *token_issuer_new(const struct consensus *consensus,
                                      const struct keyring *keyring, struct node_link nodes);
/* The log must have been closed, which ends any barrier. */
void token_issuer_free(struct token_issuer *issuer);

/* Handles a TokenRequest from the connection of this registration. */
void token_issuer_request(struct token_issuer *issuer, struct health_checks *health,
                          uint64_t registration, struct view payload);

void token_issuer_measure(const struct token_issuer *issuer, struct measures *measures);

#endif
