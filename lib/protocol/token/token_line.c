#include "lib/protocol/token/token_line.h"

#include "lib/protocol/net/private_network.h"

#include <string.h>

#define DIGITS "0123456789"
#define BASE64URL DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_"

const char *token_decision_name(enum token_decision decision)
{
    static const char *const names[] = {
        [TOKEN_GRANTED] = "",
        [TOKEN_MALFORMED] = "malformed",
        [TOKEN_NOT_ENABLED] = "not-enabled",
        [TOKEN_UNHEALTHY] = "unhealthy",
        [TOKEN_NOT_CHECKED] = "not-checked",
        [TOKEN_NODE_NOT_GOOD] = "node-not-good",
        [TOKEN_NOT_RUNNING] = "not-running",
        [TOKEN_NO_LEADER] = "no-leader",
        [TOKEN_NOT_READY] = "not-ready",
    };

    return names[decision];
}

static bool is_word(struct view word, size_t length_min, size_t length_max, const char *alphabet)
{
    bool is_valid = word.size >= length_min && word.size <= length_max;

    for (size_t i = 0; is_valid && i < word.size; i++) {
        is_valid = word.data[i] != '\0' && strchr(alphabet, word.data[i]);
    }
    return is_valid;
}

bool token_audience_is_valid(struct view audience)
{
    return is_word(audience, 1, TOKEN_AUDIENCE_LENGTH_MAX, BASE64URL ".:/@");
}

bool token_request_set(struct token_request *request, struct view id, struct view audience,
                       struct view nonce)
{
    *request = (struct token_request){0};
    if (!is_word(id, 1, TOKEN_ID_LENGTH_MAX, DIGITS)) {
        return false;
    }
    memcpy(request->id, id.data, id.size);
    if (!token_audience_is_valid(audience) &&
        !view_equal(audience, view_string(PRIVATE_PEERS_REQUEST))) {
        return false;
    }
    if (nonce.size > 0) {
        if (!is_word(nonce, TOKEN_NONCE_LENGTH_MIN, TOKEN_NONCE_LENGTH_MAX, BASE64URL)) {
            return false;
        }
        memcpy(request->nonce, nonce.data, nonce.size);
    }
    memcpy(request->audience, audience.data, audience.size);
    return true;
}

bool token_request_is_for_peers(const struct token_request *request)
{
    return strcmp(request->audience, PRIVATE_PEERS_REQUEST) == 0;
}

/* Removes the first word from *rest, with the space after it. */
static struct view word_split(struct view *rest)
{
    const uint8_t *space = memchr(rest->data, ' ', rest->size);
    const struct view word = {rest->data, space ? (size_t)(space - rest->data) : rest->size};
    const size_t used = word.size + (space != NULL);

    *rest = (struct view){rest->data + used, rest->size - used};
    return word;
}

static bool line_parse(const struct token_line *line, struct token_request *request)
{
    const bool has_return = line->length > 0 && line->text[line->length - 1] == '\r';
    struct view rest = {line->text, line->length - has_return};
    const struct view id = word_split(&rest);
    const struct view audience = word_split(&rest);

    return token_request_set(request, id, audience, rest);
}

_Static_assert(TOKEN_LINE_LENGTH_MAX > TOKEN_ID_LENGTH_MAX + TOKEN_AUDIENCE_LENGTH_MAX +
                                           TOKEN_NONCE_LENGTH_MAX + sizeof "  \r",
               "a truncated line must not be a valid request");

enum token_line_result token_line_feed(struct token_line *line, struct view bytes,
                                       struct token_request *ret_request)
{
    enum token_line_result result = TOKEN_LINE_NONE;

    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] == '\n') {
            struct token_request request;
            const bool is_valid = line_parse(line, &request);

            if (request.id[0]) {
                *ret_request = request;
                result = is_valid ? TOKEN_LINE_REQUEST : TOKEN_LINE_MALFORMED;
            }
            line->length = 0;
        } else if (line->length < sizeof line->text) {
            line->text[line->length++] = bytes.data[i];
        }
    }
    return result;
}
