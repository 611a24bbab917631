/*
 * The replicated state and its log, as the parts of a member use them: they read the registry, ask
 * whether this member leads, and propose commands.
 *
 * Invariants:
 * - Only tcd/server writes the fields. The other parts hold a const pointer.
 * - The object outlives those parts, but its log does not. `replica` is NULL until the member runs,
 *   and again after the log was closed. No part keeps a copy of that pointer.
 * - The registry may be replaced by a snapshot, so no part keeps it beyond a turn of the loop.
 */
#ifndef TCCP_TCD_CONSENSUS_H
#define TCCP_TCD_CONSENSUS_H

#include "lib/perimeter/strict_mode.h"
#include "tcd/state/proposals.h"

struct consensus;

/* Each entry has the contract of the function with the same name in machine.h, proposals.h or
 * replica.h. Those from `propose` on need a log. Unit tests bring a table of their own. */
struct consensus_calls {
    const struct registry *(*registry)(const struct consensus *consensus);
    struct in_force *(*in_force)(const struct consensus *consensus);
    uint64_t (*steady_s)(const struct consensus *consensus);
    bool (*is_leader)(const struct consensus *consensus);
    uint64_t (*leader)(const struct consensus *consensus);
    void (*propose)(const struct consensus *consensus, struct command *command, proposal_done done,
                    void *argument);
    enum status (*read)(const struct consensus *consensus, replica_done done, void *argument);
    enum status (*step_down)(const struct consensus *consensus, uint64_t raft_id, replica_done done,
                             void *argument);
    size_t (*members)(const struct consensus *consensus,
                      struct replica_member ret_members[REPLICA_MEMBER_MAX]);
    void (*statistics)(const struct consensus *consensus,
                       struct replica_statistics *ret_statistics);
};

struct consensus {
    const struct consensus_calls *calls;
    struct machine *machine;
    struct replica *replica;
    uint64_t raft_id;
    /* The newest documents that this member has seen in force: those of its file (member_state.h).
     * NULL until it belongs to a cluster. */
    struct in_force *kept;
    bool starts_again; /* the member is about to restart from its disk, and decides nothing more */
    bool is_checking_rollback; /* it was elected, but may not serve yet (tcd/members/rollback.h) */
};

/* The calls that use `machine` and `replica`. Without a log, nobody leads. */
const struct consensus_calls *consensus_raft_calls(void);

static inline const struct registry *consensus_registry(const struct consensus *consensus)
{
    return consensus->calls->registry(consensus);
}

/* The documents in the applied state; NULL before a perimeter was adopted. */
static inline struct in_force *consensus_in_force(const struct consensus *consensus)
{
    return consensus->calls->in_force(consensus);
}

/* The leader's raft id; 0 while nobody leads. */
static inline uint64_t consensus_leader(const struct consensus *consensus)
{
    return consensus->calls->leader(consensus);
}

static inline void consensus_propose(const struct consensus *consensus, struct command *command,
                                     proposal_done done, void *argument)
{
    consensus->calls->propose(consensus, command, done, argument);
}

WARN_UNUSED static inline enum status consensus_read(const struct consensus *consensus,
                                                     replica_done done, void *argument)
{
    return consensus->calls->read(consensus, done, argument);
}

WARN_UNUSED static inline enum status consensus_step_down(const struct consensus *consensus,
                                                          uint64_t raft_id, replica_done done,
                                                          void *argument)
{
    return consensus->calls->step_down(consensus, raft_id, done, argument);
}

static inline size_t consensus_members(const struct consensus *consensus,
                                       struct replica_member ret_members[REPLICA_MEMBER_MAX])
{
    return consensus->calls->members(consensus, ret_members);
}

static inline void consensus_statistics(const struct consensus *consensus,
                                        struct replica_statistics *ret_statistics)
{
    consensus->calls->statistics(consensus, ret_statistics);
}

/* The clocks that a command would carry now. Below LEVEL_STEADY_CLOCK, both are the date. */
struct moment consensus_now(const struct consensus *consensus);
/* False between the order of a recovery and its commit. */
bool consensus_is_in_its_era(const struct consensus *consensus);
/* This member has stopped for a successor, and only serves its final state and audit log. */
bool consensus_has_handed_over(const struct consensus *consensus);
/* Does this member lead, and has it applied what was committed before? */
bool consensus_leads(const struct consensus *consensus);
/* The API address of the member that leads, from the manifest; "" while nobody does. */
const char *consensus_leader_address(const struct consensus *consensus);
/* The documents in force, as far as this member knows; NULL until it belongs to a cluster. Without
 * a leader, a member that has started has not applied all of its log. */
const struct in_force *consensus_documents(const struct consensus *consensus);
/* Whether a client would refuse those documents as expired or rolled back. A member passes through
 * such documents while it catches up with a leader. */
bool consensus_has_outdated_documents(const struct consensus *consensus, uint64_t now_s);
/* What the key holders have stated about the documents in force. It verifies their signatures. */
enum strict_mode consensus_strict_mode(const struct consensus *consensus);

#endif
