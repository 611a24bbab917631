/* What decoding and encoding of plain text share. */
#ifndef TCCP_BASE_PLAIN_TEXT_INTERNAL_H
#define TCCP_BASE_PLAIN_TEXT_INTERNAL_H

#include "lib/base/bytes.h"

enum { HIGH_HALF = 0xd800, LOW_HALF = 0xdc00, PLANE_SIZE = 0x10000 };

struct text_encoding {
    unsigned width; /* bytes of a unit */
    bool is_big_endian;
};
struct text_encoding text_encoding_of(struct view saved);
/* Leaves the reader bad where the bytes are no character. */
uint32_t text_character_read(struct reader *reader, struct text_encoding encoding);
/* As the first line with an LF ends; CR where there is only that. */
const char *text_line_end_of(struct view saved, struct text_encoding encoding);

#endif
