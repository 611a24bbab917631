/*
 * The four sparse files of a store as one stream without their holes, for an image store
 * (docs/operate/image-store.md). It adds no protection: store_open() and store_read() verify the
 * files.
 *
 *     archive = "tccp-ex1" | extent ...
 *     extent  = file (u8) | offset (u64) | size (u64) | so many bytes
 *
 * Extents are whole blocks, in rising order of file and offset, and do not overlap. So unpacked
 * files take no more space than their archive.
 */
#ifndef TCCP_DISK_STORE_ARCHIVE_H
#define TCCP_DISK_STORE_ARCHIVE_H

#include "lib/disk/store.h"

#define STORE_ARCHIVE_MAGIC "tccp-ex1"
enum {
    STORE_ARCHIVE_MAGIC_SIZE = sizeof STORE_ARCHIVE_MAGIC - 1,
    STORE_ARCHIVE_HEAD_SIZE = 1 + 8 + 8,
    STORE_ARCHIVE_BLOCK_SIZE = 4096,
};

struct store_extent {
    enum store_file file;
    uint64_t offset, size;
};

/* What precedes the extent's bytes. */
void store_archive_head(const struct store_extent *extent,
                        uint8_t ret_head[STORE_ARCHIVE_HEAD_SIZE]);

/* Begins as zeroes, except for the first two fields. */
struct store_unpacker {
    enum status (*write)(void *argument, enum store_file file, uint64_t offset, struct view data);
    void *argument;
    bool has_magic;
    uint8_t head[STORE_ARCHIVE_HEAD_SIZE];
    size_t head_size;
    struct store_extent rest; /* of the extent under way */
};

/* Takes the next bytes of an archive. STATUS_MALFORMED, or the failure of `write`. */
WARN_UNUSED enum status store_archive_parse(struct store_unpacker *unpacker, struct view data);
/* Whether an archive can end here. */
bool store_archive_is_whole(const struct store_unpacker *unpacker);

#endif
