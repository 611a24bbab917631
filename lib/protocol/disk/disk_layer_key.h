/* The key that a disk's store is opened with. Inline: tccp-disk links none of the protocols. */
#ifndef TCCP_PROTOCOL_DISK_LAYER_KEY_H
#define TCCP_PROTOCOL_DISK_LAYER_KEY_H

#include "lib/crypto/kdf.h"

/* disk_key: of vm_disk_key(). HKDF's info is a tag, then the layer's number in 32 bits. */
WARN_UNUSED static inline enum status disk_layer_key(struct view disk_key, struct secret *ret_key)
{
    static const char info[] = "tccp-disk-layer\0\0\0\0";

    return hkdf_secret(disk_key, (struct view){0},
                       (struct view){(const uint8_t *)info, sizeof info - 1}, SHA256_SIZE, ret_key);
}

#endif
