/* What a guest writes to its token port. How the bytes are split must not matter, and no request
 * may hold a character with which it could add a claim. */
#include "lib/protocol/token/token_claims.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void assert_needs_no_escape(const char *text)
{
    for (; *text; text++) {
        ASSERT(*text > ' ' && *text <= '~' && *text != '"' && *text != '\\');
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct token_line whole = {0}, split = {0};
    struct token_request request = {0}, again = {0};
    const enum token_line_result result =
        token_line_feed(&whole, (struct view){data, size}, &request);
    enum token_line_result last = TOKEN_LINE_NONE;
    OWN(bytes) struct bytes json = {0};

    for (size_t i = 0; i < size; i++) {
        const enum token_line_result next =
            token_line_feed(&split, (struct view){data + i, 1}, &again);

        last = next == TOKEN_LINE_NONE ? last : next;
    }
    ASSERT(last == result && memcmp(&request, &again, sizeof request) == 0);
    assert_needs_no_escape(request.id);
    assert_needs_no_escape(request.audience);
    assert_needs_no_escape(request.nonce);
    if (result == TOKEN_LINE_REQUEST) {
        ASSERT(token_request_set(&again, view_string(request.id), view_string(request.audience),
                                 view_string(request.nonce)));
        ASSERT(token_claims_print(
                   &(struct token_claims){.name = "web", .issuer_prefix = "", .request = &request},
                   &json) == STATUS_OK);
    }
    return 0;
}
