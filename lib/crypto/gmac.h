/*
 * GMAC as a keyed hash: several times as fast as SHA-256, for telling whether bytes are still those
 * that were seen before. The nonce is fixed, so two tags give the key away: they are as secret as
 * it is.
 */
#ifndef TCCP_CRYPTO_GMAC_H
#define TCCP_CRYPTO_GMAC_H

#include "lib/crypto/aead.h"

struct gmac;
struct gmac_tag {
    uint8_t bytes[AEAD_TAG_SIZE];
};

/* key: AEAD_KEY_SIZE bytes. */
WARN_UNUSED enum status gmac_new(struct view key, struct gmac **ret_gmac);
/* NULL is fine. */
void gmac_free(struct gmac *gmac);

/* Of at most AEAD_SIZE_MAX bytes. */
WARN_UNUSED enum status gmac_compute(struct gmac *gmac, struct view text, struct gmac_tag *ret_tag);

#endif
