/*
 * The files of deleted disks, which stay in the subdirectory `deleted` for DISK_KEPT_DAYS so that
 * their owners can still rescue them (ADR 164).
 *
 * Invariants:
 * - The directories are the only state (kept_directory.h), so all nodes of a shared storage can
 *   sweep it. Disks that were set aside are never swept.
 * - Kept disks give way to live ones: while less than an eighth of the file system is free, they
 *   are erased, oldest first.
 * - Others may be able to write there, so no link is followed.
 */
#ifndef TCCP_NODEAGENT_KEPT_DISKS_H
#define TCCP_NODEAGENT_KEPT_DISKS_H

#include "nodeagent/storage/disk_folder.h"

struct uv_loop_s;

struct kept_sweep {
    unsigned expired_count, displaced_count;
};

/* Erases the expired disks below the open directory of all disks, and then the oldest ones until
 * needed_size bytes have been freed. Blocks. */
struct kept_sweep kept_disks_sweep(int all, time_t now_s, uint64_t needed_size);

/* Sweeps one directory of disks every second, on a thread of its own. */
struct kept_disks;

/* The directory's name or the pool must outlive the result. If both are NULL, so is the result. */
WARN_UNUSED enum status kept_disks_open(struct uv_loop_s *loop, const char *directory,
                                        struct ceph_pool *pool, struct kept_disks **ret_kept);
/* Waits for the thread. Accepts NULL. */
void kept_disks_close(struct kept_disks *kept);

#endif
