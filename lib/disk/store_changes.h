/*
 * Finds the blocks of a store's files that an incremental backup has to hold
 * (docs/internals/disk-engine.md, "Increments"). It needs no key, and verifies only the tree's
 * digests. Sans I/O.
 *
 * Invariants:
 * - If files that hold all earlier increments receive these blocks, they open in the same state as
 *   the original, and read the same. That needs a store that was not rolled back in between.
 * - A torn head looks valid without the key. So the blocks that either head needs are selected.
 * - The same files give the same blocks in the same order. A block may come more than once.
 * - Memory does not depend on the size of the disk.
 */
#ifndef TCCP_DISK_STORE_CHANGES_H
#define TCCP_DISK_STORE_CHANGES_H

#include "lib/disk/store.h"

struct store_changes {
    struct store_files files; /* Only read() is used. */
    uint64_t since;           /* next_since of the previous increment, or 0 for all blocks */
    /* A failure ends the search with that status. */
    enum status (*select)(void *argument, enum store_file file, uint64_t block);
    void *argument;
};

struct store_reach {
    uint64_t next_since;
    uint64_t sequence; /* The files end with this write, or with an earlier one. */
};

/* STATUS_UNTRUSTED: no head has a whole tree. */
WARN_UNUSED enum status store_changes_find(const struct store_changes *changes,
                                           struct store_reach *ret_reach);

#endif
