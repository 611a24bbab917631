#include "lib/crypto/ghash.h"

#include "lib/base/secret.h"
#include "lib/base/sha256.h"

#include <openssl/modes.h>
#include <stdlib.h>
#include <string.h>

struct ghash {
    struct digest key; /* its first half */
    GCM128_CONTEXT *context;
};

/* GCM asks its cipher for the key of the hash, and for a mask of the tag, which needs none here.
 * EVP would add half as much again to the time for a page. */
static void give_key(UNUSED const unsigned char in[GHASH_SIZE], unsigned char out[GHASH_SIZE],
                     const void *key)
{
    memcpy(out, key, GHASH_SIZE);
}

enum status ghash_new(struct view seed, struct ghash **ret_ghash)
{
    struct ghash *ghash = calloc(1, sizeof *ghash);

    if (ghash) {
        ghash->key = sha256(seed);
        ghash->context = CRYPTO_gcm128_new(ghash->key.bytes, give_key);
    }
    if (!ghash || !ghash->context) {
        ghash_free(ghash);
        return STATUS_NO_MEMORY;
    }
    *ret_ghash = ghash;
    return STATUS_OK;
}

void ghash_free(struct ghash *ghash)
{
    if (ghash) {
        CRYPTO_gcm128_release(ghash->context);
        secret_wipe(ghash, sizeof *ghash);
        free(ghash);
    }
}

struct ghash_tag ghash_compute(struct ghash *ghash, struct view text)
{
    static const uint8_t nonce[12];
    struct ghash_tag tag;
    int result;

    CRYPTO_gcm128_setiv(ghash->context, nonce, sizeof nonce);
    result = CRYPTO_gcm128_aad(ghash->context, text.data, text.size);
    ASSERT(result == 0);
    CRYPTO_gcm128_tag(ghash->context, tag.bytes, sizeof tag.bytes);
    return tag;
}
