/* The keys that come from a layer's key, and the blocks under them (docs/internals/disk-engine.md,
 * "Keys"). */
#ifndef TCCP_DISK_STORE_KEYS_H
#define TCCP_DISK_STORE_KEYS_H

#include "lib/crypto/aead_context.h"
#include "lib/disk/store.h"

enum { STORE_KEY_ID_SIZE = 16, STORE_CIPHER_COUNT = 16 };

/* Names a writer's key: the beginning of its mark's MAC, which covers the salt. */
struct store_key_id {
    uint8_t bytes[STORE_KEY_ID_SIZE];
};

/* What opens one version of one block. */
struct store_seal {
    uint8_t tag[AEAD_TAG_SIZE];
    struct store_key_id key;
    uint64_t sequence; /* of its write; 0: the block was never written */
    uint64_t place;    /* the block of the file `data` that holds it */
};

struct store_keys {
    struct secret layer, mac;
    /* Of the writers whose blocks were last met, the latest first. */
    struct store_cipher {
        struct store_key_id key;
        struct aead_context *context;
    } ciphers[STORE_CIPHER_COUNT];
};

/* Of zeroed keys, which are to be freed even if it fails. */
WARN_UNUSED enum status store_keys_init(struct store_keys *keys, struct view layer_key);
void store_keys_free(struct store_keys *keys);

/* Encrypts one block under the seal's key and sequence, and fills in its tag. A sequence serves one
 * attempt to write, of at most 2^32 blocks in a row. */
WARN_UNUSED enum status store_keys_encrypt(struct store_keys *keys, uint64_t block,
                                           struct store_seal *seal, const uint8_t *plaintext,
                                           uint8_t *ret_ciphertext);
/* STATUS_UNTRUSTED: the ciphertext is not the seal's. */
WARN_UNUSED enum status store_keys_decrypt(struct store_keys *keys, uint64_t block,
                                           const struct store_seal *seal, const uint8_t *ciphertext,
                                           uint8_t *ret_plaintext);

#endif
