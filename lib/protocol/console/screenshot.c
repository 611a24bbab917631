#include "lib/protocol/console/screenshot.h"

/* The format is in RFC 2083, sections 3 and 4.1. */
#define PNG_SIGNATURE "\x89PNG\r\n\x1a\n"

enum { CHUNK_TYPE_SIZE = 4, CHUNK_CRC_SIZE = 4 };

struct chunk {
    struct view type, data;
};

static struct chunk chunk_read(struct reader *reader)
{
    const uint32_t size = reader_u32(reader);
    struct chunk chunk;

    chunk.type = reader_view(reader, CHUNK_TYPE_SIZE);
    chunk.data = reader_view(reader, size);
    (void)reader_view(reader, CHUNK_CRC_SIZE);
    return chunk;
}

static bool chunk_is(const struct chunk *chunk, const char *type)
{
    return view_equal(chunk->type, view_string(type));
}

enum status screenshot_parse(struct view png, struct screenshot_size *ret_size)
{
    const struct view signature = view_string(PNG_SIGNATURE);
    struct reader reader = reader_of(png), header;
    struct screenshot_size size;
    struct chunk chunk;

    reader_require(&reader, view_equal(reader_view(&reader, signature.size), signature));
    chunk = chunk_read(&reader);
    header = reader_of(chunk.data);
    size.width = reader_u32(&header);
    size.height = reader_u32(&header);
    reader_require(&reader, chunk_is(&chunk, "IHDR") && size.width > 0 && size.height > 0 &&
                                (uint64_t)size.width * size.height <= SCREENSHOT_PIXEL_COUNT_MAX);
    while (!reader.bad && !chunk_is(&chunk, "IEND")) {
        chunk = chunk_read(&reader);
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    *ret_size = size;
    return STATUS_OK;
}
