#include "lib/protocol/token/token_prefix.h"

#include <string.h>

#define DIGITS "0123456789"
#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz"
#define UPPER_CASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

/* Skips a run of these characters, and fails if it is empty or has only dots. */
static bool skip_word(const char **at, const char *characters)
{
    const size_t length = strspn(*at, characters);
    const bool is_word = strspn(*at, ".") < length;

    *at += length;
    return is_word;
}

static bool skip_text(const char **at, const char *text)
{
    const bool is_next = strncmp(*at, text, strlen(text)) == 0;

    *at += is_next ? strlen(text) : 0;
    return is_next;
}

bool token_prefix_is_valid(const char *prefix)
{
    const char *at = prefix;
    bool is_valid = strlen(prefix) <= TOKEN_PREFIX_LENGTH_MAX && skip_text(&at, "https://") &&
                    skip_word(&at, LOWER_CASE DIGITS ".-");

    if (is_valid && skip_text(&at, ":")) {
        is_valid = skip_word(&at, DIGITS);
    }
    while (is_valid && skip_text(&at, "/")) {
        is_valid = skip_word(&at, LOWER_CASE UPPER_CASE DIGITS ".-_~");
    }
    return is_valid && *at == '\0';
}
