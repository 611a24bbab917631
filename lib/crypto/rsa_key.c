#include "lib/crypto/rsa_key.h"

#include "lib/crypto/openssl_own.h"

#include <openssl/core_names.h>
#include <openssl/pem.h>

DEFINE_OWN_OPENSSL(bio, BIO, BIO_free)

enum status rsa_key_generate(uint8_t ret_modulus[RSA_KEY_MODULUS_SIZE], struct secret *ret_pem)
{
    OWN(pkey)
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)RSA_KEY_MODULUS_SIZE * 8);
    OWN(bio) BIO *bio = BIO_new(BIO_s_secmem());
    OWN(secret_number) BIGNUM *modulus = NULL;
    char *text = NULL;
    long size;

    if (!key || !bio || EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_RSA_N, &modulus) != 1 ||
        BN_bn2binpad(modulus, ret_modulus, RSA_KEY_MODULUS_SIZE) != RSA_KEY_MODULUS_SIZE ||
        PEM_write_bio_PrivateKey_traditional(bio, key, NULL, NULL, 0, NULL, NULL) != 1) {
        return STATUS_CRYPTO;
    }
    size = BIO_get_mem_data(bio, &text);
    return size > 0 ? secret_copy((struct view){(const uint8_t *)text, (size_t)size}, ret_pem)
                    : STATUS_CRYPTO;
}
