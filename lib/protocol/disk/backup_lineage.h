/*
 * The keys of all VMs whose backups form one history: a VM, and those that `vm rekey` has replaced
 * by it. The replicated state and each manifest have those of the predecessors in a box. Pure.
 *
 *     {id | n_U | K_VM} ...     the newest first, sealed under the successor's K_VM
 *
 * Invariant: a successor's key leads to its predecessors' keys, but never the other way.
 */
#ifndef TCCP_PROTOCOL_BACKUP_LINEAGE_H
#define TCCP_PROTOCOL_BACKUP_LINEAGE_H

#include "lib/protocol/disk/backup_layout.h"
#include "lib/protocol/vm/vm_secret.h"

enum { BACKUP_PREDECESSOR_COUNT_MAX = 20 };

struct backup_maker {
    struct digest id;
    uint8_t nonce[VM_NONCE_SIZE], key[VM_KEY_SIZE];
};

struct backup_lineage {
    size_t count;
    struct backup_maker at[1 + BACKUP_PREDECESSOR_COUNT_MAX]; /* the VM itself first */
};
void backup_lineage_wipe(struct backup_lineage *lineage);
DEFINE_OWN_VALUE(backup_lineage, backup_lineage_wipe)

/* An empty box means no predecessors. STATUS_UNTRUSTED, STATUS_MALFORMED. */
WARN_UNUSED enum status backup_lineage_open(struct view box, const struct digest *vm,
                                            const struct vm_secret *secret,
                                            struct backup_lineage *ret_lineage);
/* Makes the box of a successor, whose K_VM is `key`. A full lineage loses its oldest VM. */
WARN_UNUSED enum status backup_lineage_seal(const struct backup_lineage *lineage, struct view key,
                                            const struct digest *successor,
                                            const uint8_t nonce[AEAD_NONCE_SIZE],
                                            struct bytes *ret_box);

/* The VM to which a directory "NAME.ID" belongs, or NULL. */
const struct backup_maker *backup_lineage_find(const struct backup_lineage *lineage,
                                               const char *directory);
/* As backup_destination_open(), with the key of whichever VM has sealed it. */
WARN_UNUSED enum status backup_lineage_open_destination(const struct backup_lineage *lineage,
                                                        struct view box,
                                                        struct backup_destination *ret_destination);

#endif
