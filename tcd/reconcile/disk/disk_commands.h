/*
 * Commands about persistent disks, to nodes and to the state. This file keeps no state.
 *
 * Invariants:
 * - What a command tells a node about a disk comes from the replicated state alone.
 * - The released messages about a disk's jobs become kinds and outcomes here, and nowhere else.
 */
#ifndef TCCP_TCD_DISK_COMMANDS_H
#define TCCP_TCD_DISK_COMMANDS_H

#include "tcd/reconcile/base/job.h"
#include "tcd/reconcile/disk/backup_orders.h"

/* Sends VM_ACTION_DISK with all disks of the VM. */
enum status disk_commands_send_all(struct reconcile_context *context, const struct vm *vm,
                                   const struct node *node);
/* Sends freshly signed labels for them. node may be NULL. */
void disk_commands_send_labels(struct reconcile_context *context, const struct vm *vm,
                               const struct node *node);
/* The same for one disk, which may be detached. */
void disk_commands_send_label(struct reconcile_context *context, const struct disk *disk,
                              const struct node *node);
/* Orders a job, unless it is a backup. store is NULL except for an export to the image store. */
void disk_commands_order(struct reconcile_context *context, const struct disk *disk,
                         const struct node *node, const struct job *job,
                         const struct image_store *store);
/* Orders the erasure of a disk that is not deleted. The node sets its copy aside instead if it has
 * a later writer than this one, or if this is 0. */
void disk_commands_erase_stale(struct reconcile_context *context, const struct disk *disk,
                               const struct node *node, uint64_t obsolete_writer);
void disk_commands_unexport(struct reconcile_context *context, const struct disk *disk,
                            const struct node *node, uint64_t number,
                            const struct image_store *store);
/* Like context_propose(), for a command about an attached disk. */
void disk_commands_propose(struct reconcile_context *context, const struct disk *disk,
                           const struct node *node, struct command *command);
/* The same for a command that does not depend on a VM. The caller repeats it until the state has
 * it. node may be NULL. */
void disk_commands_propose_detached(struct reconcile_context *context, const struct node *node,
                                    struct command *command);

/* A node's report about a job. It points into the message that it was read from. */
struct storage_report {
    struct job_report job;
    bool has_cut, is_cut_valid; /* A snapshot of a running VM has the state at which it was cut. */
    struct disk_state cut;
    const char *directory; /* An export is either in this directory, ... */
    uint64_t stored_size;  /* ... or in the image store, with this size. */
    const char *address;   /* The destination of a transfer offers this and the secret. */
    struct view secret;
    bool lacks_base; /* The destination no longer has the backup that this one would continue. */
    uint64_t damaged_s, manifest_size; /* These three are as in a VmBackupReport. */
    bool is_authenticated;
    size_t archive_count;
    struct backup_archive archives[DISK_SLOT_COUNT];
};

/* Returns false if the message is not about a job. `detail` is its detail, and never empty. */
bool disk_commands_read_report(const Tccp__VmReport *message, const char *detail,
                               struct storage_report *ret_report);
struct storage_report disk_commands_read_backup_report(const Tccp__VmBackupReport *message);
/* Passes the offer in the destination's report on to the source of a transfer. */
void disk_commands_offer(struct reconcile_context *context, const struct disk *disk,
                         const struct node *source, const struct storage_report *report);

#endif
