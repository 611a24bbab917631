/*
 * How a node obtains the keys for the backup of a VM with a key share. The leader cannot derive the
 * layer keys, so it sends the VM's request, the disks' boxes, and a SecretBody with n_U and T.
 * Pure.
 *
 * Invariant SHARE-4: a share counts only if the whole key opens a blob of the authenticated
 * request.
 */
#ifndef TCCP_PROTOCOL_BACKUP_KEYS_H
#define TCCP_PROTOCOL_BACKUP_KEYS_H

#include "lib/protocol/disk/backup_layout.h"

/* It begins as zeroes, and has to be freed in either case. */
struct backup_keys {
    struct digest vm;
    struct launch_request request; /* authenticated; it has a share */
    struct vm_secret secret;       /* Its key is T, and K_VM after backup_keys_join(). */
};
void backup_keys_free(struct backup_keys *keys);
DEFINE_OWN_VALUE(backup_keys, backup_keys_free)

/* The order is valid, and `plaintext` is that of its sealed keys. It is taken over. */
WARN_UNUSED enum status backup_keys_read(const Tccp__VmBackupOrder *order,
                                         const struct digest *perimeter_id,
                                         struct secret *plaintext, struct backup_keys *keys);
/* STATUS_UNTRUSTED: the share, or the order's part, is not this VM's. Nothing has changed then. */
WARN_UNUSED enum status backup_keys_join(struct backup_keys *keys, struct view share);
/* After the joining, derives the layer keys of the order's disks in a row, and opens their origins.
 * The caller frees those in either case. */
WARN_UNUSED enum status backup_keys_derive(const struct backup_keys *keys,
                                           const Tccp__VmBackupOrder *order,
                                           struct secret *ret_layer_keys,
                                           struct disk_origin ret_origins[DISK_SLOT_COUNT]);

#endif
