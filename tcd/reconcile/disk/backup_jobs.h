/*
 * Begins the incremental backups that are due, has a node upload them, and has it remove those that
 * have expired (tcd/core/disk/vm_backups.h).
 *
 * Invariants:
 * - A backup is committed only after the node has stored its manifest.
 * - It counts as authenticated only if the node had the keys, has used them, and has then found the
 *   whole chain at the destination.
 * - Only the report of the node that was asked, about the step that was asked for, counts.
 * - A new leader or another node repeats the steps from the first. That uploads only what is
 * missing.
 */
#ifndef TCCP_TCD_BACKUP_JOBS_H
#define TCCP_TCD_BACKUP_JOBS_H

#include "tcd/reconcile/disk/disk_commands.h"

struct backup_jobs *backup_jobs_new(struct reconcile_context *context, struct key_release *keys,
                                    struct store_logins logins);
/* Returns when the VM needs its next visit. */
uint64_t backup_jobs_reconcile(struct backup_jobs *jobs, const struct vm *vm);
/* Deletes the replaced disks that have expired (tcd/core/disk/in_place.h), and returns likewise. */
uint64_t backup_jobs_expire_replaced(struct backup_jobs *jobs, const struct vm *vm);
/* Acts on a report about a JOB_BACKUP. */
void backup_jobs_reported(struct reconcile_context *context, const struct vm *vm, struct job *job,
                          const struct storage_report *report);

/* Of the attempt or the restore under way. It is valid until the next message of a node. */
struct backup_progress {
    uint64_t uploaded_size;
    const char *waits_for; /* "": it is not held up */
    uint64_t size;         /* only of a restore */
};
struct backup_progress backup_jobs_progress(const struct backup_jobs *jobs, const struct vm *vm);

#endif
