/*
 * The next step that brings the raft configuration in line with the state.
 *
 * Invariant: no step leaves a configuration whose majority is not replicating. A member that the
 * manifest has dropped therefore stays a voter for as long as the others cannot do without it.
 * Adding a member does not change the majority, and libraft promotes one only when it has caught
 * up.
 *
 * Pure.
 */
#ifndef TCCP_TCD_MEMBERSHIP_PLAN_H
#define TCCP_TCD_MEMBERSHIP_PLAN_H

#include "tcd/core/registry.h"
#include "tcd/replication/replica.h"

/* The raft configuration as the leader sees it. */
struct roster {
    size_t count;
    struct replica_member members[REPLICA_MEMBER_MAX];
    uint64_t since_ms; /* a follower counts as replicating if it has confirmed the log since then */
};

/* NULL: it is not in the configuration. */
const struct replica_member *roster_find(const struct roster *roster, uint64_t raft_id);
bool roster_replicates(const struct roster *roster, const struct replica_member *member);

/* The manifest does not name this member any more, or it has joined again under another id. */
bool membership_is_leaving(const struct registry *registry, uint64_t raft_id);

struct membership_step {
    enum membership_action {
        MEMBERSHIP_WAIT,
        MEMBERSHIP_ADD,     /* to the configuration, without a vote */
        MEMBERSHIP_PROMOTE, /* to a voter */
        MEMBERSHIP_REMOVE,  /* from the configuration */
        MEMBERSHIP_FORGET,  /* remove it from the state, now that it has left the configuration */
    } action;
    uint64_t raft_id;
    const char *address; /* for replica_add(); points into the registry */
};

/* `last_promoted` is the raft id of the last MEMBERSHIP_PROMOTE, or 0. Promotions take turns, so
 * that a member that joined and died does not keep the others out. The leader never removes itself:
 * it hands over first (tcd/members/leadership.c). */
struct membership_step membership_plan(const struct registry *registry, const struct roster *roster,
                                       uint64_t last_promoted);

#endif
