/*
 * Commands about persistent disks, to nodes and to the state. This file keeps no state.
 *
 * Invariant: what a command tells a node about a disk comes from the replicated state alone.
 */
#ifndef TCCP_TCD_DISK_COMMANDS_H
#define TCCP_TCD_DISK_COMMANDS_H

#include "tcd/reconcile/base/context.h"
#include "tcd/reconcile/image/store_logins.h"

/* Sends VM_ACTION_DISK with all disks of the VM. */
enum status disk_commands_send_all(struct reconcile_context *context, const struct vm *vm,
                                   const struct node *node);
/* Sends freshly signed labels for them. node may be NULL. */
void disk_commands_send_labels(struct reconcile_context *context, const struct vm *vm,
                               const struct node *node);
/* The same for one disk, which may be detached. */
void disk_commands_send_label(struct reconcile_context *context, const struct disk *disk,
                              const struct node *node);
/* Sends an action about the snapshots of an attached disk. store is NULL except for an export to
 * the image store. */
void disk_commands_send(struct reconcile_context *context, const struct disk *disk,
                        const struct node *node, Tccp__VmAction action, uint64_t number,
                        const struct image_store *store);
void disk_commands_send_erase(struct reconcile_context *context, const struct disk *disk,
                              const struct node *node);
/* Like context_propose(), for a command about an attached disk. */
void disk_commands_propose(struct reconcile_context *context, const struct disk *disk,
                           const struct node *node, struct command *command);

#endif
