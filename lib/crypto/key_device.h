/* P-256 keys whose private half stays in a device, such as a smart card. */
#ifndef TCCP_CRYPTO_KEY_DEVICE_H
#define TCCP_CRYPTO_KEY_DEVICE_H

#include "lib/crypto/keys.h"

enum { P256_NUMBER_SIZE = 32 };

/* Each function returns STATUS_IO if the device fails. */
struct key_device {
    /* ECDSA. The result is r followed by s. */
    enum status (*sign)(void *argument, const struct digest *digest,
                        uint8_t ret_signature[2 * P256_NUMBER_SIZE]);
    /* ECDH. The result is the x coordinate. */
    enum status (*agree)(void *argument, const uint8_t peer[P256_POINT_SIZE],
                         uint8_t ret_shared[P256_NUMBER_SIZE]);
    void *argument;
};

/* The device must outlive the key. Such a key signs and agrees, but has no handle and no PEM. Each
 * signature is verified, because the device may hold another key than the public half suggests. */
WARN_UNUSED enum status private_key_of_device(const struct public_key *public_half,
                                              const struct key_device *device,
                                              struct private_key **ret_key);
/* Returns NULL for a key in memory. */
const struct key_device *private_key_device(const struct private_key *key);

#endif
