/*
 * The files in which a backup says what it is and what it lacks. Releases up to 0.3 write and read
 * only `left-out`, which needs the backup's key.
 *
 * Invariant: a missing file never makes a backup count as complete.
 */
#ifndef TCCP_CLIENT_BACKUP_INFO_H
#define TCCP_CLIENT_BACKUP_INFO_H

#include "lib/client/image/image_work.h"
#include "lib/protocol/vm/vm_spec.h"

struct backup_info {
    struct signed_message message;         /* empty if there is no description */
    struct backup_description description; /* Without one, only the names left out are set. */
    bool is_backup;
    bool lacks_unnamed_disks; /* Their names need the key. */
};
void backup_info_free(struct backup_info *info);
DEFINE_OWN_VALUE(backup_info, backup_info_free)

static inline bool backup_info_is_described(const struct backup_info *info)
{
    return info->message.document.size > 0;
}

/* Writes the description of a signed work. */
enum exit_code backup_info_store(const struct client_context *client, const struct image_work *work,
                                 const struct backup_description *description);
/* Works for any image, and verifies no signature. The key may be empty. *info starts as zeroes,
 * and must be freed in either case. */
enum exit_code backup_info_load(const struct client_context *client,
                                const struct image_folder *image, struct view key,
                                struct backup_info *info);
/* Names the disks that the backup lacks, even in a quiet context. */
void backup_info_warn(const struct client_context *client, const struct backup_info *info);

/* Writes the VM's extras into a file that releases up to 0.4 ignore, if they are known. */
enum exit_code backup_extras_store(const struct client_context *client,
                                   const struct image_work *work, const struct vm_spec *spec);
/* *spec then points into *ret_plaintext. A missing or damaged file causes only a warning. */
void backup_extras_load(const struct client_context *client, const struct image_folder *image,
                        struct view key, struct bytes *ret_plaintext, struct vm_spec *spec);

/* Whether the image has settings that were sealed with this key. They authenticate its manifest. */
bool backup_is_sealed_with(const struct image_folder *image, struct view key);
/* Fails if the settings would not do for an import. The key may be empty. */
enum exit_code backup_settings_verify(const struct client_context *client,
                                      const struct image_folder *image,
                                      const struct backup_info *info, struct view key);

#endif
