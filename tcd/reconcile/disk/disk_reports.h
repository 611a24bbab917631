/*
 * Handles a node's reports about opening and closing persistent disks. This file keeps no state.
 *
 * Invariant: a disk counts as opened only if the VM's owner reports a version that the state
 * allows. Any other version fails the start or the attachment.
 */
#ifndef TCCP_TCD_DISK_REPORTS_H
#define TCCP_TCD_DISK_REPORTS_H

#include "tcd/reconcile/base/context.h"

/* The disk that a report is about, or NULL if the VM has no such disk. */
const struct disk *disk_reports_subject(const struct vm *vm, const Tccp__VmReport *report);
/* These handle DISK_OPENED and ATTACH_FAILED, of the VM's current generation. */
void disk_reports_opened(struct reconcile_context *context, const struct disk *disk,
                         const struct node *node, const Tccp__VmReport *report);
void disk_reports_not_attached(struct reconcile_context *context, const struct disk *disk,
                               const struct node *node, const Tccp__VmReport *report,
                               const char *detail);
/* Handles DISK_RELEASED and DETACH_FAILED. */
void disk_reports_detach_ended(struct reconcile_context *context, const struct disk *disk,
                               const struct node *node, const Tccp__VmReport *report,
                               const char *detail);
/* Copies what ENDED or FAILED says about the disks into the VM_STOPPED command. */
void disk_reports_ended(const struct registry *registry, const struct vm *vm,
                        const Tccp__VmReport *report, struct command *command);

#endif
