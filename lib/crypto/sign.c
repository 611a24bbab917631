#include "lib/crypto/sign.h"

#include "lib/crypto/key_material.h"

#include <stdlib.h>

enum status sign_message(const struct private_key *key, struct view message,
                         struct bytes *ret_signature)
{
    OWN(digest_context) EVP_MD_CTX *context = EVP_MD_CTX_new();
    OWN(bytes)
    struct bytes signature = {.data = malloc(SIGNATURE_SIZE_MAX), .size = SIGNATURE_SIZE_MAX};

    if (!context || !signature.data) {
        return STATUS_NO_MEMORY;
    }
    if (EVP_DigestSignInit(context, NULL, algorithm_hash(private_key_algorithm(key)), NULL,
                           private_key_handle(key)) != 1 ||
        EVP_DigestSign(context, signature.data, &signature.size, view_pointer(message),
                       message.size) != 1) {
        return STATUS_CRYPTO;
    }
    *ret_signature = TAKE(signature);
    return STATUS_OK;
}
