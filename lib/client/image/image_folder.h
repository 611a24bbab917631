/*
 * A sealed image as a folder:
 *
 *     manifest        ImageManifest (proto/vm.proto), the exact bytes that are signed
 *     manifest.sig    the customer's signature
 *     HEX             blobs, named by their SHA-256: disk, kernel, initrd, kernel profile,
 *                     and a backup's second disks
 *     settings        of a backup only (lib/protocol/disk/backup_settings.h)
 *     description     of a backup only (lib/protocol/disk/backup_description.h)
 *     extras          of a backup only: labels, owners and schedule
 * (lib/client/image/backup_info.h) left-out        of a backup that lacks data disks
 * (lib/client/image/backup_info.h) vm.key          the image's key, mode 0600, unless it lies
 * elsewhere; 32 bytes, or encrypted to an identity; each VM's own key is derived from it
 *     vm.key.closed   reserves the image for closed hosts (lib/client/image/image_protection.h)
 *
 * All but vm.key may be published: the disk is encrypted, and whoever changes anything is noticed.
 */
#ifndef TCCP_CLIENT_IMAGE_FOLDER_H
#define TCCP_CLIENT_IMAGE_FOLDER_H

#include "lib/client/base/context.h"
#include "lib/protocol/image/image_manifest.h"
#include "lib/protocol/vm/vm_secret.h"

#define IMAGE_MANIFEST_FILE "manifest"
#define IMAGE_SIGNATURE_FILE "manifest.sig"
#define IMAGE_KEY_FILE "vm.key"
#define IMAGE_SETTINGS_FILE "settings"

enum { IMAGE_PATH_SIZE = PATH_MAX };

struct image_folder {
    char path[IMAGE_PATH_SIZE]; /* absolute */
    struct bytes manifest_bytes, signature;
    struct image_manifest manifest;
    struct digest image; /* H(manifest) */
};
void image_folder_free(struct image_folder *folder);
DEFINE_OWN_VALUE(image_folder, image_folder_free)

/* "FOLDER/NAME"; reports where it is too long. */
enum exit_code path_in(const struct client_context *client, const char *folder, const char *name,
                       char ret_path[IMAGE_PATH_SIZE]);

/* Reads the manifest and its signature, and checks neither signature nor blobs. */
enum exit_code image_folder_load(const struct client_context *client, const char *path,
                                 struct image_folder *ret_folder);
/* bad-signature unless the customer signed the manifest for this perimeter. */
enum exit_code image_folder_check_signature(const struct client_context *client,
                                            const struct image_folder *folder,
                                            const struct digest *perimeter_id,
                                            const struct public_key *cust_sign);
/* image-digest unless all blobs are there as the manifest says; the disk must be encrypted. Without
 * `whole` sizes only, which takes no time; a kernel profile may be missing, and second disks are
 * left to who needs them. */
enum exit_code image_folder_check_blobs(const struct client_context *client,
                                        const struct image_folder *folder, bool whole);
/* The same of one of its second disks. */
enum exit_code image_folder_check_disk(const struct client_context *client,
                                       const struct image_folder *folder,
                                       const struct image_disk *disk, bool whole);

/* The file of kernel profiles with that SHA-256, from a folder of blobs. STATUS_NOT_FOUND;
 * STATUS_UNTRUSTED where something else has its name. Reports nothing. */
WARN_UNUSED enum status image_profile_read(const char *folder, const struct digest *digest,
                                           struct bytes *ret_file);

/* The disk's size as the guest sees it, in bytes; 0 where its blob is not in the folder, or is no
 * sealed disk. */
uint64_t image_folder_disk_size(const struct image_folder *folder);

/* The image's key, from `path` or, if that is NULL, the directory's vm.key. The file must be
 * readable only by its owner, or else be encrypted to the user's identity (wrapped_key.h). */
enum exit_code vm_key_load(const struct client_context *client, const char *folder,
                           const char *path, struct secret *ret_key);

#endif
