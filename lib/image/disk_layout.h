/*
 * Whether the partition table or file system at the start of a raw disk fits that disk, and a VM.
 * Pure.
 */
#ifndef TCCP_IMAGE_DISK_LAYOUT_H
#define TCCP_IMAGE_DISK_LAYOUT_H

#include "lib/base/bytes.h"

struct disk_layout {
    bool has_large_sectors; /* its GPT is for sectors of 4,096 bytes, and a VM's have 512 */
    /* How many bytes the disk must have for its partitions, or its ext4 or XFS file system. */
    uint64_t data_size;
    bool is_certain;     /* data_size is by a GPT; other structures can be mistaken */
    uint64_t table_size; /* how many it had when its GPT was written; 0 without one */
};

/* `head`: the disk's first bytes, as in lib/image/disk_format.h. */
struct disk_layout disk_layout_read(struct view head);

#endif
