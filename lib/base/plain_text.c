#include "lib/base/plain_text.h"

#include "lib/base/character.h"
#include "lib/base/plain_text_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DOS_END_OF_FILE = 0x1a };

static uint32_t unit_read(struct reader *reader, struct text_encoding encoding)
{
    if (encoding.width == 2) {
        return encoding.is_big_endian ? reader_u16(reader) : reader_u16_le(reader);
    }
    return encoding.is_big_endian ? reader_u32(reader) : reader_u32_le(reader);
}

/* A text begins with the mark or with ASCII, which in wide units has a zero byte beside it. */
struct text_encoding text_encoding_of(struct view saved)
{
    static const struct text_encoding wide[] = {{4, false}, {4, true}, {2, false}, {2, true}};

    for (size_t i = 0; i < ARRAY_SIZE(wide); i++) {
        struct reader reader = reader_of(saved);
        uint32_t first = unit_read(&reader, wide[i]);

        if (first == BYTE_ORDER_MARK || (first > 0 && first < 0x80)) {
            return wide[i];
        }
    }
    return (struct text_encoding){1, false};
}

uint32_t text_character_read(struct reader *reader, struct text_encoding encoding)
{
    uint32_t character;

    if (encoding.width == 1) {
        return character_read(reader);
    }
    character = unit_read(reader, encoding);
    if (encoding.width == 2 && (character & ~0x3ffu) == HIGH_HALF) {
        uint32_t low = unit_read(reader, encoding);

        reader_require(reader, (low & ~0x3ffu) == LOW_HALF);
        character = PLANE_SIZE + ((character & 0x3ff) << 10 | (low & 0x3ff));
    }
    reader_require(reader, character <= CHARACTER_LAST && !character_is_surrogate(character));
    return character;
}

const char *text_line_end_of(struct view saved, struct text_encoding encoding)
{
    struct reader reader = reader_of(saved);
    uint32_t character, before = 0;
    bool has_return = false;

    for (; reader.left && !reader.bad; before = character) {
        character = text_character_read(&reader, encoding);
        if (character == '\n') {
            return before == '\r' ? "\r\n" : "\n";
        }
        has_return |= character == '\r';
    }
    return has_return ? "\r" : "\n";
}

/* After a CR in a text with LFs. One inside a line ends none: some viewers would show a comment
 * where we read a statement. */
static uint32_t return_read(struct reader *reader, struct text_encoding encoding)
{
    uint32_t character = '\r';

    while (character == '\r' && reader->left && !reader->bad) {
        character = text_character_read(reader, encoding);
    }
    return character == '\n' || character == '\r' ? '\n' : '\r';
}

static enum status document_check(struct view saved, struct text_error *ret_error)
{
    static const char magics[][5] = {"PK\x03\x04", "{\\rt", "%PDF", "\xd0\xcf\x11\xe0"};

    for (size_t i = 0; saved.size >= 4 && i < ARRAY_SIZE(magics); i++) {
        if (memcmp(saved.data, magics[i], 4) == 0) {
            *ret_error = (struct text_error){
                1, 1, "a document of an office program, or an archive: save it as plain text"};
            return STATUS_MALFORMED;
        }
    }
    return STATUS_OK;
}

/* `text` may be NULL, to learn its size. */
static enum status convert(struct view saved, uint8_t *text, size_t *ret_size,
                           struct text_error *ret_error)
{
    const struct text_encoding encoding = text_encoding_of(saved);
    const bool return_ends = strcmp(text_line_end_of(saved, encoding), "\r") == 0;
    struct reader reader = reader_of(saved);
    uint8_t unused[CHARACTER_SIZE_MAX];
    unsigned line = 1, column = 1;
    size_t size = 0;

    TRY(document_check(saved, ret_error));
    while (reader.left || column > 1) {
        struct view run = character_read_printable(&reader, encoding.width == 1 ? SIZE_MAX : 0);
        uint32_t character = reader.left ? text_character_read(&reader, encoding) : '\n';

        if (text && run.size > 0) {
            memcpy(text + size, run.data, run.size);
        }
        size += run.size;
        column += (unsigned)run.size;
        if (character == '\r') {
            character = return_ends ? '\n' : return_read(&reader, encoding);
        }
        if (reader.bad) {
            *ret_error = (struct text_error){line, column,
                                             "the text begins as UTF-16 or UTF-32, but continues "
                                             "in another encoding: save it as UTF-8"};
            return STATUS_MALFORMED;
        }
        /* Files that were joined have a mark where each began. */
        if ((character == BYTE_ORDER_MARK && column == 1) ||
            (character == DOS_END_OF_FILE && !reader.left)) {
            continue;
        }
        if (character_is_control(character) && character != '\n' && character != '\t') {
            *ret_error = (struct text_error){line, column, ""};
            (void)snprintf(ret_error->message, sizeof ret_error->message,
                           "%s in the file is not printable ASCII: %s",
                           character_name(character).text,
                           character ? "take it out, if this is a text"
                                     : "this is not text, or a part of it was added in UTF-16");
            return STATUS_MALFORMED;
        }
        size += character_to_utf8(character, text ? text + size : unused);
        line += character == '\n';
        column = character == '\n' ? 1 : column + 1;
    }
    *ret_size = size;
    return STATUS_OK;
}

enum status plain_text_decode(struct view saved, struct bytes *ret_text,
                              struct text_error *ret_error)
{
    OWN(bytes) struct bytes text = {0};

    TRY(convert(saved, NULL, &text.size, ret_error));
    text.data = calloc(text.size + 1, 1);
    if (!text.data) {
        *ret_error = (struct text_error){.message = "out of memory"};
        return STATUS_NO_MEMORY;
    }
    TRY(convert(saved, text.data, &text.size, ret_error));
    *ret_text = TAKE(text);
    return STATUS_OK;
}

enum status plain_text_decode_secret(struct view saved, struct secret *ret_text,
                                     struct text_error *ret_error)
{
    OWN(secret) struct secret text = {0};
    size_t size;

    TRY(convert(saved, NULL, &size, ret_error));
    if (size == 0 || size > SECRET_SIZE_MAX || secret_new(size, &text) != STATUS_OK) {
        *ret_error = (struct text_error){.message = "the text is empty, or too long"};
        return STATUS_MALFORMED;
    }
    TRY(convert(saved, text.data, &size, ret_error));
    *ret_text = TAKE(text);
    return STATUS_OK;
}
