#include "tcd/reconcile/disk/transfer_jobs.h"

#include "tcd/core/disk/detached_moves.h"

/* `failure` is empty if the disk has arrived. */
static void end_propose(struct reconcile_context *context, const struct disk *disk, struct job *job,
                        const char *failure)
{
    struct command command = {.kind = COMMAND_DISK_MOVE_ENDED,
                              .vm = {.disk_id = disk->id, .disk_generation = disk->generation}};

    node_text_copy(failure, command.vm.detail, sizeof command.vm.detail);
    if (job_proposal_is_due(context, job)) {
        disk_commands_propose_detached(context, NULL, &command);
    }
}

void transfer_jobs_reconcile(struct reconcile_context *context, const struct disk *disk)
{
    const struct node *destination = registry_node(context_registry(context), disk->destination);
    const char *obstacle;
    struct job *job;

    if (disk->destination == 0) {
        return;
    }
    obstacle = detached_move_obstacle(context_registry(context), disk, disk->destination);
    job = job_pursue(context, disk, JOB_TRANSFER,
                     (struct job_attempt){.generation = disk->generation});
    if (job_has_stalled(job, context->now_ms)) {
        end_propose(context, disk, job, obstacle ?: "the copy between the two nodes has stalled");
    } else if (!obstacle && job_order_is_due(context, job, destination)) {
        disk_commands_order(context, disk, destination, job, NULL);
    }
}

void transfer_jobs_reported(struct reconcile_context *context, const struct disk *disk,
                            struct job *job, const struct storage_report *report)
{
    const struct registry *registry = context_registry(context);
    const struct node *source = registry_node(registry, disk->node);

    if (job->outcome == JOB_DONE) {
        end_propose(context, disk, job, "");
    } else if (job->outcome == JOB_FAILED) {
        ASSERT(*job->detail); /* The state takes an end without a reason for an arrival. */
        end_propose(context, disk, job, job->detail);
    } else if (job->outcome == JOB_OFFERED &&
               !detached_move_obstacle(registry, disk, disk->destination) &&
               context_reaches(context, source)) {
        disk_commands_offer(context, disk, source, report);
    }
}

struct copy_progress transfer_jobs_progress(const struct reconcile_context *context,
                                            const struct disk *disk)
{
    const struct job *job = job_find(context, disk, JOB_TRANSFER);

    return job && job->attempt.generation == disk->generation ? job->copy.progress
                                                              : (struct copy_progress){0};
}
