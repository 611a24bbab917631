/*
 * What the customer's side of a key share keeps for one perimeter
 * (docs/internals/share-protocol.md). All programs of one user have the same directory,
 * PERIMETER.share in the state directory:
 *
 *     key, key.pub    the service's key
 *     log             releases and denials (share_log.h)
 *     pin             if it exists, only the manifest that it names is used (share_manifest.h)
 *     manifests/      the signed bundles that were used or approved, by the manifest's digest
 *     sets/           their reference sets, by digest
 *     policies/       the latest policy change that was seen of each VM
 *
 * Invariant: a key that exists is never replaced, however many programs start at once.
 */
#ifndef TCCP_CLIENT_SHARE_STATE_H
#define TCCP_CLIENT_SHARE_STATE_H

#include "lib/client/base/context.h"
#include "lib/crypto/keys.h"

/* A value. The context must outlive it. */
struct share_state {
    const struct client_context *client;
    char directory[PATH_MAX - NAME_MAX];
};
/* Finds the directory, which need not exist. */
enum exit_code share_state_locate(const struct client_context *client,
                                  const struct digest *perimeter_id, struct share_state *ret_state);

struct share_path {
    char text[PATH_MAX];
};
/* The path of NAME in the directory, or of NAME/DIGEST unless `digest` is NULL. */
struct share_path share_state_path(const struct share_state *state, const char *name,
                                   const struct digest *digest);
/* Replaces such a file atomically, and creates its directory. */
enum exit_code share_state_store(const struct share_state *state, const char *name,
                                 const struct digest *digest, struct view content);
/* The same, but a file that exists is left as it is. */
enum exit_code share_state_create(const struct share_state *state, const char *name,
                                  const struct digest *digest, struct view content,
                                  bool *ret_is_new);

/* Loads the service's key, and creates it on first use. It warns if it has to create one although
 * the directory shows an earlier key. */
enum exit_code share_state_key(const struct share_state *state, struct private_key **ret_key);
/* Whether the directory has the private key with this id. It creates nothing. */
bool share_state_has_key(const struct share_state *state, const struct digest *key_id);
/* The public half of the service's key, for a launch. */
enum exit_code share_state_public_key(const struct share_state *state, struct public_key **ret_key);

#endif
