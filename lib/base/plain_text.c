#include "lib/base/plain_text.h"

#include "lib/base/character.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DOS_END_OF_FILE = 0x1a, HIGH_HALF = 0xd800, LOW_HALF = 0xdc00, PLANE_SIZE = 0x10000 };

struct encoding {
    unsigned width; /* bytes of a unit */
    bool is_big_endian;
};

static uint32_t unit_read(struct reader *reader, struct encoding encoding)
{
    if (encoding.width == 2) {
        return encoding.is_big_endian ? reader_u16(reader) : reader_u16_le(reader);
    }
    return encoding.is_big_endian ? reader_u32(reader) : reader_u32_le(reader);
}

/* A text begins with the mark or with ASCII, which in wide units has a zero byte beside it. */
static struct encoding encoding_of(struct view saved)
{
    static const struct encoding wide[] = {{4, false}, {4, true}, {2, false}, {2, true}};

    for (size_t i = 0; i < ARRAY_SIZE(wide); i++) {
        struct reader reader = reader_of(saved);
        uint32_t first = unit_read(&reader, wide[i]);

        if (first == BYTE_ORDER_MARK || (first > 0 && first < 0x80)) {
            return wide[i];
        }
    }
    return (struct encoding){1, false};
}

/* Leaves the reader bad where the bytes are no character. */
static uint32_t next(struct reader *reader, struct encoding encoding)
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

/* As the first line with an LF ends; CR where there is only that. */
static const char *line_end_of(struct view saved, struct encoding encoding)
{
    struct reader reader = reader_of(saved);
    uint32_t character, before = 0;
    bool has_return = false;

    for (; reader.left && !reader.bad; before = character) {
        character = next(&reader, encoding);
        if (character == '\n') {
            return before == '\r' ? "\r\n" : "\n";
        }
        has_return |= character == '\r';
    }
    return has_return ? "\r" : "\n";
}

/* After a CR in a text with LFs. One inside a line ends none: some viewers would show a comment
 * where we read a statement. */
static uint32_t return_read(struct reader *reader, struct encoding encoding)
{
    uint32_t character = '\r';

    while (character == '\r' && reader->left && !reader->bad) {
        character = next(reader, encoding);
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
    const struct encoding encoding = encoding_of(saved);
    const bool return_ends = strcmp(line_end_of(saved, encoding), "\r") == 0;
    struct reader reader = reader_of(saved);
    uint8_t unused[CHARACTER_SIZE_MAX];
    unsigned line = 1, column = 1;
    size_t size = 0;

    TRY(document_check(saved, ret_error));
    while (reader.left || column > 1) {
        struct view run = character_read_printable(&reader, encoding.width == 1 ? SIZE_MAX : 0);
        uint32_t character = reader.left ? next(&reader, encoding) : '\n';

        if (text && run.size > 0) {
            memcpy(text + size, run.data, run.size);
        }
        size += run.size;
        column += (unsigned)run.size;
        if (character == '\r') {
            character = return_ends ? '\n' : return_read(&reader, encoding);
        }
        if (reader.bad) {
            *ret_error = (struct text_error){
                line, column,
                "the text begins as UTF-16 or UTF-32, and does not go on so: save it as UTF-8"};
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
                                     : "this is no text, or a part of it was added in UTF-16");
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

/* --- back again --- */

/* It has characters beyond ASCII, and none of them in UTF-8. */
static bool is_windows(struct view saved)
{
    struct reader reader = reader_of(saved);
    bool is_beyond = false;
    size_t count = 0;

    for (; reader.left; count++) {
        is_beyond |= character_read(&reader) >= 0x80;
    }
    return is_beyond && count == saved.size;
}

static bool last_line_is_open(struct view saved, struct encoding encoding)
{
    uint32_t last = '\n';

    for (struct reader reader = reader_of(saved); reader.left && !reader.bad;) {
        last = next(&reader, encoding);
    }
    return last != '\n' && last != '\r';
}

static void unit_write(struct writer *writer, struct encoding encoding, uint32_t unit)
{
    for (unsigned i = 0; i < encoding.width; i++) {
        writer_u8(writer,
                  (uint8_t)(unit >> 8 * (encoding.is_big_endian ? encoding.width - 1 - i : i)));
    }
}

static void put(struct writer *writer, struct encoding encoding, uint32_t character)
{
    uint8_t bytes[CHARACTER_SIZE_MAX];

    if (encoding.width == 1) {
        writer_view(writer, (struct view){bytes, character_to_utf8(character, bytes)});
    } else if (encoding.width == 2 && character >= PLANE_SIZE) {
        unit_write(writer, encoding, HIGH_HALF | (character - PLANE_SIZE) >> 10);
        unit_write(writer, encoding, LOW_HALF | (character & 0x3ff));
    } else {
        unit_write(writer, encoding, character);
    }
}

enum status plain_text_encode_like(struct view text, struct view saved, size_t size_max,
                                   struct bytes *ret_saved)
{
    OWN(writer) struct writer writer = writer_new(size_max);
    const struct encoding encoding = encoding_of(saved);
    const char *line_end = line_end_of(saved, encoding);
    const bool windows = encoding.width == 1 && is_windows(saved);
    struct reader reader = reader_of(saved);

    if (next(&reader, encoding) == BYTE_ORDER_MARK) {
        put(&writer, encoding, BYTE_ORDER_MARK);
    }
    if (text.size && last_line_is_open(saved, encoding)) {
        text.size--;
    }
    for (reader = reader_of(text); reader.left;) {
        uint32_t character = character_read(&reader);

        if (character == '\n') {
            for (const char *at = line_end; *at; at++) {
                put(&writer, encoding, (uint8_t)*at);
            }
        } else if (windows) {
            writer_u8(&writer, character_to_windows(character));
        } else {
            put(&writer, encoding, character);
        }
    }
    return writer_take(&writer, ret_saved);
}
