/*
 * Which closed members have confirmed that only the manifest's images can open their copies of the
 * seed (ADR 179). A confirmation is a member's own renewal request. Its quote also shows that the
 * member has left the withdrawn boot, in which it had the seed in memory.
 */
#ifndef TCCP_CLI_CONFIRMATIONS_H
#define TCCP_CLI_CONFIRMATIONS_H

#include "cli/perimeter/closed_review.h"

struct confirmations {
    size_t count; /* The number of members, or 0 unless a closed epoch is being renewed. */
    bool has[MANIFEST_MEMBER_COUNT_MAX]; /* In the manifest's order. */
};

/* Reads the ledger, the review's request and each --confirmation, and warns of the other members.
 */
enum exit_code confirmations_review(const struct closed_review *review,
                                    struct confirmations *ret_confirmations);
/* Records them in the ledger, so that each member confirms a manifest only once. */
enum exit_code confirmations_commit(const struct confirmations *confirmations,
                                    const struct closed_review *review);
/* Adds the names of the other members to an answer. */
void confirmations_describe(const struct confirmations *confirmations,
                            const struct manifest *manifest, struct value *object);

#endif
