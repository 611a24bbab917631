/*
 * Has a node copy a stopped VM's disks into its Ceph pool (tcd/core/disk/pool_moves.h). Only an
 * owner's repeated request drives this, so a new leader simply asks the node again.
 */
#ifndef TCCP_TCD_POOL_MOVE_JOBS_H
#define TCCP_TCD_POOL_MOVE_JOBS_H

#include "tcd/reconcile/base/context.h"

struct pool_move_jobs;

/* The context owns the result. */
struct pool_move_jobs *pool_move_jobs_new(struct reconcile_context *context);

struct pool_move_progress {
    bool has_arrived;
    uint64_t copied_size, size;
    char failure[CORE_DETAIL_LENGTH_MAX + 1]; /* It is told once. */
};
/* pool_move_obstacle() must have none for the VM. */
struct pool_move_progress pool_move_jobs_ask(struct pool_move_jobs *jobs, const struct vm *vm);
/* Handles VM_EVENT_POOL_COPY. */
void pool_move_jobs_receive(struct pool_move_jobs *jobs, const struct disk *disk,
                            const struct node *node, const Tccp__VmReport *report);

#endif
