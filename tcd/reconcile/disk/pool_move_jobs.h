/*
 * Has a node copy a stopped VM's disks into its Ceph pool (tcd/core/disk/pool_moves.h). Only an
 * owner's repeated request drives this, so a new leader simply asks the node again.
 */
#ifndef TCCP_TCD_POOL_MOVE_JOBS_H
#define TCCP_TCD_POOL_MOVE_JOBS_H

#include "tcd/reconcile/base/job.h"

struct pool_move_progress {
    enum job_outcome outcome; /* of all disks together; a failure is returned once */
    struct copy_progress copy;
    char detail[CORE_DETAIL_LENGTH_MAX + 1];
};
/* pool_move_obstacle() must have none for the VM. */
struct pool_move_progress pool_move_jobs_ask(struct reconcile_context *context,
                                             const struct vm *vm);

#endif
