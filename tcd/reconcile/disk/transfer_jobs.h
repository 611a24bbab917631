/*
 * Drives the moves of detached disks (tcd/core/disk/detached_moves.h).
 *
 * Invariants:
 * - The destination is asked again and again, and its answer is all that the source needs. So a
 *   copy continues under a new leader, and begins again after a node's restart.
 * - Only the destination can report the arrival.
 * - Every move ends: it is given up if it stalls, or if too many attempts fail.
 */
#ifndef TCCP_TCD_TRANSFER_JOBS_H
#define TCCP_TCD_TRANSFER_JOBS_H

#include "tcd/reconcile/disk/snapshot_jobs.h"

struct transfer_jobs *transfer_jobs_new(struct reconcile_context *context);

/* These do nothing for a disk that is not moving. */
void transfer_jobs_reconcile(struct transfer_jobs *jobs, const struct disk *disk);
void transfer_jobs_receive(struct transfer_jobs *jobs, const struct disk *disk,
                           const struct node *node, const Tccp__VmReport *report);
struct copy_progress transfer_jobs_progress(const struct transfer_jobs *jobs,
                                            const struct disk *disk);

#endif
