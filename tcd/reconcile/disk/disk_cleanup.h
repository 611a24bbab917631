/*
 * Has nodes erase deleted disks and stale copies, and passes the disks of a replaced node to its
 * heir.
 *
 * Invariants:
 * - Files are erased only when the state calls for it, and count as erased only when a node has
 *   reported so for the disk's current generation.
 * - The state alone does not prove that a copy is stale, because a rollback may have forgotten a
 *   move, and nobody may have noticed. A copy of a later writer is therefore never erased. A data
 *   disk can move without a new writer, so its own node first has to list its files.
 */
#ifndef TCCP_TCD_DISK_CLEANUP_H
#define TCCP_TCD_DISK_CLEANUP_H

#include "tcd/reconcile/disk/export_jobs.h"
#include "tcd/reconcile/inventory/disk_listings.h"

struct disk_cleanup *disk_cleanup_new(struct reconcile_context *context,
                                      struct export_jobs *exports, struct disk_listings *listings);
/* Does the work that no VM has pending: inheritance, and erasing a detached disk. */
void disk_cleanup_reconcile(struct disk_cleanup *cleanup, const struct disk *disk);
/* Carries out PENDING_ERASE. */
void disk_cleanup_erase(struct disk_cleanup *cleanup, const struct disk *disk,
                        const struct node *node);
/* Proposes the outcome of a JOB_ERASE. */
void disk_cleanup_erased(struct reconcile_context *context, const struct disk *disk,
                         const struct node *node, struct job *job);

#endif
