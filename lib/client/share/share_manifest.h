/*
 * The manifests by which the customer's side judges nodes, and the customer's pin. Invariants:
 *
 * - The manifest in force is verified, and not older than one that this user has seen.
 * - A pin that cannot be read is a failure, and never means "not pinned".
 */
#ifndef TCCP_CLIENT_SHARE_MANIFEST_H
#define TCCP_CLIENT_SHARE_MANIFEST_H

#include "lib/attest/reference_set.h"
#include "lib/client/session/session.h"
#include "lib/client/share/share_state.h"

struct share_manifests {
    struct bytes signed_bundle; /* of the one in force */
    struct bundle *in_force;    /* Its manifest may have expired. */
    bool is_pinned;
    struct manifest *approved; /* NULL if the customer has approved none */
};
void share_manifests_free(struct share_manifests *manifests);
DEFINE_OWN_VALUE(share_manifests, share_manifests_free)

/* Sets `is_pinned` and `approved`. */
enum exit_code share_pin_read(const struct share_state *state, struct share_manifests *manifests);
/* Reads the pin, and fetches and verifies the manifest in force. */
enum exit_code share_manifests_fetch(const struct share_state *state,
                                     struct client_session *session,
                                     struct share_manifests *ret_manifests);
/* Whether the pin is set, and names another manifest than the one in force, or none. */
bool share_manifests_await_approval(const struct share_manifests *manifests);
/* Keeps the one in force with its signatures, for later inspection. */
enum exit_code share_manifests_keep(const struct share_state *state,
                                    const struct share_manifests *manifests);
/* Sets the pin to the one in force. */
enum exit_code share_manifests_approve(const struct share_state *state,
                                       const struct share_manifests *manifests);

/* Reads a reference set from the cache, or downloads it. *ret_set stays NULL if the coordinator
 * does not have it, or if this release cannot open it. */
enum exit_code share_set_load(const struct share_state *state, struct client_session *session,
                              const struct digest *digest, struct reference_set **ret_set);

#endif
