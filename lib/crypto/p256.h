/*
 * The curve P-256 as OpenSSL has it, for lib/crypto and lib/attest. To set it up costs a third of a
 * signature's check, so that is done once in a process. It never changes: threads may share it.
 */
#ifndef TCCP_CRYPTO_P256_H
#define TCCP_CRYPTO_P256_H

#include "lib/crypto/keys.h"

#include <openssl/ec.h>
#include <openssl/evp.h>

/* NULL: there was no memory for it. */
const EC_GROUP *p256_group(void);
/* The caller frees it. STATUS_MALFORMED: the point is not uncompressed, or not on the curve. */
WARN_UNUSED enum status p256_public_pkey(const uint8_t point[P256_POINT_SIZE], EVP_PKEY **ret_pkey);

#endif
