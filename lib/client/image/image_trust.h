/*
 * Decides whose signature on an image the caller accepts. Invariants:
 *
 * - If the caller names a signer, no other will do.
 * - Otherwise the signer is the caller, or shares the backup's VM with the caller.
 * - Anybody can make the caller a VM's second owner, so a person has to confirm that case. Scripts
 *   pass --yes for other reasons, so it does not count.
 * - A backup's description has the same signer as its manifest.
 */
#ifndef TCCP_CLIENT_IMAGE_TRUST_H
#define TCCP_CLIENT_IMAGE_TRUST_H

#include "lib/client/image/backup_info.h"

struct image_trust {
    struct digest perimeter_id;
    const char *signed_by;           /* a public key's file, a key id, or NULL */
    const struct public_key *caller; /* needed without `signed_by` */
};

/* Verifies the signatures, but not the blobs. Without its key, a backup does not show its owners.
 */
enum exit_code image_trust_check(const struct client_context *client,
                                 const struct image_trust *trust, const struct image_folder *image,
                                 const struct backup_info *info, struct view key);

#endif
