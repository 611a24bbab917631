/*
 * The keys with which a closed node unwraps its volume's key (lib/appliance/volume.h). They travel
 * in RegisterAccepted, as `u64 epoch | u16 size, sealed keys` for each epoch so far. What is sealed
 * to the TK of that registration is one or two of
 *
 *     SHA-256 of an EK's name | key
 */
#ifndef TCCP_PROTOCOL_VOLUME_KEYS_H
#define TCCP_PROTOCOL_VOLUME_KEYS_H

#include "lib/appliance/volume.h"
#include "lib/base/canonical.h"
#include "lib/crypto/hpke.h"

/* The node's own, and that of the TPM which it replaces. */
enum { VOLUME_KEY_COUNT_MAX = 2 };

struct volume_keys {
    struct secret plaintext; /* The wrappings point into it. */
    struct volume_wrapping wrappings[VOLUME_KEY_COUNT_MAX];
    size_t count;
};
void volume_keys_free(struct volume_keys *keys);
DEFINE_OWN_VALUE(volume_keys, volume_keys_free)

/* Copies the key. `keys` starts as zeroes. */
WARN_UNUSED enum status volume_keys_add(struct volume_keys *keys, const struct digest *ek,
                                        struct view key);

/* Sealing appends to the list. Opening returns STATUS_NOT_FOUND if the list lacks the epoch, and
 * STATUS_UNTRUSTED for another TK or perimeter. */
WARN_UNUSED enum status volume_keys_seal(const struct volume_keys *keys, const struct scope *scope,
                                         struct view tk_kem,
                                         const uint8_t entropy[HPKE_ENTROPY_SIZE],
                                         struct writer *list);
WARN_UNUSED enum status volume_keys_open(struct view list, const struct scope *scope,
                                         const struct private_key *tk_kem,
                                         struct volume_keys *ret_keys);

#endif
