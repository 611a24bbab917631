/*
 * Copies a local disk that nobody writes, with its snapshots, into a Ceph pool. Blocks.
 *
 * Invariants:
 * - The local files are only read.
 * - The object `IMAGE.import` exists from before the image is created until a VM first opens it. It
 *   holds the move's number once the copy is complete. An image without it may be somebody's only
 *   copy, and is set aside instead of replaced.
 * - The image reads exactly as the files do, holes included. A leftover from an earlier snapshot
 *   could otherwise continue the disk's log.
 */
#ifndef TCCP_NODEAGENT_POOL_IMPORT_H
#define TCCP_NODEAGENT_POOL_IMPORT_H

#include "nodeagent/storage/disk_folder.h"

/* Does nothing if this move's copy is complete. STATUS_CLOSED: cancelled. STATUS_BUSY: try again.
 * STATUS_FULL, STATUS_IO.
 * Refusals: DISK_MISSING, STORAGE_UNAVAILABLE. */
WARN_UNUSED enum status pool_import(const struct disk_place *local, const struct disk_order *order,
                                    struct ceph_pool *pool, uint64_t move_number,
                                    struct disk_copying *copying, struct refusal *ret_refusal);

#endif
