/*
 * Runs the steps of incremental backups that the leader orders (proto/vm_backup.proto).
 *
 * Invariants:
 * - A VM has at most one job, so a removal never overtakes the upload that it is meant to undo.
 * - A job ends when its order is no longer repeated. The login is kept only as long as the job.
 * - An order that cannot start now is dropped, and the leader repeats it.
 */
#ifndef TCCP_NODEAGENT_BACKUP_SERVICE_H
#define TCCP_NODEAGENT_BACKUP_SERVICE_H

#include "lib/base/bytes.h"

struct disk_service;
struct backup_service;

/* The disk service has to outlive it. */
struct backup_service *backup_service_new(const struct disk_service *disks);
/* Cancels all jobs and waits for them. NULL is fine. */
void backup_service_free(struct backup_service *service);
void backup_service_handle(struct backup_service *service, struct view payload);

#endif
