#include "lib/crypto/p256.h"

#include "lib/crypto/openssl_own.h"

#include <openssl/err.h>
#include <openssl/obj_mac.h>

static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
static EC_GROUP *group;
static EVP_PKEY *pointless; /* a key that is nothing but the curve */

static void curve_make(void)
{
    OWN(pkey_context) EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);

    if (context && EVP_PKEY_paramgen_init(context) == 1 &&
        EVP_PKEY_CTX_set_group_name(context, SN_X9_62_prime256v1) == 1 &&
        EVP_PKEY_paramgen(context, &pointless) == 1) {
        group = EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1);
    }
}

const EC_GROUP *p256_group(void)
{
    return CRYPTO_THREAD_run_once(&once, curve_make) ? group : NULL;
}

enum status p256_public_pkey(const uint8_t point[P256_POINT_SIZE], EVP_PKEY **ret_pkey)
{
    OWN(pkey) EVP_PKEY *pkey = p256_group() ? EVP_PKEY_dup(pointless) : NULL;

    if (!pkey) {
        return STATUS_NO_MEMORY;
    }
    /* OpenSSL would also take the hybrid forms of X9.62. */
    if (point[0] != POINT_CONVERSION_UNCOMPRESSED ||
        EVP_PKEY_set1_encoded_public_key(pkey, point, P256_POINT_SIZE) != 1) {
        /* What stays in OpenSSL's queue would be taken for an error of the next TLS call. */
        ERR_clear_error();
        return STATUS_MALFORMED;
    }
    *ret_pkey = TAKE(pkey);
    return STATUS_OK;
}
