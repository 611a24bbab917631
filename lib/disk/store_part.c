#include "lib/disk/store_part.h"

#include <stdlib.h>
#include <string.h>

static struct digest checksum_of(const char *name, struct view archive)
{
    const struct view pieces[] = {view_string("tccp-backup-part"), view_string(name),
                                  VIEW_OF_ARRAY(""), archive};

    return sha256_list(pieces, ARRAY_SIZE(pieces));
}

int store_place_compare(const void *one, const void *other)
{
    const struct store_place *left = one, *right = other;

    if (left->file != right->file) {
        return left->file < right->file ? -1 : 1;
    }
    return (left->block > right->block) - (left->block < right->block);
}

enum status store_part_pack(struct store_part *part, const struct store_files *files,
                            const char *name, uint8_t *buffer, struct view *ret_bytes)
{
    const struct store_place *at = part->places, *end = at + part->count;
    uint8_t *next = buffer + STORE_ARCHIVE_MAGIC_SIZE;
    struct digest checksum;

    memcpy(buffer, (const uint8_t *)STORE_ARCHIVE_MAGIC, STORE_ARCHIVE_MAGIC_SIZE);
    qsort(part->places, part->count, sizeof *part->places, store_place_compare);
    while (at < end) {
        const struct store_place first = *at;
        struct store_extent extent = {first.file, first.block * STORE_BLOCK_SIZE, 0};
        uint64_t last = first.block;

        for (; at < end && at->file == first.file && at->block <= last + 1; at++) {
            last = at->block;
        }
        extent.size = (last + 1 - first.block) * STORE_BLOCK_SIZE;
        store_archive_head(&extent, next);
        next += STORE_ARCHIVE_HEAD_SIZE;
        TRY(files->read(files->argument, extent.file, extent.offset, next, extent.size));
        next += extent.size;
    }
    checksum = checksum_of(name, (struct view){buffer, (size_t)(next - buffer)});
    memcpy(next, checksum.bytes, SHA256_SIZE);
    *ret_bytes = (struct view){buffer, (size_t)(next - buffer) + SHA256_SIZE};
    part->count = 0;
    return STATUS_OK;
}

struct view store_part_checksum(struct view bytes)
{
    ASSERT(bytes.size >= SHA256_SIZE);
    return (struct view){bytes.data + bytes.size - SHA256_SIZE, SHA256_SIZE};
}

enum status store_part_unpack(struct view bytes, const char *name, struct store_unpacker *unpacker)
{
    struct digest checksum;
    struct view archive;

    if (bytes.size < SHA256_SIZE) {
        return STATUS_UNTRUSTED;
    }
    archive = (struct view){bytes.data, bytes.size - SHA256_SIZE};
    checksum = checksum_of(name, archive);
    if (!view_equal(digest_view(&checksum), store_part_checksum(bytes))) {
        return STATUS_UNTRUSTED;
    }
    TRY(store_archive_parse(unpacker, archive));
    return store_archive_is_whole(unpacker) ? STATUS_OK : STATUS_MALFORMED;
}
