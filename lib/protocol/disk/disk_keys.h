/*
 * The file `keys` in a disk's directory, with which an owner opens the disk when no coordinator is
 * left (docs/internals/disk-protocol.md, "Rescue"). It holds only wrapped keys. Pure.
 *
 *     format (u8) = 1 | perimeter | epoch (u64) | vm | disk | writer (u64) | sequence (u64) |
 *     request | name | key box | origin | [owner list] | SHA-256 of all that
 *
 * The format is 2 if there is an owner list, which is the VM's. The fields from `request` on follow
 * their sizes (u16). The digest only detects damage. The request and the list are authenticated by
 * their signatures, and the other three fields by K_VM.
 */
#ifndef TCCP_PROTOCOL_DISK_KEYS_H
#define TCCP_PROTOCOL_DISK_KEYS_H

#include "lib/protocol/disk/disk_origin.h"
#include "lib/protocol/disk/second_disk_order.h"

#define DISK_KEYS_FILE "keys"

enum {
    DISK_KEYS_SIZE_MAX = REQUEST_SIZE_MAX + OWNER_LIST_SIZE_MAX + DISK_ORIGIN_SIZE_MAX + 512
}; /* bytes */

struct disk_keys {
    struct scope scope;        /* in which the request was signed */
    struct digest vm, disk;    /* equal for a boot disk */
    uint64_t writer, sequence; /* how far the disk had been written; not authenticated */
    struct view request;       /* the VM's signed launch request */
    struct view owner_list;    /* may be empty */

    /* These are empty for a boot disk. */
    char name[SECOND_DISK_NAME_LENGTH_MAX + 1];
    struct view key_box, origin;
};

WARN_UNUSED enum status disk_keys_build(const struct disk_keys *keys, struct bytes *ret_file);
/* The views point into the file. STATUS_MALFORMED. */
WARN_UNUSED enum status disk_keys_parse(struct view file, struct disk_keys *ret_keys);
/* Opens the disk's own key, and a data disk's origin. It reads only the ids, the name and the two
 * boxes. The caller frees the results in either case. STATUS_UNTRUSTED, STATUS_MALFORMED. */
WARN_UNUSED enum status disk_keys_open(const struct disk_keys *keys, struct view vm_key,
                                       struct secret *ret_disk_key, struct disk_origin *ret_origin);

#endif
