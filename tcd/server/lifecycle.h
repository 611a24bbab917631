/*
 * A member's way into the coordinator and through its documents: from an empty directory by
 * founding or joining, from a restart by what lies on the disk; then running, with what is in
 * force.
 */
#ifndef TCCP_TCD_LIFECYCLE_H
#define TCCP_TCD_LIFECYCLE_H

#include "tcd/server/tcd.h"

#include "proto/perimeter.pb-c.h"

/* Opens tcd->host. Blocks; ret_error (HOST_ERROR_SIZE characters) is one line. */
WARN_UNUSED enum status lifecycle_open_host(struct tcd *tcd, char *ret_error);

/*
 * Reads the configured bundle and the state directory, and goes on from what is there: runs (a
 * member that restarts), awaits its endorsement, or joins while it waits to be told to found a
 * cluster. *ret_refusal's detail says what failed.
 */
WARN_UNUSED enum status lifecycle_start(struct tcd *tcd, struct refusal *ret_refusal);

/* Runs as a member: opens ports and log. `first`: makes the log of a new cluster. */
WARN_UNUSED enum status lifecycle_run(struct tcd *tcd, struct in_force *in_force, uint64_t raft_id,
                                      bool first, struct refusal *ret_refusal);

/* Runs as the member that it was, under tcd->consensus.kept. Without a valid endorsement it opens
 * neither ports nor log, and waits for one in PHASE_ENDORSEMENT_EXPIRED. */
WARN_UNUSED enum status lifecycle_resume(struct tcd *tcd, uint64_t raft_id,
                                         struct refusal *ret_refusal);

/* The configured documents with this endorsement: verified, and of the seed that this member made.
 */
WARN_UNUSED enum status lifecycle_with_endorsement(struct tcd *tcd,
                                                   const Tccp__SignedDocument *endorsement,
                                                   struct in_force **ret_in_force,
                                                   struct refusal *ret_refusal);

/* Writes down whom it is a member as, and under which documents (member_state.h). */
WARN_UNUSED enum status lifecycle_keep_member(const struct tcd *tcd,
                                              const struct in_force *in_force, uint64_t raft_id);

/* The exit statuses of a halt. */
enum halt_kind {
    HALT_TRANSIENT = 1, /* The next start may succeed, so the unit starts the process again. */
    HALT_PERMANENT = 2, /* It would halt again, so the unit does not. */
};
/* Ends the process at once, after a log line: nothing may be done any more on a state that is in
 * doubt, not even a clean end, which would write. `reason` is a stable name for the log. */
_Noreturn void lifecycle_halt(const struct tcd *tcd, enum halt_kind kind, const char *reason,
                              const char *detail);
/* Ends everything in order: the loop runs out. */
void lifecycle_stop(struct tcd *tcd);
/* Writes down this raft id and whether it is superseded, and stops in a moment; main() then starts
 * it from what is on the disk. */
WARN_UNUSED enum status lifecycle_start_again(struct tcd *tcd, uint64_t raft_id);

#endif
