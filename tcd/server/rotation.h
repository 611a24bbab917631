/*
 * How ordinary members get the seed of the next epoch (docs/internals/rotation.md). One makes it,
 * the key holders endorse it, and tccpctl carries it to the others, sealed to attested keys.
 *
 * Invariants:
 * - Nothing here rests on the old seed or on the caller, because either may be the adversary's.
 * - Only a seed that this process has just made is quoted for an endorsement.
 * - The seed goes only to a key that a member of the next manifest has quoted, in a boot that this
 *   manifest allows. The quote covers the endorsed seed, so it cannot be older than that.
 * - A stored seed is replaced only by the endorsed one.
 * - A member reports itself prepared only when it has read the sealed seed back, and the documents
 *   are durable too.
 */
#ifndef TCCP_TCD_ROTATION_H
#define TCCP_TCD_ROTATION_H

#include "tcd/admin/admin_call.h"

/* It starts as zeroes. */
struct rotation {
    struct authority *next;        /* The seed of the keyring's prepared rotation. */
    struct private_key *recipient; /* The key with which this member asks for that seed. */
    bool is_busy;
};
/* The host and the quoter must have ended. */
void rotation_free(struct rotation *rotation);

/* Verifies a step's documents under the current key holders, and checks that the state can follow
 * them. Only the first step may lack the endorsement. */
WARN_UNUSED enum status rotation_documents(const struct admin_call *call,
                                           const Tccp__RotationStep *step,
                                           struct in_force **ret_next, struct refusal *ret_refusal);
/* Ends the call with a RotationReply. */
void rotation_answer(struct admin_call *call, Tccp__SeedRequest *seed_request, struct view sealed);

#endif
