#include "lib/disk/store_archive.h"

#include <string.h>

#define FILE_SIZE_MAX (4 * STORE_SIZE_MAX) /* bytes; far beyond what a store writes */

void store_archive_head(const struct store_extent *extent,
                        uint8_t ret_head[STORE_ARCHIVE_HEAD_SIZE])
{
    ret_head[0] = (uint8_t)extent->file;
    for (unsigned i = 0; i < sizeof(uint64_t); i++) {
        ret_head[1 + i] = (uint8_t)(extent->offset >> (56 - 8 * i));
        ret_head[1 + sizeof(uint64_t) + i] = (uint8_t)(extent->size >> (56 - 8 * i));
    }
}

static enum status extent_begin(struct store_unpacker *unpacker)
{
    struct reader reader = reader_of(VIEW_OF_ARRAY(unpacker->head));
    const struct store_extent *last = &unpacker->rest;
    const uint8_t file = reader_u8(&reader);
    const uint64_t offset = reader_u64(&reader);
    const uint64_t size = reader_u64(&reader);

    if (file >= STORE_FILE_COUNT || file < last->file ||
        (file == last->file && offset < last->offset) || size == 0 || size > FILE_SIZE_MAX ||
        offset > FILE_SIZE_MAX - size || (offset | size) % STORE_ARCHIVE_BLOCK_SIZE != 0) {
        return STATUS_MALFORMED;
    }
    unpacker->rest = (struct store_extent){(enum store_file)file, offset, size};
    return STATUS_OK;
}

static enum status head_take(struct store_unpacker *unpacker, struct reader *reader)
{
    const size_t size = unpacker->has_magic ? STORE_ARCHIVE_HEAD_SIZE : STORE_ARCHIVE_MAGIC_SIZE;

    unpacker->head[unpacker->head_size++] = reader_u8(reader);
    if (unpacker->head_size < size) {
        return STATUS_OK;
    }
    unpacker->head_size = 0;
    if (unpacker->has_magic) {
        return extent_begin(unpacker);
    }
    unpacker->has_magic = memcmp(unpacker->head, STORE_ARCHIVE_MAGIC, size) == 0;
    return unpacker->has_magic ? STATUS_OK : STATUS_MALFORMED;
}

enum status store_archive_parse(struct store_unpacker *unpacker, struct view data)
{
    struct reader reader = reader_of(data);
    struct store_extent *rest = &unpacker->rest;

    while (reader.left > 0) {
        const size_t size = rest->size < reader.left ? (size_t)rest->size : reader.left;

        if (size == 0) {
            TRY(head_take(unpacker, &reader));
            continue;
        }
        TRY(unpacker->write(unpacker->argument, rest->file, rest->offset,
                            reader_view(&reader, size)));
        rest->offset += size;
        rest->size -= size;
    }
    return STATUS_OK;
}

bool store_archive_is_whole(const struct store_unpacker *unpacker)
{
    return unpacker->has_magic && unpacker->head_size == 0 && unpacker->rest.size == 0;
}
