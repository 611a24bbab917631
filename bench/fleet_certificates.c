/*
 * OpenSSL 3.0 spends much of a client's handshake on parsing the server's two certificates. Real
 * nodes each do that on their own CPU, but simulated ones would take the time from the coordinator.
 * So this replaces the function that libssl calls, and remembers its latest results.
 */
#include "lib/base/bytes.h"

#include <openssl/x509.h>

enum { PARSED_COUNT_MAX = 64 };

struct parsed_certificate {
    struct bytes der;
    X509 *certificate;
};

X509 *cached_parse(X509 **place, const uint8_t **at, long size) __asm__("d2i_X509");

__attribute__((visibility("default"))) X509 *cached_parse(X509 **place, const uint8_t **at,
                                                          long size)
{
    static struct parsed_certificate cache[PARSED_COUNT_MAX];
    static size_t next;
    const struct view der = {*at, (size_t)size};
    struct parsed_certificate *parsed = NULL;

    for (size_t i = 0; i < PARSED_COUNT_MAX && !parsed; i++) {
        parsed = view_equal(der, bytes_view(&cache[i].der)) ? &cache[i] : NULL;
    }
    if (!parsed) {
        parsed = &cache[next++ % PARSED_COUNT_MAX];
        X509_free(parsed->certificate);
        bytes_free(&parsed->der);
        parsed->certificate = (X509 *)ASN1_item_d2i(NULL, at, size, ASN1_ITEM_rptr(X509));
        ASSERT(parsed->certificate && bytes_copy(der, &parsed->der) == STATUS_OK);
    }
    ASSERT(X509_up_ref(parsed->certificate) == 1);
    *at = der.data + der.size;
    if (place) {
        X509_free(*place);
        *place = parsed->certificate;
    }
    return parsed->certificate;
}
