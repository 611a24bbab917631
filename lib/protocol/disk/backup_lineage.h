/*
 * The keys of all VMs whose backups form one history: a VM, and those that `vm rekey` has replaced
 * by it. The replicated state and each manifest have those of the predecessors in a box. Pure.
 *
 *     {id | n_U | ticket's key} ...     the newest first, sealed under the successor's ticket's key
 *
 * If the successor has a key share, a second box follows. It is sealed under the successor's K_VM,
 * and for the digest of the first box:
 *
 *     K_VM ...
 *
 * Invariants:
 * - A successor's key leads to its predecessors' keys, but never the other way.
 * - SHARE-1: The first box holds no key that the coordinator did not have before.
 * - An owner of a VM with a share accepts only a lineage that an owner has sealed.
 */
#ifndef TCCP_PROTOCOL_BACKUP_LINEAGE_H
#define TCCP_PROTOCOL_BACKUP_LINEAGE_H

#include "lib/protocol/disk/backup_layout.h"
#include "lib/protocol/vm/vm_secret.h"

enum { BACKUP_PREDECESSOR_COUNT_MAX = 20, BACKUP_PREDECESSOR_COUNT_WITH_SHARE_MAX = 15 };

struct backup_maker {
    struct digest id;
    uint8_t nonce[VM_NONCE_SIZE];
    uint8_t key[VM_KEY_SIZE]; /* of share_ticket_key(); it opens manifests and destinations */
};

struct backup_lineage {
    size_t count;
    struct backup_maker at[1 + BACKUP_PREDECESSOR_COUNT_MAX]; /* the VM itself first */
    /* K_VM of each, unless a VM without a share has passed it on. It is then the ticket's key. */
    uint8_t vm_keys[1 + BACKUP_PREDECESSOR_COUNT_MAX][VM_KEY_SIZE];
};
void backup_lineage_wipe(struct backup_lineage *lineage);
DEFINE_OWN_VALUE(backup_lineage, backup_lineage_wipe)

/* A VM as the caller knows it. */
struct lineage_holder {
    const struct digest *id;
    const struct guest_setup *setup;
    struct view nonce, key; /* n_U, and K_VM unless a function says otherwise */
};

/* An empty box means no predecessors. STATUS_UNTRUSTED, STATUS_MALFORMED. */
WARN_UNUSED enum status backup_lineage_open(struct view box, struct lineage_holder vm,
                                            struct backup_lineage *ret_lineage);
/* The same for the leader, whose key is the ticket's. */
WARN_UNUSED enum status backup_lineage_open_by_ticket(struct view box, struct lineage_holder vm,
                                                      struct backup_lineage *ret_lineage);
/* Makes the box of a successor. A full lineage loses its oldest VMs. */
WARN_UNUSED enum status backup_lineage_seal(const struct backup_lineage *lineage,
                                            struct lineage_holder successor,
                                            const uint8_t nonce[AEAD_NONCE_SIZE],
                                            struct bytes *ret_box);
/* Whether this VM of the lineage and all that came after it have a share. Otherwise, whoever has
 * the seed could have made up this entry, or its backups. */
bool backup_lineage_has_shares_since(const struct backup_lineage *lineage,
                                     const struct backup_maker *maker);

/* The VM to which a directory "NAME.ID" belongs, or NULL. */
const struct backup_maker *backup_lineage_find(const struct backup_lineage *lineage,
                                               const char *directory);
/* As backup_destination_open(), with the key of whichever VM has sealed it. */
WARN_UNUSED enum status backup_lineage_open_destination(const struct backup_lineage *lineage,
                                                        struct view box,
                                                        struct backup_destination *ret_destination);

#endif
