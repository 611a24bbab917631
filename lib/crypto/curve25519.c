#include "lib/crypto/curve25519.h"

#include "lib/crypto/openssl_own.h"

#include <string.h>

DEFINE_OWN_OPENSSL(numbers, BN_CTX, BN_CTX_free)

static enum status public_of(int type, struct view private_key, uint8_t ret_point[CURVE25519_SIZE])
{
    OWN(pkey)
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(type, NULL, private_key.data, private_key.size);
    size_t size = CURVE25519_SIZE;

    return key && EVP_PKEY_get_raw_public_key(key, ret_point, &size) == 1 ? STATUS_OK
                                                                          : STATUS_CRYPTO;
}

enum status ed25519_public(struct view seed, uint8_t ret_point[CURVE25519_SIZE])
{
    return public_of(EVP_PKEY_ED25519, seed, ret_point);
}

enum status x25519_public(struct view scalar, uint8_t ret_point[CURVE25519_SIZE])
{
    return public_of(EVP_PKEY_X25519, scalar, ret_point);
}

enum status x25519_agree(struct view scalar, const uint8_t point[CURVE25519_SIZE],
                         struct secret *ret_shared)
{
    OWN(pkey)
    EVP_PKEY *own = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, scalar.data, scalar.size);
    OWN(pkey)
    EVP_PKEY *peer = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, point, CURVE25519_SIZE);
    OWN(pkey_context) EVP_PKEY_CTX *context = own ? EVP_PKEY_CTX_new(own, NULL) : NULL;
    OWN(secret) struct secret shared = {0};
    size_t size = CURVE25519_SIZE;

    TRY(secret_new(CURVE25519_SIZE, &shared));
    if (!context || !peer || EVP_PKEY_derive_init(context) != 1 ||
        EVP_PKEY_derive_set_peer(context, peer) != 1) {
        return STATUS_CRYPTO;
    }
    /* OpenSSL refuses a result of zeroes. */
    if (EVP_PKEY_derive(context, shared.data, &size) != 1) {
        return STATUS_MALFORMED;
    }
    *ret_shared = TAKE(shared);
    return STATUS_OK;
}

enum status x25519_scalar_of_ed25519(const struct private_key *key, struct secret *ret_scalar)
{
    OWN(secret) struct secret seed = {0};
    OWN(secret) struct secret hash = {0};
    size_t size = CURVE25519_SIZE;

    ASSERT(private_key_algorithm(key) == KEY_ED25519);
    TRY(secret_new(CURVE25519_SIZE, &seed));
    TRY(secret_new(EVP_MAX_MD_SIZE, &hash));
    if (EVP_PKEY_get_raw_private_key(private_key_handle(key), seed.data, &size) != 1 ||
        EVP_Digest(seed.data, seed.size, hash.data, NULL, EVP_sha512(), NULL) != 1) {
        return STATUS_CRYPTO;
    }
    /* X25519 clamps it as Ed25519 does. */
    return secret_copy((struct view){hash.data, CURVE25519_SIZE}, ret_scalar);
}

/* u = (1 + y) / (1 - y) modulo 2^255 - 19. Only the neutral element has y = 1, and is no key. */
enum status x25519_public_of_ed25519(const struct public_key *key,
                                     uint8_t ret_point[CURVE25519_SIZE])
{
    const struct view spki = public_key_spki(key);
    OWN(numbers) BN_CTX *numbers = BN_CTX_new();
    uint8_t encoded[CURVE25519_SIZE];
    BIGNUM *prime, *y, *u;

    ASSERT(public_key_algorithm(key) == KEY_ED25519);
    if (!numbers) {
        return STATUS_NO_MEMORY;
    }
    memcpy(encoded, spki.data + spki.size - sizeof encoded, sizeof encoded);
    encoded[CURVE25519_SIZE - 1] &= 0x7f; /* the sign of x */
    BN_CTX_start(numbers);
    prime = BN_CTX_get(numbers);
    y = BN_CTX_get(numbers);
    u = BN_CTX_get(numbers);
    return u && BN_set_bit(prime, 255) && BN_sub_word(prime, 19) &&
                   BN_lebin2bn(encoded, sizeof encoded, y) &&
                   BN_mod_sub(u, BN_value_one(), y, prime, numbers) &&
                   BN_mod_inverse(u, u, prime, numbers) && BN_add_word(y, 1) &&
                   BN_mod_mul(u, u, y, prime, numbers) &&
                   BN_bn2lebinpad(u, ret_point, CURVE25519_SIZE) == CURVE25519_SIZE
               ? STATUS_OK
               : STATUS_CRYPTO;
}
