/*
 * One object of an incremental backup: some blocks of a store's files. Sans I/O.
 *
 *     part = archive (store_archive.h) | SHA-256 of "tccp-backup-part", name, a zero byte, archive
 *
 * The checksum has no key. It lets a reader name the part that is damaged or in another's place.
 * The manifest authenticates the checksums, and the store itself authenticates every block.
 */
#ifndef TCCP_DISK_STORE_PART_H
#define TCCP_DISK_STORE_PART_H

#include "lib/disk/store_archive.h"

enum {
    STORE_PART_BLOCKS_MAX = 4096,
    STORE_PART_SIZE_MAX = STORE_ARCHIVE_MAGIC_SIZE +
                          STORE_PART_BLOCKS_MAX * (STORE_ARCHIVE_HEAD_SIZE + STORE_BLOCK_SIZE) +
                          SHA256_SIZE,
};

/* Begins with a count of 0. */
struct store_part {
    size_t count;
    struct store_place places[STORE_PART_BLOCKS_MAX];
};

/* For qsort(): the order of the blocks in a part. */
int store_place_compare(const void *one, const void *other);
/* Reads the part's blocks into `buffer`, which has STORE_PART_SIZE_MAX bytes, and empties the part.
 * *ret_bytes points into the buffer. Fails as the files' read() does. */
WARN_UNUSED enum status store_part_pack(struct store_part *part, const struct store_files *files,
                                        const char *name, uint8_t *buffer, struct view *ret_bytes);
/* The last bytes of a part that was packed or has been checked. */
struct view store_part_checksum(struct view bytes);
/* Checks a part, and only then passes its blocks to the unpacker, which is a fresh one.
 * STATUS_UNTRUSTED: it is not the part of that name. Otherwise as store_archive_parse(). */
WARN_UNUSED enum status store_part_unpack(struct view bytes, const char *name,
                                          struct store_unpacker *unpacker);

#endif
