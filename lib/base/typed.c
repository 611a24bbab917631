#include "lib/base/typed.h"

#include "lib/base/character.h"
#include "lib/base/format.h"

static const char *const rules[] = {
    [TYPED_NAME] = "a name has 1 to 63 letters (a-z, A-Z), digits, '-', '_', '.', '@'",
    [TYPED_MANIFEST_NAME] =
        "a name has 1 to 63 letters, digits, '-', '_', '.', and begins with a letter or digit",
    [TYPED_LINE] = "one line without control characters is expected",
    [TYPED_ASCII] = "one line of printable ASCII is expected",
};
_Static_assert(NAME_LENGTH_MAX == 63, "as the rules say");

PRINTF_LIKE(2, 3) static bool fault(struct typed_fault *ret_fault, const char *format, ...)
{
    if (ret_fault) {
        FORMAT_ARGUMENTS(ret_fault->text, sizeof ret_fault->text, format);
    }
    return false;
}

static bool is_allowed(enum typed_kind kind, uint32_t character, bool is_first)
{
    bool is_mark = character == '-' || character == '_' || character == '.';

    switch (kind) {
    case TYPED_NAME:
        return character_is_alphanumeric(character) || is_mark || character == '@';
    case TYPED_MANIFEST_NAME:
        return character_is_alphanumeric(character) || (is_mark && !is_first);
    case TYPED_LINE:
        return !character_is_control(character);
    case TYPED_ASCII:
        return !character_is_control(character) && character < 0x80;
    }
    return false;
}

/* Every member reads every line of every command, and most have nothing to decode. */
static size_t printable_blocks_size(struct view text)
{
    enum { BLOCK_SIZE = 16 }; /* which the compiler looks at in one step */
    size_t size = 0;

    for (uint8_t any_other = 0; text.size - size >= BLOCK_SIZE; size += BLOCK_SIZE) {
        for (size_t i = 0; i < BLOCK_SIZE; i++) {
            any_other |= (uint8_t)(text.data[size + i] - ' ') > '~' - ' ';
        }
        if (any_other) {
            break;
        }
    }
    return size;
}

bool typed_is_valid(enum typed_kind kind, const char *text, struct typed_fault *ret_fault)
{
    struct view all = view_string(text);
    size_t count = kind == TYPED_LINE || kind == TYPED_ASCII ? printable_blocks_size(all) : 0;
    struct reader reader = reader_of((struct view){all.data + count, all.size - count});

    while (reader.left) {
        uint32_t character = character_read(&reader);

        if (!is_allowed(kind, character, count++ == 0)) {
            return fault(ret_fault, "character %zu is %s; %s", count,
                         character_name(character).text, rules[kind]);
        }
    }
    if ((kind == TYPED_NAME || kind == TYPED_MANIFEST_NAME) &&
        (count == 0 || count > NAME_LENGTH_MAX)) {
        return fault(ret_fault, "it has %zu characters; %s", count, rules[kind]);
    }
    return true;
}
