/*
 * Records and finds out that an image is reserved for closed hosts, or for VMs with a key share.
 * Each of these says so:
 *
 * - its key, if the requirement was known when the key was made;
 * - a file KEY.closed or KEY.share beside its key, from the first launch with that requirement;
 * - the launch record of such a VM in its directory;
 * - a backup's settings.
 *
 * Release 0.3 wrote only the last two. Invariant: no source can cancel another, so a forged file
 * can only add the requirement.
 */
#ifndef TCCP_CLIENT_IMAGE_PROTECTION_H
#define TCCP_CLIENT_IMAGE_PROTECTION_H

#include "lib/client/image/image_folder.h"
#include "lib/protocol/vm/vm_spec.h"

/* In ascending order of strictness. */
enum image_protection {
    PROTECTION_NONE,
    PROTECTION_UNKNOWN, /* A file that could record a requirement is damaged or unreadable. */
    PROTECTION_REQUIRED,
    PROTECTION_NEEDS_SHARE, /* which implies closed hosts */
};

/* What the image of such a VM is reserved for. */
enum image_protection image_protection_of_spec(const struct vm_spec *spec);

/* Puts the requirement into a new random key, before its first use. */
void image_key_protect(struct secret *key, enum image_protection protection);
/* What follows this key in an unencrypted file. It is empty unless the key needs a share. Releases
 * without shares then refuse the file, instead of launching the image without one. */
struct view image_key_trailer(struct view key);

/* In these functions, `key_file` is NULL for the directory's own vm.key. */

/* Writes those files, unless the key itself has the requirement. A failure is only a warning,
 * because the key may come from a pipe or a read-only mount. */
void image_protection_store(const struct client_context *client, const struct image_folder *image,
                            const char *key_file, struct view key,
                            enum image_protection protection);

/* Checks all sources. Reports nothing. */
enum image_protection image_protection_find(const struct image_folder *image, const char *key_file,
                                            struct view key);
/* Checks those that can be read without the key. Reports nothing. */
enum image_protection image_protection_of_launches(const char *directory, const char *key_file);
/* Whether a launch record in the directory shows that the coordinator can read the image. */
bool image_was_launched_without_share(const char *directory);

#endif
