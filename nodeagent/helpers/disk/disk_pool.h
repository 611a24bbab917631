/*
 * A store's files in a Ceph pool, through a link to tccp-rbd.
 *
 * Invariants:
 * - Every write goes through the queue, which keeps it until Ceph has confirmed it, and never has
 *   two writes to one place under way. A write that is overdue therefore cannot overtake a later
 * one.
 * - An outage fails reads and drains, which may be repeated. It never fails a sync, which would end
 *   the engine.
 * - The store verifies only its own copy of what was read, so tccp-rbd gains nothing by changing
 * the shared memory.
 */
#ifndef TCCP_NODEAGENT_DISK_POOL_H
#define TCCP_NODEAGENT_DISK_POOL_H

#include "nodeagent/helpers/disk/disk_queue.h"

struct disk_pool;

/* The descriptors are a passed link (nodeagent/pool/pool_link.h), and stay the caller's. */
WARN_UNUSED enum status disk_pool_new(const int fds[STORE_FILE_COUNT], struct disk_pool **ret_pool);
/* Accepts NULL. */
void disk_pool_free(struct disk_pool *pool);

struct store_files disk_pool_calls(struct disk_pool *pool);
struct disk_queue *disk_pool_queue(const struct disk_pool *pool);
/* tccp-rbd has ended, or another writer has fenced it. Nothing can be read or written any more. */
bool disk_pool_is_lost(const struct disk_pool *pool);
/* Why the last request has failed, for the disk's owner. NULL if none has since the last success.
 */
const char *disk_pool_problem(const struct disk_pool *pool);

/* An RBD snapshot of all writes that were drained. Those of several disks can be under way at once.
 */
WARN_UNUSED enum status disk_pool_snapshot_begin(struct disk_pool *pool, uint64_t number);
WARN_UNUSED enum status disk_pool_snapshot_end(struct disk_pool *pool);

#endif
