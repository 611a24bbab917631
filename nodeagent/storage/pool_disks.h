/*
 * The driver for disks in a Ceph pool. Each is one RBD image that is named by its id, and its
 * snapshots are RBD snapshots that are named by their numbers. Its label and its keys are the
 * objects `IMAGE.label` and `IMAGE.keys`.
 *
 * Invariants:
 * - The agent never fences a client that is alive. A command may have been overtaken by a start of
 *   the VM elsewhere, and only the disk engine can tell that from the files.
 * - A disk is kept by renaming its image, which never replaces another. Its objects are copied
 *   before that and deleted after it, so an interruption loses none.
 */
#ifndef TCCP_NODEAGENT_POOL_DISKS_H
#define TCCP_NODEAGENT_POOL_DISKS_H

#include "nodeagent/pool/ceph_pool.h"
#include "nodeagent/storage/storage.h"

/* The pool has to outlive the result. */
struct storage storage_of_pool(struct ceph_pool *pool);

#endif
