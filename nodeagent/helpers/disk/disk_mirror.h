/*
 * Brings one set of a store's files to a sink that is empty: a pass over their data, in steps, and
 * meanwhile every write to where the pass will not come any more. The pass ends where the files
 * ended when it began, so it takes a bounded number of steps whatever is written. Holes and blocks
 * of zeroes are left out.
 */
#ifndef TCCP_NODEAGENT_DISK_MIRROR_H
#define TCCP_NODEAGENT_DISK_MIRROR_H

#include "nodeagent/helpers/disk/disk_files.h"

enum { DISK_MIRROR_STEP_SIZE = 1 << 20 }; /* bytes that a step reads at most */

struct disk_mirror;

/* Of `sink` only write is used. source: outlives it. *copied_size: each step adds what it has read.
 */
WARN_UNUSED enum status disk_mirror_new(struct disk_files *source, const struct store_files *sink,
                                        uint64_t *copied_size, struct disk_mirror **ret_mirror);
/* NULL is fine. */
void disk_mirror_free(struct disk_mirror *mirror);
DEFINE_OWN_POINTER(disk_mirror, disk_mirror_free)

/* The pass is over: the sink has been given all that the files hold. */
bool disk_mirror_is_through(const struct disk_mirror *mirror);

/* After a failure of one of these three the sink is of no use. */
WARN_UNUSED enum status disk_mirror_step(struct disk_mirror *mirror);
/* This was written to the source. */
WARN_UNUSED enum status disk_mirror_write(struct disk_mirror *mirror, enum store_file file,
                                          uint64_t offset, struct view data);
/* A write there has failed, and may have been done in any part. */
WARN_UNUSED enum status disk_mirror_reread(struct disk_mirror *mirror, enum store_file file,
                                           uint64_t offset, size_t size);

#endif
