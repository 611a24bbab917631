/* Fields that several binary formats have, on top of the reader of bytes.h. */
#ifndef TCCP_BASE_FIELDS_H
#define TCCP_BASE_FIELDS_H

#include "lib/base/bytes.h"

#include <string.h>

/* Begins at that offset. The reader is bad if no byte is there. */
static inline struct reader reader_from(struct view view, uint64_t offset)
{
    return offset < view.size ? (struct reader){view.data + offset, view.size - offset, false}
                              : (struct reader){.bad = true};
}

/* One byte that has to be less than `count`, such as a value of an enum. */
static inline uint8_t reader_u8_below(struct reader *reader, unsigned count)
{
    const uint8_t value = reader_u8(reader);

    reader_require(reader, value < count);
    return reader->bad ? 0 : value;
}

static inline bool reader_bool(struct reader *reader)
{
    return reader_u8_below(reader, 2);
}

/* A u16 length and a text without a NUL. Adds the NUL, which has to fit into `size` too. */
static inline void reader_text16(struct reader *reader, char *ret_text, size_t size)
{
    const struct view text = reader_sized16(reader, size - 1);

    if (text.size > 0) {
        memcpy(ret_text, text.data, text.size);
    }
    ret_text[text.size] = '\0';
    reader_require(reader, strlen(ret_text) == text.size);
}

/* Stores a number in `size` bytes, and returns the address after them. */
static inline uint8_t *big_endian_put(uint8_t *at, unsigned size, uint64_t number)
{
    while (size > 0) {
        *at++ = (uint8_t)(number >> 8 * --size);
    }
    return at;
}

#endif
