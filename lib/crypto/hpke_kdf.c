#include "lib/crypto/hpke_kdf.h"

#include <string.h>

/* All labels and contexts of HPKE are short; the longest context is two points. */
enum { LABELED_SIZE_MAX = 256 };

struct digest hpke_labeled_extract(struct view suite, struct view salt, const char *label,
                                   struct view ikm)
{
    /* HKDF-Extract is HMAC with the salt as key; the pieces need not be joined for it. */
    return hmac_sha256_list(
        salt, (struct view[]){view_string("HPKE-v1"), suite, view_string(label), ikm}, 4);
}

void hpke_labeled_expand(struct view suite, const struct digest *prk, const char *label,
                         struct view info, void *ret_okm, size_t size)
{
    uint8_t joined[LABELED_SIZE_MAX];
    size_t joined_size = 0;
    const uint8_t length[2] = {(uint8_t)(size >> 8), (uint8_t)size};
    const struct view pieces[] = {VIEW_OF_ARRAY(length), view_string("HPKE-v1"), suite,
                                  view_string(label), info};

    for (size_t i = 0; i < ARRAY_SIZE(pieces); i++) {
        ASSERT(pieces[i].size <= sizeof joined - joined_size);
        if (pieces[i].size > 0) {
            memcpy(joined + joined_size, pieces[i].data, pieces[i].size);
        }
        joined_size += pieces[i].size;
    }
    hkdf_expand(prk, (struct view){joined, joined_size}, ret_okm, size);
}
