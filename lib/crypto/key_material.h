/* What keys are made of. Not for use outside lib/crypto. */
#ifndef TCCP_CRYPTO_KEY_MATERIAL_H
#define TCCP_CRYPTO_KEY_MATERIAL_H

#include "lib/crypto/keys.h"
#include "lib/crypto/openssl_own.h"

enum { ED25519_POINT_SIZE = 32 };

/* A SubjectPublicKeyInfo. */
struct spki {
    uint8_t bytes[SPKI_SIZE_MAX];
    size_t size;
};
struct spki spki_of_point(enum key_algorithm algorithm, const uint8_t *point);

/* Makes a key of a pkey that must be P-256 or Ed25519 with a private half; consumes the pkey on
 * success only. STATUS_UNSUPPORTED for another kind of key. */
WARN_UNUSED enum status private_key_wrap(EVP_PKEY *pkey, struct private_key **ret_key);
/* The key whose scalar these 32 bytes are; STATUS_MALFORMED unless 0 < scalar < order. */
WARN_UNUSED enum status private_key_of_scalar(const uint8_t scalar[32],
                                              struct private_key **ret_key);

/* Ed25519 hashes by itself (RFC 8032, section 5.1.6). */
static inline const EVP_MD *algorithm_hash(enum key_algorithm algorithm)
{
    return algorithm == KEY_ED25519 ? NULL : EVP_sha256();
}

/* OpenSSL wants a pointer even for nothing. */
static inline const uint8_t *view_pointer(struct view view)
{
    return view.data ? view.data : (const uint8_t *)"";
}

#endif
