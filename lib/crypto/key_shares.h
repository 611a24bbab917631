/*
 * Shamir's secret sharing, byte by byte in the field of AES. Any `threshold` shares give the secret
 * back, and fewer say nothing about it. No table index or branch depends on a secret.
 */
#ifndef TCCP_CRYPTO_KEY_SHARES_H
#define TCCP_CRYPTO_KEY_SHARES_H

#include "lib/base/secret.h"

struct key_share {
    uint8_t holder; /* From 1 to 255. */
    struct view value;
};

/* `coefficients` holds (threshold - 1) * secret.size secret random bytes, which must be the same
 * for all holders. */
WARN_UNUSED enum status key_share_make(struct view secret, uint8_t holder, struct view coefficients,
                                       struct secret *ret_value);

/* Too few shares, or a wrong one, give another secret, so the caller must verify the result.
 * Returns STATUS_MALFORMED if there is no share, a holder is repeated, or the sizes differ. */
WARN_UNUSED enum status key_shares_join(const struct key_share *shares, size_t count,
                                        struct secret *ret_secret);

#endif
