#include "lib/crypto/keys.h"

#include "lib/crypto/hpke_kdf.h"
#include "lib/crypto/key_device.h"
#include "lib/crypto/key_material.h"
#include "lib/crypto/p256.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/obj_mac.h>

#include <stdlib.h>
#include <string.h>

enum { SCALAR_SIZE = 32, DERIVE_CANDIDATES_MAX = 256 };

struct private_key {
    enum key_algorithm algorithm;
    EVP_PKEY *pkey; /* NULL if there is a device. */
    const struct key_device *device;
    struct spki spki;
};

void private_key_free(struct private_key *key)
{
    if (key) {
        EVP_PKEY_free(key->pkey);
        free(key);
    }
}

enum status private_key_wrap(EVP_PKEY *pkey, struct private_key **ret_key)
{
    OWN(private_key) struct private_key *key = calloc(1, sizeof *key);
    uint8_t point[P256_POINT_SIZE];
    size_t size = 0;

    if (!key) {
        return STATUS_NO_MEMORY;
    }
    if (EVP_PKEY_is_a(pkey, "EC")) {
        char group[32];

        if (EVP_PKEY_get_group_name(pkey, group, sizeof group, &size) != 1 ||
            strcmp(group, SN_X9_62_prime256v1) != 0) {
            return STATUS_UNSUPPORTED;
        }
        key->algorithm = KEY_ECDSA_P256;
        if (EVP_PKEY_get_octet_string_param(pkey, OSSL_PKEY_PARAM_PUB_KEY, point, sizeof point,
                                            &size) != 1 ||
            size != P256_POINT_SIZE || point[0] != 0x04) {
            return STATUS_CRYPTO;
        }
    } else if (EVP_PKEY_is_a(pkey, "ED25519")) {
        size = sizeof point;
        key->algorithm = KEY_ED25519;
        if (EVP_PKEY_get_raw_public_key(pkey, point, &size) != 1 || size != ED25519_POINT_SIZE) {
            return STATUS_CRYPTO;
        }
    } else {
        return STATUS_UNSUPPORTED;
    }
    key->spki = spki_of_point(key->algorithm, point);
    key->pkey = pkey;
    *ret_key = TAKE(key);
    return STATUS_OK;
}

enum status private_key_of_device(const struct public_key *public_half,
                                  const struct key_device *device, struct private_key **ret_key)
{
    const struct view spki = public_key_spki(public_half);
    struct private_key *key = calloc(1, sizeof *key);

    ASSERT(public_key_algorithm(public_half) == KEY_ECDSA_P256);
    if (!key) {
        return STATUS_NO_MEMORY;
    }
    key->algorithm = KEY_ECDSA_P256;
    key->device = device;
    key->spki = spki_of_point(KEY_ECDSA_P256, spki.data + spki.size - P256_POINT_SIZE);
    *ret_key = key;
    return STATUS_OK;
}

const struct key_device *private_key_device(const struct private_key *key)
{
    return key->device;
}

enum status private_key_generate(enum key_algorithm algorithm, struct private_key **ret_key)
{
    OWN(pkey) EVP_PKEY *pkey = NULL;

    switch (algorithm) {
    case KEY_ECDSA_P256:
        pkey = EVP_EC_gen(SN_X9_62_prime256v1);
        break;
    case KEY_ED25519:
        pkey = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
        break;
    }
    if (!pkey) {
        return STATUS_CRYPTO;
    }
    TRY(private_key_wrap(pkey, ret_key));
    pkey = NULL;
    return STATUS_OK;
}

static enum status pair_pkey(const uint8_t point[P256_POINT_SIZE], const BIGNUM *scalar,
                             EVP_PKEY **ret_pkey)
{
    OWN(param_builder) OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    OWN(pkey_context) EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
    OWN(params) OSSL_PARAM *params = NULL;

    if (!builder || !context) {
        return STATUS_NO_MEMORY;
    }
    if (OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, SN_X9_62_prime256v1,
                                        0) != 1 ||
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point,
                                         P256_POINT_SIZE) != 1 ||
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_PRIV_KEY, scalar) != 1 ||
        !(params = OSSL_PARAM_BLD_to_param(builder)) || EVP_PKEY_fromdata_init(context) != 1 ||
        EVP_PKEY_fromdata(context, ret_pkey, EVP_PKEY_KEYPAIR, params) != 1) {
        ERR_clear_error();
        return STATUS_CRYPTO;
    }
    return STATUS_OK;
}

enum status private_key_of_scalar(const uint8_t scalar[SCALAR_SIZE], struct private_key **ret_key)
{
    const EC_GROUP *group = p256_group();
    OWN(secret_number) BIGNUM *number = BN_secure_new();
    OWN(point) EC_POINT *public = group ? EC_POINT_new(group) : NULL;
    OWN(pkey) EVP_PKEY *pkey = NULL;
    uint8_t point[P256_POINT_SIZE];

    if (!public || !number || !BN_bin2bn(scalar, SCALAR_SIZE, number)) {
        return STATUS_NO_MEMORY;
    }
    BN_set_flags(number, BN_FLG_CONSTTIME);
    if (BN_is_zero(number) || BN_cmp(number, EC_GROUP_get0_order(group)) >= 0) {
        return STATUS_MALFORMED;
    }
    if (EC_POINT_mul(group, public, number, NULL, NULL, NULL) != 1 ||
        EC_POINT_point2oct(group, public, POINT_CONVERSION_UNCOMPRESSED, point, sizeof point,
                           NULL) != sizeof point) {
        return STATUS_CRYPTO;
    }
    TRY(pair_pkey(point, number, &pkey));
    TRY(private_key_wrap(pkey, ret_key));
    pkey = NULL;
    return STATUS_OK;
}

/* DeriveKeyPair: candidates until one is a scalar; the second is needed once in 2^32 keys. */
enum status private_key_derive_p256(struct view ikm, struct private_key **ret_key)
{
    struct digest prk;
    uint8_t scalar[SCALAR_SIZE];
    enum status status = STATUS_MALFORMED;

    ASSERT(ikm.size >= SCALAR_SIZE);
    prk = hpke_labeled_extract(HPKE_KEM_SUITE, (struct view){0}, "dkp_prk", ikm);
    for (unsigned i = 0; i < DERIVE_CANDIDATES_MAX && status == STATUS_MALFORMED; i++) {
        uint8_t counter = (uint8_t)i;

        hpke_labeled_expand(HPKE_KEM_SUITE, &prk, "candidate", (struct view){&counter, 1}, scalar,
                            sizeof scalar);
        status = private_key_of_scalar(scalar, ret_key);
    }
    secret_wipe(&prk, sizeof prk);
    secret_wipe(scalar, sizeof scalar);
    return status == STATUS_MALFORMED ? STATUS_CRYPTO : status;
}

enum key_algorithm private_key_algorithm(const struct private_key *key)
{
    return key->algorithm;
}

enum status private_key_public(const struct private_key *key, struct public_key **ret_public_key)
{
    return public_key_parse(private_key_spki(key), ret_public_key);
}

struct view private_key_spki(const struct private_key *key)
{
    return (struct view){key->spki.bytes, key->spki.size};
}

void private_key_point(const struct private_key *key, uint8_t ret_point[P256_POINT_SIZE])
{
    ASSERT(key->algorithm == KEY_ECDSA_P256);
    memcpy(ret_point, key->spki.bytes + P256_SPKI_SIZE - P256_POINT_SIZE, P256_POINT_SIZE);
}

struct evp_pkey_st *private_key_handle(const struct private_key *key)
{
    ASSERT(!key->device);
    return key->pkey;
}

enum status private_key_agree(const struct private_key *key, const struct public_key *peer,
                              struct secret *ret_shared)
{
    OWN(pkey_context) EVP_PKEY_CTX *context = NULL;
    OWN(secret) struct secret shared = {0};
    size_t size = SCALAR_SIZE;

    ASSERT(key->algorithm == KEY_ECDSA_P256 && public_key_algorithm(peer) == KEY_ECDSA_P256);
    TRY(secret_new(SCALAR_SIZE, &shared));
    if (key->device) {
        const uint8_t *point = public_key_spki(peer).data + P256_SPKI_SIZE - P256_POINT_SIZE;

        TRY(key->device->agree(key->device->argument, point, shared.data));
        *ret_shared = TAKE(shared);
        return STATUS_OK;
    }
    context = EVP_PKEY_CTX_new_from_pkey(NULL, key->pkey, NULL);
    if (!context) {
        return STATUS_NO_MEMORY;
    }
    if (EVP_PKEY_derive_init(context) != 1 ||
        EVP_PKEY_derive_set_peer(context, public_key_handle(peer)) != 1 ||
        EVP_PKEY_derive(context, shared.data, &size) != 1 || size != SCALAR_SIZE) {
        return STATUS_CRYPTO;
    }
    *ret_shared = TAKE(shared);
    return STATUS_OK;
}
