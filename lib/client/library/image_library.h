/*
 * The images that `vm launch` has sealed for the user, in the state directory:
 *
 *     images/PERIMETER-IDENTITY/TITLE-KIND-CONTENT/    a sealed image
 * (lib/client/image/image_folder.h)
 *
 * PERIMETER, IDENTITY and CONTENT are the beginnings of two ids and of the source's checksum. KIND
 * is "share", "closed" or "ordinary", followed by a hash of the options for sealing.
 *
 * Invariants:
 * - An image's key is on the disk only encrypted to the identity.
 * - VMs that may run on ordinary hosts never share a sealed image with VMs that may not.
 * - A user's own disk that was sealed for closed hosts reaches ordinary ones only on request.
 * - The same two hold for VMs without a key share, and VMs with one.
 * - One process at a time seals, so concurrent launches of one source share the result.
 * - A finished image is never removed, because its VMs need it for as long as they exist.
 */
#ifndef TCCP_CLIENT_IMAGE_LIBRARY_H
#define TCCP_CLIENT_IMAGE_LIBRARY_H

#include "lib/client/image/image_seal.h"
#include "lib/client/library/disk_source.h"

/* The owner's consent to give a disk less protection than it had before. */
struct exposure_consent {
    bool to_ordinary_hosts, to_coordinator;
};

/* Finds the source's image, or seals it. `seal` has no disk and no output directory. */
enum exit_code image_library_get(const struct client_context *client, struct disk_source *source,
                                 struct seal_request seal, struct exposure_consent consent,
                                 char ret_directory[PATH_MAX]);

/* Finds the record of the last launch under this name. If `identity` is NULL, anybody's will do.
 * It reports nothing, and returns false if there is none. */
bool image_library_find_launch(const struct client_context *client,
                               const struct digest *perimeter_id,
                               const struct private_key *identity, const char *name,
                               char ret_record[PATH_MAX]);

/* Lets the new key open all images that the old one has sealed or inherited. It can be repeated. */
enum exit_code image_library_share(const struct client_context *client,
                                   const struct private_key *old_key,
                                   const struct private_key *new_key);

#endif
