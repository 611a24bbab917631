/*
 * Would the coordinator that runs live on under these documents? The ETE's signatures say that a
 * change is wanted; refused here, before anything is proposed, is what nobody can want, since no
 * later document would mend it: an epoch or seed that not all members have stored, members
 * that go faster than the others can take their place, nobody left who may apply the next manifest,
 * members that would have to halt. What an operator may want despite the harm is in
 * tcd/admin/change/change_effect.h.
 */
#ifndef TCCP_TCD_CHANGE_CHECK_H
#define TCCP_TCD_CHANGE_CHECK_H

#include "tcd/admin/admin.h"

/* `after`: what would be in force, verified. With `is_endorsement` an endorsement is among what is
 * brought, and has to be valid. For the leader, whose state is the latest. */
WARN_UNUSED enum status change_check(const struct admin *admin, const struct bundle *after,
                                     bool is_endorsement, struct refusal *ret_refusal);

/* Where the members' policy changes: does the leader, which shows this, fit the new one? `evidence`
 * is its own, with the PCRs of that policy. */
WARN_UNUSED enum status change_check_leader(const struct admin *admin, const struct bundle *after,
                                            const struct host_evidence *evidence,
                                            struct refusal *ret_refusal);

/* Would an operator be left under this manifest? */
WARN_UNUSED enum status change_check_operators(const struct registry *registry,
                                               const struct manifest *manifest,
                                               struct refusal *ret_refusal);

/* Whether the manifest drops, renames or replaces a member that has joined. */
bool change_drops_members(const struct registry *registry, const struct manifest *manifest);

/* May this user be removed? Not the last one who can apply a manifest. */
WARN_UNUSED enum status change_check_removal(const struct admin *admin, const char *user,
                                             struct refusal *ret_refusal);

#endif
