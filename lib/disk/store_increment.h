/*
 * Makes the parts of an incremental backup from a store's files, and authenticates all that goes
 * into them (docs/internals/disk-engine.md, "Increments"). Sans I/O.
 *
 * Invariants:
 * - Each block of a part is either computed here or authenticated in the part's own buffer, so
 * files that change between two reads can only cause a failure.
 * - Written over all earlier increments from this module, the parts open in the given state and
 * read as the store does. That needs a state which continues that of the previous increment.
 * - Every page is put into the first of its two places. The tree in a backup thus depends only on
 *   the writes, and not on the rounds that applied them, which the operator can have repeated.
 *   Increments from store_changes.h keep the places, so the two kinds cannot share a chain.
 * - The same files give the same parts, and memory does not depend on the size of the disk.
 */
#ifndef TCCP_DISK_STORE_INCREMENT_H
#define TCCP_DISK_STORE_INCREMENT_H

#include "lib/disk/store_part.h"

struct store_increment {
    struct store_files files; /* Only read() is used. It has to accept any alignment. */
    struct view key;          /* of the layer */
    struct disk_state state;  /* as the coordinator has recorded it */
    uint64_t since;           /* *ret_next_since of the previous increment, or 0 for all blocks */
    /* Has to pass both arguments to store_part_pack(), whose reads do the authentication. A failure
     * ends the work with that status. */
    enum status (*on_part)(void *argument, struct store_part *part,
                           const struct store_files *files);
    void *argument;
};

/* Refuses as store_open() does, and with DISK_CHANGED if a page, a record or a block is damaged. */
WARN_UNUSED enum status store_increment_make(const struct store_increment *increment,
                                             uint64_t *ret_next_since, struct refusal *ret_refusal);

#endif
