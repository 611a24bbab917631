#include "lib/disk/store_keys.h"

#include "lib/crypto/kdf.h"
#include "lib/disk/store_bytes.h"

#include <string.h>

enum status store_keys_init(struct store_keys *keys, struct view layer_key)
{
    ASSERT(layer_key.size == STORE_KEY_SIZE);
    TRY(secret_copy(layer_key, &keys->layer));
    return hkdf_secret(layer_key, (struct view){0}, view_string("tccp-store-mac"), SHA256_SIZE,
                       &keys->mac);
}

void store_keys_free(struct store_keys *keys)
{
    for (size_t i = 0; i < STORE_CIPHER_COUNT; i++) {
        aead_context_free(TAKE(keys->ciphers[i].context));
    }
    secret_free(&keys->layer);
    secret_free(&keys->mac);
}

static bool cipher_is_of(const struct store_cipher *cipher, const struct store_key_id *id)
{
    return cipher->context && memcmp(cipher->key.bytes, id->bytes, sizeof id->bytes) == 0;
}

/* Brings that writer's cipher to the front. */
static enum status choose_cipher(struct store_keys *keys, const struct store_key_id *id)
{
    struct store_cipher chosen;
    size_t at = 0;

    while (at < STORE_CIPHER_COUNT - 1 && !cipher_is_of(&keys->ciphers[at], id)) {
        at++;
    }
    chosen = keys->ciphers[at];
    if (!cipher_is_of(&chosen, id)) {
        OWN(secret) struct secret key = {0};

        TRY(hkdf_secret(secret_view(&keys->layer), VIEW_OF_ARRAY(id->bytes),
                        view_string("tccp-store-blocks"), AEAD_KEY_SIZE, &key));
        TRY(aead_context_new(secret_view(&key), &chosen.context));
        chosen.key = *id;
        aead_context_free(keys->ciphers[at].context);
    }
    memmove(&keys->ciphers[1], &keys->ciphers[0], at * sizeof chosen);
    keys->ciphers[0] = chosen;
    return STATUS_OK;
}

static void make_nonce(uint64_t sequence, uint64_t block, uint8_t ret_nonce[AEAD_NONCE_SIZE])
{
    struct writer writer = store_writer_at(ret_nonce, AEAD_NONCE_SIZE);

    writer_u64(&writer, sequence);
    writer_u32(&writer, (uint32_t)block);
    ASSERT(writer.size == AEAD_NONCE_SIZE);
}

enum status store_keys_encrypt(struct store_keys *keys, uint64_t block, struct store_seal *seal,
                               const uint8_t *plaintext, uint8_t *ret_ciphertext)
{
    uint8_t nonce[AEAD_NONCE_SIZE];

    TRY(choose_cipher(keys, &seal->key));
    make_nonce(seal->sequence, block, nonce);
    return aead_context_seal(keys->ciphers[0].context, nonce,
                             (struct view){plaintext, STORE_BLOCK_SIZE}, ret_ciphertext, seal->tag);
}

enum status store_keys_decrypt(struct store_keys *keys, uint64_t block,
                               const struct store_seal *seal, const uint8_t *ciphertext,
                               uint8_t *ret_plaintext)
{
    uint8_t nonce[AEAD_NONCE_SIZE];

    TRY(choose_cipher(keys, &seal->key));
    make_nonce(seal->sequence, block, nonce);
    return aead_context_open(keys->ciphers[0].context, nonce,
                             (struct view){ciphertext, STORE_BLOCK_SIZE}, seal->tag, ret_plaintext);
}
