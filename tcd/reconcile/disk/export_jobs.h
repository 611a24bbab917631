/*
 * Exports of snapshots (docs/guide/backups.md). Each poll of an owner is passed to a node that
 * reaches the files, and is answered with that node's last report.
 *
 * Invariants:
 * - A disk has one export at a time. An export that nobody polls gives way to the next.
 * - Only reports from the node that was asked, about the snapshot that was asked for, count.
 */
#ifndef TCCP_TCD_EXPORT_JOBS_H
#define TCCP_TCD_EXPORT_JOBS_H

#include "tcd/reconcile/disk/disk_commands.h"

/* Valid until the next message of a node is taken. */
struct export_progress {
    const char *folder;    /* "": the files are not whole there */
    uint64_t stored_size;  /* 0: nor is their archive in the image store */
    const char *waits_for; /* "": they are being copied */
    struct copy_progress copy;
    struct disk_state state; /* the snapshot's */
};

struct export_jobs *export_jobs_new(struct reconcile_context *context,
                                    struct store_logins store_logins);
/* Of the snapshot with that number, of a disk that is attached. Refusals: NOT_FOUND; EXPORT, once
 * for each failure; IMAGE_STORE. through_store: the owner can download from the image store, which
 * is then used if the nodes have a login to it. */
WARN_UNUSED enum status export_jobs_poll(struct export_jobs *exports, const struct disk *disk,
                                         uint64_t number, bool through_store,
                                         struct export_progress *ret_progress,
                                         struct refusal *ret_refusal);
/* Has the copy removed, if its node can be told now. Otherwise it goes by its age. */
void export_jobs_release(struct export_jobs *exports, const struct disk *disk, uint64_t number,
                         bool through_store);
/* Has the node remove the disk's last export from the image store, if its snapshot is gone and no
 * client has released it. A node cleans its export directory by itself, but keeps no login. */
void export_jobs_collect(struct export_jobs *exports, const struct disk *disk,
                         const struct node *node);
/* Keeps what a report about a JOB_EXPORT says for the owner's next poll. */
void export_jobs_reported(struct job *job, const struct storage_report *report);

#endif
