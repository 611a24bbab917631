/*
 * GHASH, the keyed hash within AES-GCM: several times as fast as SHA-256, for telling whether bytes
 * are still those that were seen before. Who does not know the key makes two texts of n blocks
 * collide with a chance of about n / 2^128. A tag gives the key away, and is as secret as it is.
 */
#ifndef TCCP_CRYPTO_GHASH_H
#define TCCP_CRYPTO_GHASH_H

#include "lib/base/bytes.h"

enum { GHASH_SIZE = 16 };

struct ghash;
struct ghash_tag {
    uint8_t bytes[GHASH_SIZE];
};

/* seed: random bytes, of which the key is made. */
WARN_UNUSED enum status ghash_new(struct view seed, struct ghash **ret_ghash);
/* NULL is fine. */
void ghash_free(struct ghash *ghash);

/* The tag of a text. */
struct ghash_tag ghash_compute(struct ghash *ghash, struct view text);

#endif
