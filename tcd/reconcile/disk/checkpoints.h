/*
 * Commits the checkpoints that nodes report for their persistent disks.
 *
 * Invariants:
 * - Only the latest checkpoint of a disk is kept, so a node cannot fill memory by sending more.
 * - A checkpoint is kept until the state has it or has no use for it.
 * - Every member applies a batch without a break, so batches are small and only one is in flight.
 */
#ifndef TCCP_TCD_CHECKPOINTS_H
#define TCCP_TCD_CHECKPOINTS_H

#include "tcd/reconcile/base/context.h"

struct checkpoints *checkpoints_new(struct reconcile_context *context);
void checkpoints_clear(struct checkpoints *checkpoints);
/* Handles a DiskNotes message. */
void checkpoints_receive(struct checkpoints *checkpoints, const struct node *node,
                         struct view message);
void checkpoints_tick(struct checkpoints *checkpoints);

#endif
