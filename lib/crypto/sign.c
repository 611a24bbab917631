#include "lib/crypto/sign.h"

#include "lib/crypto/der.h"
#include "lib/crypto/key_device.h"
#include "lib/crypto/key_material.h"

#include <stdlib.h>

/* DER wants the shortest form of a number that does not look negative. */
static void number_put(struct writer *writer, const uint8_t number[P256_NUMBER_SIZE])
{
    const size_t mark = der_begin(writer, DER_INTEGER);
    size_t skip = 0;

    while (skip < P256_NUMBER_SIZE - 1 && number[skip] == 0) {
        skip++;
    }
    if (number[skip] & 0x80) {
        writer_u8(writer, 0);
    }
    writer_view(writer, (struct view){number + skip, P256_NUMBER_SIZE - skip});
    der_end(writer, mark);
}

static enum status sign_in_device(const struct private_key *key, struct view message,
                                  struct bytes *ret_signature)
{
    const struct key_device *device = private_key_device(key);
    const struct digest digest = sha256(message);
    OWN(writer) struct writer writer = writer_new(2UL * SIGNATURE_SIZE_MAX);
    OWN(public_key) struct public_key *public_half = NULL;
    OWN(bytes) struct bytes signature = {0};
    uint8_t numbers[2 * P256_NUMBER_SIZE] = {0};
    const size_t mark = der_begin(&writer, DER_SEQUENCE);

    TRY(device->sign(device->argument, &digest, numbers));
    number_put(&writer, numbers);
    number_put(&writer, numbers + P256_NUMBER_SIZE);
    der_end(&writer, mark);
    TRY(writer_take(&writer, &signature));
    TRY(private_key_public(key, &public_half));
    TRY(signature_check(public_half, message, bytes_view(&signature)));
    *ret_signature = TAKE(signature);
    return STATUS_OK;
}

static enum status sign_in_memory(const struct private_key *key, struct view message,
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

enum status sign_message(const struct private_key *key, struct view message,
                         struct bytes *ret_signature)
{
    return private_key_device(key) ? sign_in_device(key, message, ret_signature)
                                   : sign_in_memory(key, message, ret_signature);
}
