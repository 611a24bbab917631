/*
 * Directories of disks that are out of use, but whose owners can still rescue them. They lie below
 * the directory of all disks, as `deleted/<id>` or `set-aside/<id>`. Further copies of one disk are
 * `deleted/1/<id>`, `deleted/2/<id>` and so on. These functions block.
 *
 * Invariants:
 * - One rename moves a disk there, and it never replaces another copy.
 * - The directory's modification time says since when it is kept. There is no other state.
 * - Deleted disks give way to live ones: while less than an eighth of the file system is free, they
 *   are erased, in the order of kept_order.h. Disks that were set aside are never swept.
 * - Others may be able to write there, so no link is followed.
 */
#ifndef TCCP_NODEAGENT_KEPT_DIRECTORY_H
#define TCCP_NODEAGENT_KEPT_DIRECTORY_H

#include "nodeagent/storage/disk_directory.h"

struct kept_disk {
    struct digest id;
    enum kept_reason reason;
    unsigned copy; /* tells the copies with one id and reason apart; the first is 0 */
    time_t since_s;
};

/* Opens the directory that holds such copies, below that of all disks. Returns -1 if that fails. */
int kept_directory_open_parent(int all, enum kept_reason reason, unsigned copy);

struct kept_list {
    struct kept_disk *disks; /* The oldest comes first. The caller frees them. */
    size_t count;
    unsigned last_copy; /* the highest that has a directory */
    bool is_complete;   /* It is false if a directory could not be read, and may hold more. */
};
struct kept_list kept_directory_list(int all, enum kept_reason reason);

/* Moves the disk's directory there durably, if it exists. Returns STATUS_FULL if there is no space
 * for that, and refuses after any other error. */
WARN_UNUSED enum status kept_directory_add(const struct disk_place *place, enum kept_reason reason,
                                           struct refusal *ret_refusal);
/* The same for a disk's directory in the open directory `from`, which may be a kept one. */
WARN_UNUSED enum status kept_directory_move(int all, int from, const struct digest *disk,
                                            enum kept_reason reason, struct refusal *ret_refusal);
/* Sets a snapshot aside as a disk of its own. Its files also stay where they are, as hard links. */
WARN_UNUSED enum status kept_directory_add_snapshot(const struct disk_place *place, uint64_t number,
                                                    struct refusal *ret_refusal);
/* Removes a disk's directory in `parent` with all files in it, and adds their bytes to *freed_size.
 * Returns whether it has done so. */
bool kept_directory_erase(int parent, const struct digest *disk, uint64_t *freed_size);

/* Erases the expired disks, and then other deleted ones until needed_size bytes are freed. */
struct kept_sweep kept_directory_free_space(int all, time_t now_s, uint64_t needed_size);
/* The directory driver's `sweep`. */
struct kept_sweep kept_directory_sweep(const struct storage *storage, time_t now_s, bool is_due);

#endif
