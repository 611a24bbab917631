/*
 * Fetches and verifies the perimeter's signed documents.
 *
 * Invariant: an accepted bundle is remembered, so that no older one is accepted afterwards.
 */
#ifndef TCCP_CLIENT_TRUST_H
#define TCCP_CLIENT_TRUST_H

#include "lib/client/session/session.h"
#include "lib/image/image_progress.h"

/* Fetches the bundle in force, without verifying it. */
enum exit_code bundle_ask(struct client_session *session, struct bytes *ret_bytes);
/* The same for the statement on closed members, which is empty if there is none. */
enum exit_code closed_members_ask(struct client_session *session, struct bytes *ret_bytes);
/* Also fetches the statement on strict mode. Free both even after a failure. */
enum exit_code statements_ask(struct client_session *session, struct bytes *ret_closed,
                              struct bytes *ret_strict);

enum { STRICT_LEVEL = 9 };
/* Fails unless the members know strict mode. Older ones would ignore the statement. */
enum exit_code strict_level_require(struct client_session *session, const char *what);

/* The expectation comes from remember_load(). */
enum exit_code bundle_accept(const struct client_context *client, const char *what,
                             struct view bytes, const struct bundle_expectation *expectation,
                             struct bundle **ret_bundle);
/* The same with the trust anchor of a session over the network. */
enum exit_code session_verify_bundle(const struct client_session *session, const char *what,
                                     struct view bytes, struct bundle **ret_bundle);

/* The reference sets that the coordinator has or that the manifest names (ReferencesReply). */
enum exit_code policy_store_list(struct client_session *session,
                                 Tccp__AdminResponse **ret_response);
/* Reads a set and checks its digest. `progress` may be NULL. */
enum exit_code policy_store_download(struct client_session *session, const struct digest *digest,
                                     const struct image_progress *progress,
                                     struct bytes *ret_content);

#endif
