#include "lib/crypto/keys.h"

#include "lib/crypto/key_material.h"
#include "lib/crypto/p256.h"

#include <stdlib.h>
#include <string.h>

/* RFC 5480: id-ecPublicKey, prime256v1, then the point as a BIT STRING. */
static const uint8_t p256_prefix[] = {0x30, 0x59, 0x30, 0x13, 0x06, 0x07, 0x2a, 0x86, 0x48,
                                      0xce, 0x3d, 0x02, 0x01, 0x06, 0x08, 0x2a, 0x86, 0x48,
                                      0xce, 0x3d, 0x03, 0x01, 0x07, 0x03, 0x42, 0x00};
/* RFC 8410: id-Ed25519, then the key as a BIT STRING. */
static const uint8_t ed25519_prefix[] = {0x30, 0x2a, 0x30, 0x05, 0x06, 0x03,
                                         0x2b, 0x65, 0x70, 0x03, 0x21, 0x00};
_Static_assert(sizeof p256_prefix + P256_POINT_SIZE == P256_SPKI_SIZE, "size of an encoding");
_Static_assert(sizeof ed25519_prefix + ED25519_POINT_SIZE == ED25519_SPKI_SIZE,
               "size of an encoding");

struct public_key {
    enum key_algorithm algorithm;
    EVP_PKEY *pkey;
    struct spki spki;
    struct digest id;
};

struct spki spki_of_point(enum key_algorithm algorithm, const uint8_t *point)
{
    struct spki spki = {.size = 0};

    switch (algorithm) {
    case KEY_ECDSA_P256:
        memcpy(spki.bytes, p256_prefix, sizeof p256_prefix);
        memcpy(spki.bytes + sizeof p256_prefix, point, P256_POINT_SIZE);
        spki.size = P256_SPKI_SIZE;
        break;
    case KEY_ED25519:
        memcpy(spki.bytes, ed25519_prefix, sizeof ed25519_prefix);
        memcpy(spki.bytes + sizeof ed25519_prefix, point, ED25519_POINT_SIZE);
        spki.size = ED25519_SPKI_SIZE;
        break;
    }
    return spki;
}

void public_key_free(struct public_key *key)
{
    if (key) {
        EVP_PKEY_free(key->pkey);
        free(key);
    }
}

/*
 * RFC 8032 keys that must not be taken: y >= p = 2^255 - 19 (another encoding of a smaller y), and
 * the points of order 1, 2, 4 and 8, under which anybody can make signatures that hold.
 */
static bool ed25519_point_good(const uint8_t point[ED25519_POINT_SIZE])
{
    static const uint8_t small_order[][ED25519_POINT_SIZE] = {
        {0},    /* order 4 */
        {0x01}, /* order 1 */
        {0xec, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
         0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
         0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f}, /* order 2 */
        {0x26, 0xe8, 0x95, 0x8f, 0xc2, 0xb2, 0x27, 0xb0, 0x45, 0xc3, 0xf4,
         0x89, 0xf2, 0xef, 0x98, 0xf0, 0xd5, 0xdf, 0xac, 0x05, 0xd3, 0xc6,
         0x33, 0x39, 0xb1, 0x38, 0x02, 0x88, 0x6d, 0x53, 0xfc, 0x05}, /* order 8 */
        {0xc7, 0x17, 0x6a, 0x70, 0x3d, 0x4d, 0xd8, 0x4f, 0xba, 0x3c, 0x0b,
         0x76, 0x0d, 0x10, 0x67, 0x0f, 0x2a, 0x20, 0x53, 0xfa, 0x2c, 0x39,
         0xcc, 0xc6, 0x4e, 0xc7, 0xfd, 0x77, 0x92, 0xac, 0x03, 0x7a}, /* order 8 */
    };
    uint8_t y[ED25519_POINT_SIZE];
    bool middle_is_ones = true;

    memcpy(y, point, sizeof y);
    y[31] &= 0x7f; /* the sign of x */
    for (size_t i = 1; i < 31; i++) {
        middle_is_ones = middle_is_ones && y[i] == 0xff;
    }
    if (middle_is_ones && y[31] == 0x7f && y[0] >= 0xed) {
        return false;
    }
    for (size_t i = 0; i < ARRAY_SIZE(small_order); i++) {
        if (memcmp(y, small_order[i], sizeof y) == 0) {
            return false;
        }
    }
    return true;
}

static enum status public_key_of_point(enum key_algorithm algorithm, const uint8_t *point,
                                       struct public_key **ret_key)
{
    OWN(public_key) struct public_key *key = calloc(1, sizeof *key);

    if (!key) {
        return STATUS_NO_MEMORY;
    }
    key->algorithm = algorithm;
    switch (algorithm) {
    case KEY_ECDSA_P256:
        TRY(p256_public_pkey(point, &key->pkey));
        break;
    case KEY_ED25519:
        if (!ed25519_point_good(point)) {
            return STATUS_MALFORMED;
        }
        key->pkey = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, point, ED25519_POINT_SIZE);
        if (!key->pkey) {
            return STATUS_CRYPTO;
        }
        break;
    }
    key->spki = spki_of_point(algorithm, point);
    key->id = sha256(public_key_spki(key));
    *ret_key = TAKE(key);
    return STATUS_OK;
}

/* The rest of a view that begins with the prefix and has exactly `size` bytes after it, or NULL. */
static const uint8_t *after_prefix(struct view view, struct view prefix, size_t size)
{
    if (view.size != prefix.size + size || memcmp(view.data, prefix.data, prefix.size) != 0) {
        return NULL;
    }
    return view.data + prefix.size;
}

enum status public_key_parse(struct view spki, struct public_key **ret_key)
{
    const uint8_t *point = after_prefix(spki, VIEW_OF_ARRAY(p256_prefix), P256_POINT_SIZE);

    if (point) {
        return public_key_parse_point((struct view){point, P256_POINT_SIZE}, ret_key);
    }
    point = after_prefix(spki, VIEW_OF_ARRAY(ed25519_prefix), ED25519_POINT_SIZE);
    return point ? public_key_of_point(KEY_ED25519, point, ret_key) : STATUS_MALFORMED;
}

enum status public_key_parse_point(struct view point, struct public_key **ret_key)
{
    if (point.size != P256_POINT_SIZE) {
        return STATUS_MALFORMED;
    }
    return public_key_of_point(KEY_ECDSA_P256, point.data, ret_key);
}

enum key_algorithm public_key_algorithm(const struct public_key *key)
{
    return key->algorithm;
}

struct view public_key_spki(const struct public_key *key)
{
    return (struct view){key->spki.bytes, key->spki.size};
}

struct digest public_key_id(const struct public_key *key)
{
    return key->id;
}

struct evp_pkey_st *public_key_handle(const struct public_key *key)
{
    return key->pkey;
}
