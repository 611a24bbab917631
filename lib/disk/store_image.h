/*
 * Where a store's four files lie in one RBD image. This is version 1 of that layout, and images
 * must stay readable permanently.
 *
 *     image = log (256 MiB) | group ...
 *     group = data (1 GiB) | leaves (28 MiB) | tree (4 MiB)
 *
 * A file that grows only needs further groups, so nothing ever moves.
 */
#ifndef TCCP_DISK_STORE_IMAGE_H
#define TCCP_DISK_STORE_IMAGE_H

#include "lib/disk/store.h"

enum { STORE_IMAGE_LOG_SIZE = 256 << 20, STORE_IMAGE_GROUP_SIZE = (1024 + 28 + 4) << 20 };

struct store_image_run {
    uint64_t offset; /* in the image */
    uint64_t size;   /* of what follows it there without a gap; 0: the file cannot be that long */
};

static inline struct store_image_run store_image_run_at(enum store_file file, uint64_t offset)
{
    static const struct {
        uint64_t start, size;
    } shares[] = {[STORE_FILE_DATA] = {0, 1024 << 20},
                  [STORE_FILE_LEAVES] = {1024 << 20, 28 << 20},
                  [STORE_FILE_TREE] = {(1024 + 28) << 20, 4 << 20}};
    uint64_t group, within;

    if (file == STORE_FILE_LOG) {
        return (struct store_image_run){
            offset, offset < STORE_IMAGE_LOG_SIZE ? STORE_IMAGE_LOG_SIZE - offset : 0};
    }
    group = offset / shares[file].size;
    within = offset % shares[file].size;
    if (group > (STORE_SIZE_MAX >> 30) + 1) {
        return (struct store_image_run){0, 0};
    }
    return (struct store_image_run){STORE_IMAGE_LOG_SIZE + group * STORE_IMAGE_GROUP_SIZE +
                                        shares[file].start + within,
                                    shares[file].size - within};
}

/* The size of the smallest image that has whole groups and includes this offset. */
static inline uint64_t store_image_size_for(uint64_t offset)
{
    const uint64_t group = offset < STORE_IMAGE_LOG_SIZE
                               ? 0
                               : (offset - STORE_IMAGE_LOG_SIZE) / STORE_IMAGE_GROUP_SIZE;

    return STORE_IMAGE_LOG_SIZE + (group + 1) * STORE_IMAGE_GROUP_SIZE;
}

#endif
