/*
 * Whether a successor may continue a state that was handed over (docs/internals/rotation.md). Pure.
 *
 * Anybody who has an earlier seed can forge such a state. Whatever it contains:
 * - It comes with the endorsed seed of its own epoch, and with no later one.
 * - It has the successor's key holders, and accepts the successor's manifest.
 * - It claims closed hosts for a VM only if the key holders have stated its epoch to be closed.
 */
#ifndef TCCP_TCD_HANDOVER_CHECK_H
#define TCCP_TCD_HANDOVER_CHECK_H

#include "lib/perimeter/cluster_backup.h"
#include "tcd/keys/authority.h"
#include "tcd/replication/replica_import.h"
#include "tcd/state/in_force.h"

struct handover_offer {
    const struct cluster_backup *backup;
    struct view former_seeds;
    bool is_rehearsal; /* The old coordinator has not stopped yet. */
};

struct handover_successor {
    const char *member;
    const struct authority *authority;
    const struct in_force *in_force;
    struct in_force_documents documents; /* The same, as they were signed. */
    uint64_t now_s;
};

/* Fills in the import's Raft id, position and state, which points into `ret_state`. The caller
 * frees that, also after a failure. */
WARN_UNUSED enum status handover_check(const struct handover_successor *successor,
                                       const struct handover_offer *offer, struct bytes *ret_state,
                                       struct replica_import *ret_import,
                                       struct refusal *ret_refusal);

#endif
