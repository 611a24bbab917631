/*
 * The sealed disk that a second disk begins as, if it does not begin empty
 * (docs/internals/protocol.md, section 13). It is to that disk what the image is to a VM's first.
 * The coordinator keeps it as a box (vm_box.h) under the disk's own key, and for the disk's id:
 *
 *     format (u8) = 1 | digest | size (u64) | location, behind its size (u16) | passphrase
 */
#ifndef TCCP_PROTOCOL_DISK_ORIGIN_H
#define TCCP_PROTOCOL_DISK_ORIGIN_H

#include "lib/protocol/vm/launch_request.h"
#include "lib/protocol/vm/vm_keys.h"

enum {
    /* Bytes, of the box. */
    DISK_ORIGIN_SIZE_MAX = VM_BOX_OVERHEAD + 1 + SHA256_SIZE + 8 + 2 + REQUEST_LOCATION_LENGTH_MAX +
                           VM_PASSPHRASE_SIZE,
};

/* All zeroes: there is none. */
struct disk_origin {
    struct image_blob blob;
    char location[REQUEST_LOCATION_LENGTH_MAX + 1]; /* as that of a launch */
    struct secret passphrase;
};
void disk_origin_free(struct disk_origin *origin);
DEFINE_OWN_VALUE(disk_origin, disk_origin_free)

/* nonce: fresh. */
WARN_UNUSED enum status disk_origin_seal(const struct disk_origin *origin, struct view disk_key,
                                         const struct digest *disk,
                                         const uint8_t nonce[AEAD_NONCE_SIZE],
                                         struct bytes *ret_box);
/* An empty box has none. STATUS_UNTRUSTED: it was changed, or is another disk's. STATUS_MALFORMED.
 */
WARN_UNUSED enum status disk_origin_open(struct view box, struct view disk_key,
                                         const struct digest *disk, struct disk_origin *ret_origin);
/* Of what is in the box. STATUS_MALFORMED. */
WARN_UNUSED enum status disk_origin_parse(struct view bytes, struct disk_origin *ret_origin);

#endif
