/*
 * Has nodes take snapshots and remove deleted ones (tcd/core/disk/disk_snapshots.h), and tracks the
 * progress of copying a disk.
 *
 * Invariants:
 * - Only the node that the state has assigned a snapshot to can complete it or fail it.
 * - After a recovery, a node collects no garbage until the state has learned from its labels.
 */
#ifndef TCCP_TCD_SNAPSHOT_JOBS_H
#define TCCP_TCD_SNAPSHOT_JOBS_H

#include "tcd/reconcile/disk/export_jobs.h"
#include "tcd/reconcile/disk/found_labels.h"

struct snapshot_jobs *snapshot_jobs_new(struct reconcile_context *context,
                                        struct found_labels *labels, struct export_jobs *exports);

/* These carry out PENDING_SNAPSHOT, PENDING_ASSIGN and PENDING_TIDY. */
void snapshot_jobs_start(struct snapshot_jobs *snapshots, const struct disk *disk,
                         const struct node *node);
void snapshot_jobs_assign(struct snapshot_jobs *snapshots, const struct disk *disk,
                          const struct node *node);
void snapshot_jobs_collect(struct snapshot_jobs *snapshots, const struct disk *disk,
                           const struct node *node);

/* These propose the outcome of a JOB_SNAPSHOT and of a JOB_COLLECT. */
void snapshot_jobs_ended(struct reconcile_context *context, const struct disk *disk,
                         const struct node *node, struct job *job,
                         const struct storage_report *report);
void snapshot_jobs_collected(struct reconcile_context *context, const struct disk *disk,
                             const struct node *node, struct job *job);

/* The copy that is being made, or NULL if none was reported. In a migration, the boot disk stands
 * for all local disks. */
const struct copy_status *snapshot_jobs_copy(const struct snapshot_jobs *snapshots,
                                             const struct disk *disk);
/* Its progress, or zeroes. */
struct copy_progress snapshot_jobs_progress(const struct snapshot_jobs *snapshots,
                                            const struct disk *disk);

#endif
