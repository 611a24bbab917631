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
    struct bytes deed;      /* of one that was made here */
    struct bytes origin;    /* its box; empty: the disk began empty */
    struct digest stranger; /* the key id of an owner who does not own the VM; zeroes: none */
};
void disk_key_free(struct disk_key *key);
DEFINE_OWN_VALUE(disk_key, disk_key_free)

/* A fresh one, for the owners of the VM. name: valid. *key: zeroes, and to be freed in either case.
 */
WARN_UNUSED enum status disk_key_make(const struct owned_vm *vm, const char *name,
                                      struct disk_key *key);
/* Of one that was just made. */
WARN_UNUSED enum status disk_key_set_origin(struct disk_key *key, const struct disk_origin *origin);
/* Of a disk as it was listed, if one of the VM's owners has made it, and the VM's customer owns it:
 * the guest is to write under no key that somebody else has chosen, and no stranger's VM is to get
 * the key. *key as above. */
WARN_UNUSED enum status disk_key_open(const struct owned_vm *vm, const Tccp__LastingDisk *disk,
                                      struct disk_key *key, struct refusal *refusal);
/* For the VM's node. */
WARN_UNUSED enum status disk_key_box(const struct disk_key *key, const struct owned_vm *vm,
                                     struct bytes *ret_box);

#endif
