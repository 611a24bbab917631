#include "tcd/reconcile/disk/snapshot_jobs.h"

#include "tcd/core/disk/disk_snapshots.h"

#include <stdio.h>

struct snapshot_jobs {
    struct reconcile_context *context;
    struct found_labels *labels;
    struct export_jobs *exports;
};

struct snapshot_jobs *snapshot_jobs_new(struct reconcile_context *context,
                                        struct found_labels *labels, struct export_jobs *exports)
{
    struct snapshot_jobs *snapshots = context_allocate(context, sizeof *snapshots);

    *snapshots = (struct snapshot_jobs){context, labels, exports};
    return snapshots;
}

static struct job *pursue(struct snapshot_jobs *snapshots, const struct disk *disk,
                          enum job_kind kind, uint64_t number)
{
    return job_pursue(snapshots->context, disk, kind,
                      (struct job_attempt){.generation = disk->vm->generation, .number = number});
}

static void job_propose(struct reconcile_context *context, const struct disk *disk,
                        const struct node *node, struct job *job, struct command *command)
{
    command->vm.snapshot_number = job->attempt.number;
    if (job_proposal_is_due(context, job)) {
        disk_commands_propose(context, disk, node, command);
    }
}

void snapshot_jobs_start(struct snapshot_jobs *snapshots, const struct disk *disk,
                         const struct node *node)
{
    struct job *job = pursue(snapshots, disk, JOB_SNAPSHOT, snapshot_wanted(disk)->number);

    if (job_order_is_due(snapshots->context, job, node)) {
        disk_commands_order(snapshots->context, disk, node, job, NULL);
    }
}

void snapshot_jobs_assign(struct snapshot_jobs *snapshots, const struct disk *disk,
                          const struct node *node)
{
    job_propose(snapshots->context, disk, node,
                pursue(snapshots, disk, JOB_SNAPSHOT, snapshot_wanted(disk)->number),
                &(struct command){.kind = COMMAND_SNAPSHOT_ASSIGNED});
}

void snapshot_jobs_collect(struct snapshot_jobs *snapshots, const struct disk *disk,
                           const struct node *node)
{
    struct job *job = pursue(snapshots, disk, JOB_COLLECT, snapshots_bound(disk));

    if (!found_labels_are_awaited(snapshots->labels, node) &&
        job_order_is_due(snapshots->context, job, node)) {
        export_jobs_collect(snapshots->exports, disk, node);
        disk_commands_order(snapshots->context, disk, node, job, NULL);
    }
}

void snapshot_jobs_ended(struct reconcile_context *context, const struct disk *disk,
                         const struct node *node, struct job *job,
                         const struct storage_report *report)
{
    struct command command = {.kind = COMMAND_SNAPSHOT_FAILED};

    if (job->outcome == JOB_FAILED) {
        (void)snprintf(command.vm.detail, sizeof command.vm.detail, "%s", job->detail);
    } else if (vm_has_ended(disk->vm)) {
        command.kind = COMMAND_SNAPSHOT_TAKEN;
    } else if (!report->has_cut) {
        return; /* The VM has ended on its node, and that report is on its way. */
    } else if (report->is_cut_valid &&
               snapshot_may_be_cut_at(context_registry(context), disk, &report->cut)) {
        command.kind = COMMAND_SNAPSHOT_TAKEN;
        command.vm.disk = report->cut;
    } else {
        /* Otherwise it would be ordered for ever. */
        (void)snprintf(command.vm.detail, sizeof command.vm.detail,
                       "its node copied another disk than the one that is remembered");
    }
    job_propose(context, disk, node, job, &command);
}

void snapshot_jobs_collected(struct reconcile_context *context, const struct disk *disk,
                             const struct node *node, struct job *job)
{
    struct job *snapshot = job_find(context, disk, JOB_SNAPSHOT);

    /* The node has dropped any order for a snapshot that came during the collection. */
    if (snapshot) {
        snapshot->sent_ms = 0;
    }
    job_propose(context, disk, node, job, &(struct command){.kind = COMMAND_DISK_TIDIED});
}

const struct copy_status *snapshot_jobs_copy(const struct snapshot_jobs *snapshots,
                                             const struct disk *disk)
{
    const struct job *job = job_find_copy(snapshots->context, disk);

    return job ? &job->copy : NULL;
}

struct copy_progress snapshot_jobs_progress(const struct snapshot_jobs *snapshots,
                                            const struct disk *disk)
{
    const struct copy_status *copy = snapshot_jobs_copy(snapshots, disk);

    return copy ? copy->progress : (struct copy_progress){0};
}
