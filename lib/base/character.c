#include "lib/base/character.h"

#include <stdio.h>

/* The bytes from 0x80 on in which Windows-1252 is not Latin-1. */
static const uint16_t windows[32] = {
    0x20ac, 0x0081, 0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
    0x2039, 0x0152, 0x008d, 0x017d, 0x008f, 0x0090, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
    0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0x009d, 0x017e, 0x0178,
};

enum look { LOOK_OWN, LOOK_BLANK, LOOK_QUOTE, LOOK_DASH, LOOK_NONE };

static enum look look_of(uint32_t character)
{
    static const struct {
        uint16_t first, last;
        enum look look;
    } ranges[] = {
        {0x00a0, 0x00a0, LOOK_BLANK}, {0x00ab, 0x00ab, LOOK_QUOTE}, {0x00ad, 0x00ad, LOOK_NONE},
        {0x00bb, 0x00bb, LOOK_QUOTE}, {0x2000, 0x200a, LOOK_BLANK}, {0x200b, 0x200f, LOOK_NONE},
        {0x2010, 0x2015, LOOK_DASH},  {0x2018, 0x201f, LOOK_QUOTE}, {0x2028, 0x202e, LOOK_NONE},
        {0x202f, 0x202f, LOOK_BLANK}, {0x2060, 0x2069, LOOK_NONE},  {0x2212, 0x2212, LOOK_DASH},
        {0x3000, 0x3000, LOOK_BLANK}, {0xfeff, 0xfeff, LOOK_NONE},
    };

    for (size_t i = 0; i < ARRAY_SIZE(ranges) && character >= ranges[i].first; i++) {
        if (character <= ranges[i].last) {
            return ranges[i].look;
        }
    }
    return LOOK_OWN;
}

static size_t utf8_size(uint32_t character)
{
    return character < 0x80 ? 1 : character < 0x800 ? 2 : character < 0x10000 ? 3 : 4;
}

struct view character_read_printable(struct reader *reader, size_t count_max)
{
    const size_t limit = reader->left < count_max ? reader->left : count_max;
    size_t count = 0;

    while (count < limit && reader->at[count] >= ' ' && reader->at[count] <= '~') {
        count++;
    }
    return reader_view(reader, count);
}

uint32_t character_read(struct reader *reader)
{
    uint8_t first = reader_u8(reader);
    size_t size = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
    uint32_t character = first & 0xffu >> size;
    struct reader rest;

    if (first < 0xc0) {
        return first >= 0x80 && first < 0xa0 ? windows[first - 0x80] : first;
    }
    rest = *reader;
    for (size_t i = 1; i < size; i++) {
        uint8_t byte = reader_u8(&rest);

        reader_require(&rest, (byte & 0xc0) == 0x80);
        character = character << 6 | (byte & 0x3f);
    }
    if (rest.bad || utf8_size(character) != size || character > CHARACTER_LAST ||
        character_is_surrogate(character)) {
        return first;
    }
    *reader = rest;
    return character;
}

size_t character_to_utf8(uint32_t character, uint8_t ret_bytes[CHARACTER_SIZE_MAX])
{
    static const uint8_t marks[] = {0x00, 0xc0, 0xe0, 0xf0};
    size_t size = utf8_size(character);

    for (size_t i = size - 1; i > 0; i--, character >>= 6) {
        ret_bytes[i] = 0x80 | (character & 0x3f);
    }
    ret_bytes[0] = (uint8_t)(marks[size - 1] | character);
    return size;
}

uint8_t character_to_windows(uint32_t character)
{
    for (size_t i = 0; character > 0xff && i < ARRAY_SIZE(windows); i++) {
        if (windows[i] == character) {
            return (uint8_t)(0x80 + i);
        }
    }
    return character > 0xff ? '?' : (uint8_t)character;
}

bool character_is_alphanumeric(uint32_t character)
{
    return (character >= 'a' && character <= 'z') || (character >= 'A' && character <= 'Z') ||
           (character >= '0' && character <= '9');
}

bool character_is_control(uint32_t character)
{
    return character < 0x20 || character == 0x7f;
}

bool character_is_surrogate(uint32_t character)
{
    return character >= 0xd800 && character <= 0xdfff;
}

bool character_is_blank(uint32_t character)
{
    return character == ' ' || character == '\t' || look_of(character) == LOOK_BLANK;
}

bool character_is_typographic(uint32_t character)
{
    return look_of(character) != LOOK_OWN;
}

struct character_name character_name(uint32_t character)
{
    static const char *const unseen[' ' + 1] = {
        ['\t'] = "a tab", ['\n'] = "a line end", ['\r'] = "a carriage return", [' '] = "a space"};
    static const char *const looks[] = {
        [LOOK_OWN] = "a character",
        [LOOK_BLANK] = "a no-break or wide space",
        [LOOK_QUOTE] = "a curly quote",
        [LOOK_DASH] = "a typographic dash",
        [LOOK_NONE] = "an invisible character",
    };
    /* Latin, Greek and Cyrillic letters are safe to show. */
    bool is_letter =
        (character >= 0xc0 && character < 0x250) || (character >= 0x386 && character < 0x482);
    uint8_t bytes[CHARACTER_SIZE_MAX + 1] = {0};
    struct character_name name;

    if (character <= ' ' && unseen[character]) {
        (void)snprintf(name.text, sizeof name.text, "%s", unseen[character]);
    } else if (character_is_control(character)) {
        (void)snprintf(name.text, sizeof name.text, "control character 0x%02x", character);
    } else if (character < 0x80) {
        (void)snprintf(name.text, sizeof name.text, "'%c'", (char)character);
    } else if (is_letter) {
        (void)character_to_utf8(character, bytes);
        (void)snprintf(name.text, sizeof name.text, "'%s' (U+%04X)", (char *)bytes, character);
    } else {
        (void)snprintf(name.text, sizeof name.text, "%s (U+%04X)", looks[look_of(character)],
                       character);
    }
    return name;
}
