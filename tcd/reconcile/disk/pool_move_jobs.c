#include "tcd/reconcile/disk/pool_move_jobs.h"

#include "tcd/core/disk/pool_moves.h"
#include "tcd/reconcile/disk/disk_commands.h"

#include <string.h>

struct pool_move_progress pool_move_jobs_ask(struct reconcile_context *context, const struct vm *vm)
{
    const struct node *node = registry_node(context_registry(context), vm->disk.node);
    const struct job_attempt attempt = {.number = pool_move_number(context_registry(context), vm),
                                        .node = node->id};
    struct pool_move_progress progress = {.outcome = JOB_DONE};

    for (unsigned i = 0; i < vm->disk_count; i++) {
        struct job *job = job_pursue(context, vm->disks[i], JOB_POOL_MOVE, attempt);

        progress.copy.copied_size += job->copy.progress.copied_size;
        progress.copy.size += job->copy.progress.size;
        if (job->outcome == JOB_FAILED) {
            progress.outcome = JOB_FAILED;
            memcpy(progress.detail, job->detail, sizeof progress.detail);
            job_close(job);
        } else if (job->outcome != JOB_DONE && progress.outcome == JOB_DONE) {
            progress.outcome = JOB_RUNNING;
        }
    }
    for (unsigned i = 0; progress.outcome == JOB_RUNNING && i < vm->disk_count; i++) {
        struct job *job = job_find(context, vm->disks[i], JOB_POOL_MOVE);

        if (job_order_is_due(context, job, node)) {
            disk_commands_order(context, vm->disks[i], node, job, NULL);
        }
    }
    return progress;
}
