/* The registry as a snapshot for raft. A small one is serialized at once, and a large one by a
 * child process (state_stream.h). */
#ifndef TCCP_TCD_MACHINE_SNAPSHOT_H
#define TCCP_TCD_MACHINE_SNAPSHOT_H

#include "tcd/core/registry.h"
#include "tcd/replication/replica.h"

/* Nodes, VMs and data disks together. So many take a few milliseconds. */
enum { SNAPSHOT_SMALL_RECORD_COUNT_MAX = 500 };

/* After this many children have failed in a row, one snapshot is serialized without a child. */
enum { SNAPSHOT_CHILD_FAILURES_MAX = 3 };

/* `failed_children` counts them. It starts at 0, and must outlive the snapshot. */
WARN_UNUSED enum status machine_snapshot_take(const struct registry *registry, bool locks_memory,
                                              unsigned *failed_children,
                                              struct replica_snapshot *ret_snapshot);

#endif
