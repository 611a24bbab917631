/* The key of a data disk, in an owner's hands (lib/protocol/disk/second_disk.h). Reports nothing.
 */
#ifndef TCCP_CLIENT_DISK_KEY_H
#define TCCP_CLIENT_DISK_KEY_H

#include "lib/client/vm/vm_owner.h"
#include "lib/protocol/disk/disk_origin.h"
#include "lib/protocol/disk/second_disk.h"

struct disk_key {
    struct digest id;
    char name[SECOND_DISK_NAME_LENGTH_MAX + 1];
    struct secret key;
    struct bytes deed;        /* of one that was made here */
    struct bytes origin;      /* its box; empty: the disk began empty */
    struct digest maker;      /* the key id in the deed of one that was listed */
    struct digest stranger;   /* a key id that has this key, but does not own the VM; or zeroes */
    struct bytes owner_list;  /* of one that was made here, if its VM has a list */
    struct owner_list owners; /* of one that was listed; it points into the listing */
    bool needs_share;         /* from its deed */
    bool accepts_other_first_owner;              /* as in struct attach_options */
    bool accepts_other_owners, has_other_owners; /* as in struct owned_vm */
};
void disk_key_free(struct disk_key *key);
DEFINE_OWN_VALUE(disk_key, disk_key_free)

/* A fresh one, for the owners of the VM. name: valid. *key: zeroes, and to be freed in either case.
 */
WARN_UNUSED enum status disk_key_make(const struct owned_vm *vm, const char *name,
                                      struct disk_key *key);
/* Of one that was just made. */
WARN_UNUSED enum status disk_key_set_origin(struct disk_key *key, const struct disk_origin *origin);
/* Of a disk as it was listed, for one of its administrators. *key as above. */
WARN_UNUSED enum status disk_key_unlock(const struct client_session *session,
                                        const Tccp__LastingDisk *disk, struct disk_key *key,
                                        struct refusal *refusal);
/* The same, if the disk belongs with this VM: the guest is to write under no key that somebody else
 * has chosen, and no stranger's VM is to get the key. *key as above. */
WARN_UNUSED enum status disk_key_open(const struct owned_vm *vm, const Tccp__LastingDisk *disk,
                                      struct disk_key *key, struct refusal *refusal);
/* SHARE-7: the coordinator can make up a VM, with any share and any owner list, and list it under
 * any name. A disk for VMs with a share therefore trusts only a VM that its maker or one of its
 * administrators has launched. Refusal: NOT_AUTHORIZED. */
WARN_UNUSED enum status disk_key_check_launcher(const struct disk_key *key,
                                                const struct owned_vm *vm,
                                                struct refusal *ret_refusal);
/* Whether the disk may get the administrators of a VM to which it is listed as attached. */
bool disk_key_may_follow_owners(const struct disk_key *key, const struct owned_vm *vm);
/* SHARE-7: whether a disk that was opened may go to this VM. A VM without a share would give the
 * key to the coordinator, and one with a share must use no key that the coordinator knows. There is
 * no exception, because the coordinator could hide any later record of it. Refusal: NOT_AUTHORIZED.
 */
WARN_UNUSED enum status disk_key_check_share(const struct disk_key *key, const struct owned_vm *vm,
                                             struct refusal *ret_refusal);
/* For the VM's node. */
WARN_UNUSED enum status disk_key_box(const struct disk_key *key, const struct owned_vm *vm,
                                     struct bytes *ret_box);

#endif
