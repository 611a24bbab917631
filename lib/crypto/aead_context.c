#include "lib/crypto/aead_context.h"

#include "lib/crypto/openssl_own.h"

#include <stdlib.h>
#include <string.h>

struct aead_context {
    EVP_CIPHER_CTX *cipher;
};

enum status aead_context_new(struct view key, struct aead_context **ret_context)
{
    OWN(aead_context) struct aead_context *context = calloc(1, sizeof *context);

    ASSERT(key.size == AEAD_KEY_SIZE);
    if (!context || !(context->cipher = EVP_CIPHER_CTX_new())) {
        return STATUS_NO_MEMORY;
    }
    if (EVP_CipherInit_ex(context->cipher, EVP_aes_256_gcm(), NULL, key.data, NULL, 1) != 1) {
        return STATUS_CRYPTO;
    }
    *ret_context = TAKE(context);
    return STATUS_OK;
}

void aead_context_free(struct aead_context *context)
{
    if (context) {
        EVP_CIPHER_CTX_free(context->cipher);
        free(context);
    }
}

/* GCM runs AES forwards in both directions, so one schedule serves both. */
static bool run(EVP_CIPHER_CTX *cipher, const uint8_t *nonce, struct view text, uint8_t *ret_text,
                int encrypt)
{
    int size = 0;

    ASSERT(text.size > 0 && text.size <= AEAD_SIZE_MAX);
    return EVP_CipherInit_ex(cipher, NULL, NULL, NULL, nonce, encrypt) == 1 &&
           EVP_CipherUpdate(cipher, ret_text, &size, text.data, (int)text.size) == 1 &&
           (size_t)size == text.size;
}

enum status aead_context_seal(struct aead_context *context, const uint8_t nonce[AEAD_NONCE_SIZE],
                              struct view plaintext, uint8_t *ret_ciphertext,
                              uint8_t ret_tag[AEAD_TAG_SIZE])
{
    int size = 0;

    if (!run(context->cipher, nonce, plaintext, ret_ciphertext, 1) ||
        EVP_CipherFinal_ex(context->cipher, ret_tag, &size) != 1 || size != 0 ||
        EVP_CIPHER_CTX_ctrl(context->cipher, EVP_CTRL_AEAD_GET_TAG, AEAD_TAG_SIZE, ret_tag) != 1) {
        return STATUS_CRYPTO;
    }
    return STATUS_OK;
}

enum status aead_context_open(struct aead_context *context, const uint8_t nonce[AEAD_NONCE_SIZE],
                              struct view ciphertext, const uint8_t tag[AEAD_TAG_SIZE],
                              uint8_t *ret_plaintext)
{
    uint8_t expected[AEAD_TAG_SIZE], nothing[AEAD_TAG_SIZE];
    enum status status = STATUS_OK;
    int size = 0;

    memcpy(expected, tag, sizeof expected);
    if (!run(context->cipher, nonce, ciphertext, ret_plaintext, 0) ||
        EVP_CIPHER_CTX_ctrl(context->cipher, EVP_CTRL_AEAD_SET_TAG, AEAD_TAG_SIZE, expected) != 1) {
        status = STATUS_CRYPTO;
    } else if (EVP_CipherFinal_ex(context->cipher, nothing, &size) != 1) {
        status = STATUS_UNTRUSTED;
    }
    if (status != STATUS_OK) {
        secret_wipe(ret_plaintext, ciphertext.size);
    }
    return status;
}
