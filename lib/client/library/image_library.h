/*
 * The images that `vm launch` has sealed for the user, in the state directory:
 *
 *     images/OWNER/TITLE-KIND-CONTENT/    a sealed image (lib/client/image/image_folder.h)
 *
 * OWNER is a hash of the perimeter and the identity. KIND is "closed" or "ordinary", followed by a
 * hash of the options for sealing. CONTENT is the beginning of the source's checksum.
 *
 * Invariants:
 * - An image's key is on the disk only encrypted to the identity.
 * - VMs that may run on ordinary hosts never share a sealed image with VMs that may not.
 * - One process at a time seals, so concurrent launches of one source share the result.
 * - A finished image is never removed, because its VMs need it for as long as they exist.
 */
#ifndef TCCP_CLIENT_IMAGE_LIBRARY_H
#define TCCP_CLIENT_IMAGE_LIBRARY_H

#include "lib/client/image/image_seal.h"
#include "lib/client/library/disk_source.h"

/* Finds the source's image, or seals it. `seal` has no disk and no output directory. */
enum exit_code image_library_get(const struct client_context *client, struct disk_source *source,
                                 struct seal_request seal, char ret_directory[PATH_MAX]);

/* Finds the image from which the identity has last launched a VM of this name. */
enum exit_code image_library_find_launch(const struct client_context *client,
                                         const struct digest *perimeter_id,
                                         const struct private_key *identity, const char *name,
                                         char ret_directory[PATH_MAX]);

/* Lets the new key open all images that the old one has sealed or inherited. It can be repeated. */
enum exit_code image_library_share(const struct client_context *client,
                                   const struct private_key *old_key,
                                   const struct private_key *new_key);

#endif
