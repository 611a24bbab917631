/* Keys of Curve25519 as raw bytes: X25519 (RFC 7748), and Ed25519 (RFC 8032) where no
 * SubjectPublicKeyInfo is wanted. */
#ifndef TCCP_CRYPTO_CURVE25519_H
#define TCCP_CRYPTO_CURVE25519_H

#include "lib/crypto/keys.h"

enum { CURVE25519_SIZE = 32 }; /* of a seed, a scalar and a point */

/* The public halves of a seed and of a scalar. */
WARN_UNUSED enum status ed25519_public(struct view seed, uint8_t ret_point[CURVE25519_SIZE]);
WARN_UNUSED enum status x25519_public(struct view scalar, uint8_t ret_point[CURVE25519_SIZE]);
/* STATUS_MALFORMED for a point of small order. */
WARN_UNUSED enum status x25519_agree(struct view scalar, const uint8_t point[CURVE25519_SIZE],
                                     struct secret *ret_shared);

/* The X25519 key that an Ed25519 key is equivalent to: the same scalar (RFC 8032, section 5.1.5),
 * and its point by the map of RFC 7748, section 4.1. */
WARN_UNUSED enum status x25519_scalar_of_ed25519(const struct private_key *key,
                                                 struct secret *ret_scalar);
WARN_UNUSED enum status x25519_public_of_ed25519(const struct public_key *key,
                                                 uint8_t ret_point[CURVE25519_SIZE]);

#endif
