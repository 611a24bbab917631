/*
 * The latest policy change of each VM that this identity has signed or seen, in
 * the state directory's policies/. It exposes a coordinator that withholds a change, and lets the
 * owner repeat one that a recovery has forgotten. Nothing here reports a failure.
 */
#ifndef TCCP_CLIENT_POLICY_MEMORY_H
#define TCCP_CLIENT_POLICY_MEMORY_H

#include "lib/client/session/session.h"
#include "lib/protocol/vm/policy_change.h"

/* All zeroes if there is none. REFUSAL_MALFORMED names a file that cannot be read. */
WARN_UNUSED enum status policy_memory_load(const struct client_session *session,
                                           const struct digest *vm,
                                           struct policy_change *ret_change,
                                           struct refusal *ret_refusal);
/* policy_version_check() against the stored change. */
WARN_UNUSED enum status policy_memory_check(const struct client_session *session,
                                            const struct digest *vm,
                                            const struct policy_version *shown,
                                            struct refusal *ret_refusal);
/* Stores an authenticated change if it is newer. Returns false if it could not be written. */
bool policy_memory_raise(const struct client_session *session, const struct policy_change *change);

#endif
