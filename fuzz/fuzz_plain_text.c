/* Texts as editors save them, and PEM in them: what was made plain stays as it is. */
#include "lib/base/pem.h"
#include "lib/base/plain_text.h"
#include "lib/base/typed.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view saved = {data, size};
    OWN(bytes) struct bytes text = {0}, again = {0}, back = {0};
    OWN(secret) struct secret secret = {0};
    struct typed_fault fault;
    struct text_error error;
    struct pem_block block;
    size_t at = 0;

    if (plain_text_decode(saved, &text, &error) != STATUS_OK) {
        ASSERT(error.line > 0);
        return 0;
    }
    ASSERT(strlen((char *)text.data) == text.size && !strchr((char *)text.data, '\r'));
    ASSERT(plain_text_decode(bytes_view(&text), &again, &error) != STATUS_OK ||
           view_equal(bytes_view(&again), bytes_view(&text)));
    ASSERT(plain_text_decode_secret(saved, &secret, &error) != STATUS_OK ||
           view_equal(secret_view(&secret), bytes_view(&text)));
    ASSERT(plain_text_encode_like(bytes_view(&text), saved, 8 * size + 16, &back) == STATUS_OK);
    ASSERT(!typed_is_valid(TYPED_NAME, (char *)text.data,
                           &fault)); /* It is empty, or has a line end. */
    while (pem_block_parse(bytes_view(&text), &at, &block, &error) == STATUS_OK) {
        OWN(bytes) struct bytes der = {0};
        OWN(secret) struct secret pem = {0};

        (void)!pem_block_decode(&block, size, &der);
        (void)!pem_block_print(&block, &pem);
    }
    return 0;
}
