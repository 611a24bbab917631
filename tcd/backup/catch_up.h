/*
 * A state from a backup may be older than the documents under which it is recovered, and may not
 * know the member that recovers it. These ordinary commands close that gap before RECOVERED, so
 * that the audit log shows them. Each follows from the state alone, so a restart can resume them.
 */
#ifndef TCCP_TCD_CATCH_UP_H
#define TCCP_TCD_CATCH_UP_H

#include "tcd/core/registry.h"
#include "tcd/state/in_force.h"

/* Combines the later manifest and key holders of the two with the later endorsement of the backup's
 * seed. Refuses if the configured documents have left that seed behind. */
WARN_UNUSED enum status catch_up_documents(const struct in_force *of_backup,
                                           const struct in_force *configured, uint64_t now_s,
                                           struct in_force **ret_documents,
                                           struct refusal *ret_refusal);

struct catch_up {
    const struct bundle *bundle;         /* Its manifest names the member. */
    struct in_force_documents documents; /* The same, as they were signed. */
    const char *member;
    struct digest order; /* It stands for the member's key, which must be new to the state. */
};

/* Returns false if nothing is left to do. The command points into the documents. */
bool catch_up_next(const struct catch_up *goal, const struct registry *registry,
                   struct command *ret_command);

/* Applies all those commands to a scratch registry, to refuse before anything is overwritten. */
WARN_UNUSED enum status catch_up_rehearse(const struct catch_up *goal, struct registry *registry,
                                          struct refusal *ret_refusal);

#endif
