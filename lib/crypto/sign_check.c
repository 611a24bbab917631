#include "lib/crypto/sign.h"

#include "lib/crypto/key_material.h"

#include <openssl/err.h>

enum status signature_check(const struct public_key *key, struct view message,
                            struct view signature)
{
    OWN(digest_context) EVP_MD_CTX *context = EVP_MD_CTX_new();
    int holds;

    if (!context) {
        return STATUS_NO_MEMORY;
    }
    if (EVP_DigestVerifyInit(context, NULL, algorithm_hash(public_key_algorithm(key)), NULL,
                             public_key_handle(key)) != 1) {
        return STATUS_CRYPTO;
    }
    /* For ECDSA, OpenSSL decodes the signature, encodes it again and refuses any difference: BER
     * and trailing bytes end here (a test holds it to that). */
    holds = EVP_DigestVerify(context, view_pointer(signature), signature.size,
                             view_pointer(message), message.size);
    if (holds != 1) {
        ERR_clear_error();
        return STATUS_UNTRUSTED;
    }
    return STATUS_OK;
}
