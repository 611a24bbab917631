/* New RSA keys, for users' SSH logins. TCCP itself signs and decrypts nothing with them. */
#ifndef TCCP_CRYPTO_RSA_KEY_H
#define TCCP_CRYPTO_RSA_KEY_H

#include "lib/base/secret.h"

enum { RSA_KEY_MODULUS_SIZE = 384 };

/* Draws from OpenSSL's generator. The exponent is 65537, and the modulus is big-endian with its top
 * bit set. The text is PEM of PKCS#1, without a NUL. */
WARN_UNUSED enum status rsa_key_generate(uint8_t ret_modulus[RSA_KEY_MODULUS_SIZE],
                                         struct secret *ret_pem);

#endif
