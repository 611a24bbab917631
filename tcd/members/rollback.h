/*
 * Decides whether a new leader of closed members may lack entries that were committed, because
 * older copies of drives were put back (docs/internals/member-state.md, tests/formal/rollback.pml).
 * Pure.
 *
 * Invariants:
 * - A log is intact if it has every entry that its member has acknowledged, or a later entry which
 *   says that a rollback is suspected. A crash, a truncation and a leader's snapshot end that.
 * - A leader serves only after a majority has intact logs that its own log continues, or after it
 *   has committed a suspicion.
 * - A log becomes intact again only by catching up with a leader that serves.
 */
#ifndef TCCP_TCD_ROLLBACK_H
#define TCCP_TCD_ROLLBACK_H

#include "tcd/members/peers.h"
#include "tcd/replication/replica.h"

enum rollback_verdict {
    ROLLBACK_EXCLUDED,
    ROLLBACK_UNDECIDED, /* Voters that have yet to report could still exclude it. */
    ROLLBACK_POSSIBLE,
};

/* For a leader that has committed the first entry of its term. */
enum rollback_verdict rollback_judge(const struct replica_statistics *own,
                                     const struct replica_member *members, size_t count,
                                     const struct peers *peers, uint64_t now_ms);

/* Whether a follower's log is intact again. `leader` is the leader's report, or NULL. */
bool rollback_has_caught_up(const struct replica_statistics *own, const struct peer_report *leader);

#endif
