/*
 * What an owner tells the guest's cloud-init. Plain bytes, so that no parser makes copies:
 *
 *     format (u8) = 1 | host name | SSH keys | user data        each behind its size (u16)
 *     format (u8) = 2 | the same | preshared key                for a private network
 */
#ifndef TCCP_PROTOCOL_BOOT_DATA_H
#define TCCP_PROTOCOL_BOOT_DATA_H

#include "lib/protocol/vm/vm_box.h"

enum {
    HOST_NAME_LENGTH_MAX = 253,
    BOOT_SSH_KEYS_SIZE_MAX = 8 * 1024,
    BOOT_USER_DATA_SIZE_MAX = 16 * 1024,
    BOOT_PRESHARED_KEY_SIZE = 32,
    /* Older members enforce this limit too, so a preshared key has to fit into it. */
    BOOT_DATA_SIZE_MAX =
        7 + HOST_NAME_LENGTH_MAX + BOOT_SSH_KEYS_SIZE_MAX + BOOT_USER_DATA_SIZE_MAX,
};

struct boot_data {
    struct view host_name;
    struct view ssh_keys;  /* lines of printable ASCII, each with its line feed; may be empty */
    struct view user_data; /* any bytes; may be empty */
    /* WireGuard's key for all peers. It is empty, or BOOT_PRESHARED_KEY_SIZE bytes that are not all
     * zero, since WireGuard takes zeroes to mean that there is no key. */
    struct view preshared_key;
};

/* Labels of 1 to 63 letters, digits and inner hyphens, with dots between them (RFC 1123). */
bool host_name_is_valid(struct view name);

/* STATUS_MALFORMED for whatever is not as said above. The caller wipes the bytes; the views of
 * what was parsed point into them. */
WARN_UNUSED enum status boot_data_build(const struct boot_data *data, struct bytes *ret_bytes);
WARN_UNUSED enum status boot_data_parse(struct view bytes, struct boot_data *ret_data);

/* Opens a box of BOX_BOOT_DATA. The result points into *ret_plaintext, which the caller wipes and
 * frees even after a failure. */
WARN_UNUSED enum status boot_data_open(struct view vm_key, const struct digest *vm, struct view box,
                                       struct bytes *ret_plaintext, struct boot_data *ret_data);

#endif
