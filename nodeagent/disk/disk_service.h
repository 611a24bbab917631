/*
 * The persistent disks of a node (docs/internals/protocol.md, section 13). The service knows where
 * disks lie and which VM holds which (disk_set.h). It sends the disks' checkpoints to the
 * coordinator, and hands each of its commands to a VM's disks, a job or the labels.
 *
 * Invariants:
 * - A disk is not erased, and not copied without its engine, while a VM that is not over holds it.
 * - A disk is not opened while a job works on its files, nor a data disk while another VM holds
 * it.
 */
#ifndef TCCP_NODEAGENT_DISK_SERVICE_H
#define TCCP_NODEAGENT_DISK_SERVICE_H

#include "lib/daemon/worker.h"
#include "lib/protocol/image/image_store.h"
#include "nodeagent/disk/disk_labels.h"
#include "nodeagent/image/image_source.h"
#include "nodeagent/share/shares.h"
#include "nodeagent/storage/storage_watch.h"

struct disk_service;

/* What it points to outlives the service. The fields without a comment are as in vms_config. */
struct disk_service_config {
    struct uv_loop_s *loop;
    const struct uplink *uplink;
    struct node_shares *shares;
    struct worker *worker; /* opens the files of a migration; see disk_service_stop() */
    const struct storage *local_storage, *shared_storage;
    const char *storage_name, *export_folder;
    const struct storage_watch *storage;
    const struct download_settings *download;
    disk_on_labels on_labels; /* follows disk_service_search_labels() */
    void *argument;
};

WARN_UNUSED enum status disk_service_open(const struct disk_service_config *config,
                                          struct disk_service **ret_service);
/* Blocks for a few seconds at most, until the queued keys and recovery records are written. */
void disk_service_flush(struct disk_service *service);
/* The service ends in two steps, once the uplink is closing. The first cancels its jobs. The caller
 * then closes the worker and frees all disk sets before the second. Both accept NULL. */
void disk_service_stop(struct disk_service *service);
void disk_service_free(struct disk_service *service);

/* Carries out a command about disks. record is that of the VM which the command names, or NULL.
 * Returns true if the VM's files are to be erased and the caller has to end the VM first. */
WARN_UNUSED bool disk_service_command(struct disk_service *service, const struct digest *vm,
                                      const struct vm_record *record,
                                      const Tccp__VmCommand *command);
/* Answers a CopyRequest. */
void disk_service_request_copies(struct disk_service *service, struct view payload);
/* Carries out a VmBackupOrder. */
void disk_service_order_backup(struct disk_service *service, struct view payload);
/* Returns whether the disks of a VM that is to start can be opened now. Cancels the jobs that are
 * in the way, so that they can be when the order comes again. */
bool disk_service_claim(struct disk_service *service, const struct launch_order *order);
/* Whether a VM that is not over has this disk. */
bool disk_is_held(const struct disk_service *service, const struct digest *id);
struct disk_jobs *disk_service_jobs(const struct disk_service *service);
/* Flushes the disks of all VMs, and sends the checkpoints that the coordinator does not have. */
void disk_service_checkpoint(struct disk_service *service, bool is_new_connection);
/* Returns true if the coordinator was recovered, and on_labels() will run. */
bool disk_service_search_labels(struct disk_service *service);

#endif
