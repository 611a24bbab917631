#include "lib/crypto/jwt.h"

#include "lib/crypto/sign.h"

#include <openssl/bn.h>
#include <openssl/ec.h>
#include <stdio.h>

/* ret_text holds BASE64_SIZE(bytes.size) characters. */
static void base64url_encode(struct view bytes, char *ret_text)
{
    base64_encode(bytes, ret_text);
    for (char *at = ret_text; *at; at++) {
        if (*at == '+') {
            *at = '-';
        } else if (*at == '/') {
            *at = '_';
        } else if (*at == '=') {
            *at = '\0';
        }
    }
}

struct jwt_key jwt_key_of(struct view p256_spki)
{
    const struct digest id = sha256(p256_spki);
    const uint8_t *y = p256_spki.data + P256_SPKI_SIZE - JWT_NUMBER_SIZE;
    struct jwt_key key;

    ASSERT(p256_spki.size == P256_SPKI_SIZE);
    hex_encode(digest_view(&id), key.kid);
    base64url_encode((struct view){y - JWT_NUMBER_SIZE, JWT_NUMBER_SIZE}, key.x);
    base64url_encode((struct view){y, JWT_NUMBER_SIZE}, key.y);
    return key;
}

static void write_part(struct writer *token, const char *separator, struct view part)
{
    char text[BASE64_SIZE(JWT_SIZE_MAX)];

    base64url_encode(part, text);
    writer_view(token, view_string(separator));
    writer_view(token, view_string(text));
}

/* JOSE wants r and s at a fixed width instead of DER. */
static enum status write_signature(struct writer *token, struct view der)
{
    ECDSA_SIG *signature = d2i_ECDSA_SIG(NULL, &der.data, (long)der.size);
    uint8_t numbers[2 * JWT_NUMBER_SIZE];
    const bool is_converted =
        signature && BN_bn2binpad(ECDSA_SIG_get0_r(signature), numbers, JWT_NUMBER_SIZE) > 0 &&
        BN_bn2binpad(ECDSA_SIG_get0_s(signature), numbers + JWT_NUMBER_SIZE, JWT_NUMBER_SIZE) > 0;

    ECDSA_SIG_free(signature);
    if (!is_converted) {
        return STATUS_CRYPTO;
    }
    write_part(token, ".", VIEW_OF_ARRAY(numbers));
    return STATUS_OK;
}

static enum status signing_input(const struct private_key *key, struct view claims,
                                 struct bytes *ret_input)
{
    OWN(writer) struct writer input = writer_new(JWT_SIZE_MAX);
    char header[128];

    if (claims.size > JWT_SIZE_MAX) {
        return STATUS_TOO_LARGE;
    }
    (void)snprintf(header, sizeof header, "{\"alg\":\"ES256\",\"typ\":\"JWT\",\"kid\":\"%s\"}",
                   jwt_key_of(private_key_spki(key)).kid);
    write_part(&input, "", view_string(header));
    write_part(&input, ".", claims);
    return writer_take(&input, ret_input);
}

enum status jwt_sign(const struct private_key *p256_key, struct view claims,
                     struct bytes *ret_token)
{
    OWN(writer) struct writer token = writer_new(JWT_SIZE_MAX);
    OWN(bytes) struct bytes input = {0};
    OWN(bytes) struct bytes der = {0};

    TRY(signing_input(p256_key, claims, &input));
    TRY(sign_message(p256_key, bytes_view(&input), &der));
    writer_view(&token, bytes_view(&input));
    TRY(write_signature(&token, bytes_view(&der)));
    writer_u8(&token, 0);
    return writer_take(&token, ret_token);
}
