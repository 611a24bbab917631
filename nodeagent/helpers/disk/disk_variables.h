/*
 * SANS-IO. A VM's UEFI variables: the content of its flash, in memory and in its disk's store
 * (docs/internals/disk-engine.md). Memory follows QEMU in any case, for QEMU never repeats a write
 * to a flash. The store gets what has changed in one write, so it always has a state that the flash
 * once had.
 */
#ifndef TCCP_NODEAGENT_DISK_VARIABLES_H
#define TCCP_NODEAGENT_DISK_VARIABLES_H

#include "lib/disk/store.h"
#include "lib/protocol/disk/disk_layout.h"

enum {
    DISK_VARIABLES_SIZE_MAX = DISK_VARIABLES_END - DISK_VARIABLES_OFFSET - STORE_BLOCK_SIZE,
    DISK_VARIABLES_SECTOR_SIZE = 512, /* bytes that QEMU writes for each one that changes */
};

struct disk_variables {
    struct bytes blocks; /* as in the store: a head, then the flash; empty: the VM has no UEFI */
    size_t unsaved_start, unsaved_end; /* in `blocks`; equal: the store has it all */
    bool is_loaded;
};

/* Whole blocks, up to DISK_VARIABLES_SIZE_MAX. */
bool disk_variables_size_is_good(size_t size);
/* initial: the firmware's template, of such a size. */
WARN_UNUSED enum status disk_variables_new(struct view initial,
                                           struct disk_variables *ret_variables);
void disk_variables_free(struct disk_variables *variables);

/* Takes those of the store, if it has any; the template never stands in for ones that are damaged
 * (DISK_CHANGED) or of another size (VERSION). Does nothing once it has succeeded. */
WARN_UNUSED enum status disk_variables_load(struct disk_variables *variables, struct store *store,
                                            struct refusal *ret_refusal);
/* Of ones that are loaded. Does not flush. */
WARN_UNUSED enum status disk_variables_save(struct disk_variables *variables, struct store *store);

struct view disk_variables_flash(const struct disk_variables *variables);
/* Within the flash. True: it has changed a byte that was not erased. That is how firmware declares
 * valid what it has put into erased ones, and how it deletes. */
bool disk_variables_change(struct disk_variables *variables, uint64_t offset, struct view data);

#endif
