#include "lib/crypto/gmac.h"

#include "lib/crypto/openssl_own.h"

#include <stdlib.h>

struct gmac {
    EVP_CIPHER_CTX *cipher;
};

enum status gmac_new(struct view key, struct gmac **ret_gmac)
{
    struct gmac *gmac = calloc(1, sizeof *gmac);

    ASSERT(key.size == AEAD_KEY_SIZE);
    if (!gmac || !(gmac->cipher = EVP_CIPHER_CTX_new())) {
        gmac_free(gmac);
        return STATUS_NO_MEMORY;
    }
    if (EVP_EncryptInit_ex(gmac->cipher, EVP_aes_256_gcm(), NULL, key.data, NULL) != 1) {
        gmac_free(gmac);
        return STATUS_CRYPTO;
    }
    *ret_gmac = gmac;
    return STATUS_OK;
}

void gmac_free(struct gmac *gmac)
{
    if (gmac) {
        EVP_CIPHER_CTX_free(gmac->cipher);
        free(gmac);
    }
}

enum status gmac_compute(struct gmac *gmac, struct view text, struct gmac_tag *ret_tag)
{
    static const uint8_t nonce[AEAD_NONCE_SIZE];
    int size = 0;

    ASSERT(text.size <= AEAD_SIZE_MAX);
    if (EVP_EncryptInit_ex(gmac->cipher, NULL, NULL, NULL, nonce) != 1 ||
        EVP_EncryptUpdate(gmac->cipher, NULL, &size, text.data, (int)text.size) != 1 ||
        EVP_EncryptFinal_ex(gmac->cipher, ret_tag->bytes, &size) != 1 ||
        EVP_CIPHER_CTX_ctrl(gmac->cipher, EVP_CTRL_AEAD_GET_TAG, AEAD_TAG_SIZE, ret_tag->bytes) !=
            1) {
        return STATUS_CRYPTO;
    }
    return STATUS_OK;
}
