/* Writing a text back in the encoding that it came in. The launcher only reads, and does not link
 * this. */
#include "lib/base/character.h"
#include "lib/base/plain_text.h"
#include "lib/base/plain_text_internal.h"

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

static bool last_line_is_open(struct view saved, struct text_encoding encoding)
{
    uint32_t last = '\n';

    for (struct reader reader = reader_of(saved); reader.left && !reader.bad;) {
        last = text_character_read(&reader, encoding);
    }
    return last != '\n' && last != '\r';
}

static void unit_write(struct writer *writer, struct text_encoding encoding, uint32_t unit)
{
    for (unsigned i = 0; i < encoding.width; i++) {
        writer_u8(writer,
                  (uint8_t)(unit >> 8 * (encoding.is_big_endian ? encoding.width - 1 - i : i)));
    }
}

static void put(struct writer *writer, struct text_encoding encoding, uint32_t character)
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
    const struct text_encoding encoding = text_encoding_of(saved);
    const char *line_end = text_line_end_of(saved, encoding);
    const bool windows = encoding.width == 1 && is_windows(saved);
    struct reader reader = reader_of(saved);

    if (text_character_read(&reader, encoding) == BYTE_ORDER_MARK) {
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
