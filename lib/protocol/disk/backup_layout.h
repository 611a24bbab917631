/*
 * What lies at the destination of incremental backups (docs/internals/disk-protocol.md,
 * "Incremental backups"). Pure.
 *
 *     NAME.ID/image/SHA-256     the files of the VM's image, and the origins of its data disks
 *     NAME.ID/TIME/DISK.N       the parts of one disk (lib/disk/store_part.h), from 0
 *     NAME.ID/TIME/manifest     "tccp-bm1" | u32 size | keys (disk_keys.h) | sealed manifest
 *     NAME.ID/keys              optional: `keys` for administrators who came after the last backup
 *     NAME.ID/latest            in the image store: the TIME of the last backup that was uploaded
 *
 * ID and DISK are the first 16 digits of ids. In the image store, all of it is in KEY-ID/backups/.
 * A directory that has to be unguessable lies in another one, ID-SALT.
 *
 * Invariants:
 * - The manifest is written last and removed first, so a backup that has one is complete.
 * - Only `keys` and `latest` are read before anything is authenticated. They lead an owner to K_VM
 *   and to a manifest.
 * - Manifests and destinations are sealed under share_ticket_key(), because the leader needs them.
 */
#ifndef TCCP_PROTOCOL_BACKUP_LAYOUT_H
#define TCCP_PROTOCOL_BACKUP_LAYOUT_H

#include "lib/protocol/disk/disk_keys.h"
#include "lib/protocol/image/image_store.h"
#include "lib/protocol/types/backup_plan.h"
#include "lib/protocol/types/protocol_text.h"
#include "lib/protocol/vm/policy_change.h"

#include "proto/vm_backup.pb-c.h"

#define BACKUP_MANIFEST_FILE "manifest"
#define BACKUP_LATEST_FILE "latest"
#define BACKUP_IMAGE_DIRECTORY "image"
#define BACKUP_STORE_DIRECTORY "backups"

enum {
    BACKUP_MANIFEST_SIZE_MAX = DISK_KEYS_SIZE_MAX + POLICY_CHANGE_SIZE_MAX + 36 * 1024,
    BACKUP_ORDER_SIZE_MAX = BACKUP_MANIFEST_SIZE_MAX + 64 * 1024,
    BACKUP_REPORT_SIZE_MAX = 4096,
    BACKUP_BLOB_COUNT_MAX = 4 + SECOND_DISK_COUNT_MAX, /* disk, kernel, initrd and profile */
};

/* --- names --- */

struct backup_name {
    char text[64];
};
/* "20260102T030405Z" */
struct backup_name backup_name_of(uint64_t time_s);
/* Also accepts the forms of time_parse(). */
bool backup_name_parse(const char *text, uint64_t *ret_time_s);
/* "TIME/DISK", to which a dot and a number are added for each part. */
struct backup_name backup_archive_name(uint64_t time_s, const struct digest *disk);
struct backup_name backup_part_name(const char *archive, uint32_t index);

/* The directory of all backups of this customer in the image store. */
struct object_path backup_store_root(const struct digest *customer);
/* "ROOT/NAME.ID", or without the slash if `root` is empty. */
struct object_path backup_vm_directory(const char *root, const char *name, const struct digest *vm);
/* "ROOT/ID-SALT" likewise, or the root itself if the salt is zero. */
struct object_path backup_salted_root(const char *root, const struct digest *vm,
                                      const struct digest *salt);
/* Whether this is such a name, and of that VM unless `vm` is NULL. */
bool backup_name_is_salted(const char *name, const struct digest *vm);
/* Whether the path of a VM's directory ends with this id. */
bool backup_directory_is_of(const char *directory, const struct digest *vm);
/* Whether the name of a VM's directory is that of a VM with this name, or with this id or its
 * beginning. */
bool backup_directory_matches(const char *directory_name, const char *word);
/* Whether a node may use it as a path: it is relative, and does not lead upwards. */
bool backup_directory_is_valid(const char *directory);

/* --- an owner's own bucket --- */

struct backup_destination {
    struct image_store store;
    struct bytes ca; /* PEM; empty: the usual CAs */
};
void backup_destination_free(struct backup_destination *destination);
DEFINE_OWN_VALUE(backup_destination, backup_destination_free)

/* The nonce must be fresh. */
WARN_UNUSED enum status backup_destination_seal(const struct backup_destination *destination,
                                                struct view key, const struct digest *vm,
                                                const uint8_t nonce[AEAD_NONCE_SIZE],
                                                struct bytes *ret_box);
/* STATUS_UNTRUSTED, STATUS_MALFORMED. */
WARN_UNUSED enum status backup_destination_open(struct view box, struct view key,
                                                const struct digest *vm,
                                                struct backup_destination *ret_destination);

/* --- manifests --- */

/* `keys` are those of the boot disk. */
WARN_UNUSED enum status backup_manifest_seal(const Tccp__VmBackupManifest *manifest,
                                             const struct disk_keys *keys, struct view key,
                                             const uint8_t nonce[AEAD_NONCE_SIZE],
                                             struct bytes *ret_file);
/* Authenticates nothing. The views point into the file. STATUS_MALFORMED. */
WARN_UNUSED enum status backup_manifest_split(struct view file, struct disk_keys *ret_keys,
                                              struct view *ret_box);
/* Of what is in the box. Every id, digest, state and name of the result is well-formed, and the
 * first disk is the VM's boot disk. NULL if it is not. The caller frees it. */
Tccp__VmBackupManifest *backup_manifest_parse(struct view bytes, const struct digest *vm);
/* STATUS_UNTRUSTED: it is not this VM's backup of that time. */
WARN_UNUSED enum status backup_manifest_open(struct view file, struct view key,
                                             const struct digest *vm, uint64_t time_s,
                                             Tccp__VmBackupManifest **ret_manifest);

/* --- orders --- */

/* Returns true if all its ids, digests, states and times are well-formed. It accepts NULL. */
bool restored_chain_is_valid(const Tccp__VmBackupChain *chain);
/* Whether a node may carry it out. A cancellation needs no more than its VM. */
bool backup_order_is_valid(const Tccp__VmBackupOrder *order);

static inline uint64_t backup_manifest_taken_at_s(const Tccp__VmBackupManifest *manifest)
{
    return min_u64(manifest->date_s ?: manifest->time_s, manifest->time_s);
}

#endif
