/*
 * Writes a chain of backups into the VM's own disks (tcd/core/disk/in_place.h). It blocks.
 *
 * Invariants:
 * - It succeeds only if the parts were, byte for byte, those that the owner has verified. So it
 *   needs no key.
 * - It empties a disk only while the leader still repeats the order, because another node may have
 *   started the VM otherwise.
 */
#ifndef TCCP_NODEAGENT_BACKUP_DOWNLOAD_H
#define TCCP_NODEAGENT_BACKUP_DOWNLOAD_H

#include "nodeagent/image/backup_upload.h"

/* Carries out VM_BACKUP_STEP_RESTORE, with the results of backup_upload_run(). */
WARN_UNUSED enum status backup_download_run(struct backup_upload *upload,
                                            struct refusal *ret_refusal);

#endif
