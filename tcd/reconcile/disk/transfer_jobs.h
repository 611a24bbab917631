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

#include "tcd/reconcile/disk/disk_commands.h"

/* Does nothing for a disk that is not moving. */
void transfer_jobs_reconcile(struct reconcile_context *context, const struct disk *disk);
/* Acts on a report about a JOB_TRANSFER. */
void transfer_jobs_reported(struct reconcile_context *context, const struct disk *disk,
                            struct job *job, const struct storage_report *report);
struct copy_progress transfer_jobs_progress(const struct reconcile_context *context,
                                            const struct disk *disk);

#endif
