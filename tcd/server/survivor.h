/*
 * A member's part in a recovery (docs/internals/protocol.md, section 12). It asks the key holders
 * for an order; takes it by writing down the first raft id of the new era as its own; and at its
 * next start becomes the only voter and commits RECOVERED, before it serves anybody. Wherever that
 * is cut off, the next start goes on with it. Both requests can be repeated.
 */
#ifndef TCCP_TCD_SURVIVOR_H
#define TCCP_TCD_SURVIVOR_H

#include "lib/perimeter/recovery.h"
#include "tcd/server/tcd.h"

/* Quotes the draft. With STATUS_OK, the call will be answered with the request. */
WARN_UNUSED enum status survivor_quote(struct admin_call *call, const struct recovery *draft,
                                       const struct manifest *manifest,
                                       struct refusal *ret_refusal);
/* Ends the call with Done, or with the failure. */
void survivor_answer(struct admin_call *call, enum status status, const struct refusal *refusal);

/* Between replica_open() and replica_start(): leaves the lost members out, where that was ordered
 * and is not done yet. ret_error holds REPLICA_ERROR_SIZE characters. */
WARN_UNUSED enum status survivor_prepare(struct tcd *tcd, char *ret_error);
/* Proposes what brings the state into this member's era. */
void survivor_tick(struct tcd *tcd);

/* Members of two eras share no log: STATUS_REFUSED. Who meets a later one joins again. */
WARN_UNUSED enum status survivor_check_peer(struct tcd *tcd, uint64_t raft_id,
                                            struct refusal *ret_refusal);

#endif
