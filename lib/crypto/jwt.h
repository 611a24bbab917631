/* Signs JSON Web Tokens with ES256 (RFC 7515, 7518 and 7519). TCCP itself never reads one. */
#ifndef TCCP_CRYPTO_JWT_H
#define TCCP_CRYPTO_JWT_H

#include "lib/base/text.h"
#include "lib/crypto/keys.h"

enum { JWT_SIZE_MAX = 3072, JWT_NUMBER_SIZE = 32 };

/* The members of a JSON Web Key that differ between P-256 keys. */
struct jwt_key {
    char kid[HEX_SIZE(SHA256_SIZE)];
    char x[BASE64_SIZE(JWT_NUMBER_SIZE)], y[BASE64_SIZE(JWT_NUMBER_SIZE)];
};
struct jwt_key jwt_key_of(struct view p256_spki);

/* Returns the token with a terminating NUL. The signed bytes always begin with "eyJ". */
WARN_UNUSED enum status jwt_sign(const struct private_key *p256_key, struct view claims,
                                 struct bytes *ret_token);

#endif
