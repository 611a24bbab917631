/* The sets of files that a migration moves, in their order: the snapshots', then the disk's own. */
#ifndef TCCP_NODEAGENT_DISK_CARGO_H
#define TCCP_NODEAGENT_DISK_CARGO_H

#include "nodeagent/helpers/disk/disk_files.h"

struct disk_cargo {
    unsigned snapshot_count;
    uint64_t numbers[DISK_SNAPSHOT_COUNT_MAX]; /* rising, not 0 */
    struct disk_files snapshots[DISK_SNAPSHOT_COUNT_MAX];
    struct disk_files *own;
};

/* at: up to snapshot_count. */
static inline uint64_t disk_cargo_number(const struct disk_cargo *cargo, unsigned at)
{
    return at < cargo->snapshot_count ? cargo->numbers[at] : 0;
}

static inline struct disk_files *disk_cargo_files(struct disk_cargo *cargo, unsigned at)
{
    return at < cargo->snapshot_count ? &cargo->snapshots[at] : cargo->own;
}

#endif
