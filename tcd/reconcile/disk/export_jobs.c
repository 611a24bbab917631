#include "tcd/reconcile/disk/export_jobs.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/protocol/disk/disk_export.h"
#include "tcd/core/disk/disk_snapshots.h"

#include <stdio.h>

struct export_result {
    char directory[DISK_EXPORT_PATH_LENGTH_MAX + 1];
    uint64_t stored_size;
    char waits_for[CORE_DETAIL_LENGTH_MAX + 1];
};

struct export_jobs {
    struct reconcile_context *context;
    struct store_logins store_logins;
};

struct export_jobs *export_jobs_new(struct reconcile_context *context,
                                    struct store_logins store_logins)
{
    struct export_jobs *exports = context_allocate(context, sizeof *exports);

    *exports = (struct export_jobs){context, store_logins};
    return exports;
}

static const struct vm_snapshot *find_ready(const struct disk *disk, uint64_t number)
{
    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        if (disk->snapshots.items[i].number == number &&
            disk->snapshots.items[i].status == SNAPSHOT_READY &&
            !disk->snapshots.items[i].is_thin) {
            return &disk->snapshots.items[i];
        }
    }
    return NULL;
}

/* Agents of earlier releases know neither disks nor these commands. */
static const struct node *find_exporter(struct export_jobs *exports, const struct disk *disk)
{
    const struct job *last = job_find(exports->context, disk, JOB_EXPORT);
    const struct node *node = snapshots_holder(context_registry(exports->context), disk,
                                               last ? last->attempt.node : disk->vm->owner.node);

    return node && node_has(node, CAPABILITY_EXPORTS) && context_reaches(exports->context, node)
               ? node
               : NULL;
}

enum status export_jobs_poll(struct export_jobs *exports, const struct disk *disk, uint64_t number,
                             bool through_store, struct export_progress *ret_progress,
                             struct refusal *ret_refusal)
{
    const struct vm_snapshot *snapshot = find_ready(disk, number);
    const struct node *node = snapshot ? find_exporter(exports, disk) : NULL;
    struct job *job = job_find(exports->context, disk, JOB_EXPORT);
    OWN(image_store) struct image_store store = {.url = ""};
    const struct export_result *result;

    if (!snapshot) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "that snapshot is gone, or not ready");
    }
    *ret_progress =
        (struct export_progress){.folder = "", .waits_for = "", .state = snapshot->state};
    if (!node || (job && job->attempt.number != number && find_ready(disk, job->attempt.number) &&
                  !job_is_abandoned(job, exports->context->now_ms))) {
        ret_progress->waits_for =
            node ? "another export of the VM" : "a good node that reaches its disk";
        return STATUS_OK;
    }
    job = job_pursue(
        exports->context, disk, JOB_EXPORT,
        (struct job_attempt){.number = number, .node = node->id, .through_store = through_store});
    if (job->sent_ms == 0) {
        log_event(LOG_NOTICE, "export-asked", "vm=%s snapshot=%s node=%s",
                  hex_short(digest_view(&disk->vm->id)).text, snapshot->name.text, node->name.text);
    }
    if (job->outcome == JOB_FAILED) {
        const enum status status = refuse(ret_refusal, REFUSAL_EXPORT, "%s", job->detail);

        job_close(job);
        return status;
    }
    if (job_order_is_due(exports->context, job, node)) {
        if (through_store) {
            TRY(store_logins_of_nodes(&exports->store_logins, &store, ret_refusal));
        }
        disk_commands_order(exports->context, disk, node, job, *store.login ? &store : NULL);
    }
    result = job_result(job, sizeof *result);
    ret_progress->folder = result->directory;
    ret_progress->stored_size = result->stored_size;
    ret_progress->waits_for = result->waits_for;
    ret_progress->copy = job->copy.progress;
    return STATUS_OK;
}

static void unexport(struct export_jobs *exports, const struct disk *disk, const struct node *node,
                     uint64_t number, bool through_store)
{
    struct job *job = job_find(exports->context, disk, JOB_EXPORT);
    OWN(image_store) struct image_store store = {.url = ""};

    if (through_store && store_logins_of_nodes(&exports->store_logins, &store, NULL) != STATUS_OK) {
        return;
    }
    disk_commands_unexport(exports->context, disk, node, number, *store.login ? &store : NULL);
    if (job && job->attempt.number == number) {
        job_close(job);
    }
}

void export_jobs_release(struct export_jobs *exports, const struct disk *disk, uint64_t number,
                         bool through_store)
{
    const struct node *node = find_ready(disk, number) ? find_exporter(exports, disk) : NULL;

    if (node) {
        unexport(exports, disk, node, number, through_store);
    }
}

void export_jobs_collect(struct export_jobs *exports, const struct disk *disk,
                         const struct node *node)
{
    const struct job *job = job_find(exports->context, disk, JOB_EXPORT);

    if (disk->vm && job && job->attempt.through_store && !find_ready(disk, job->attempt.number)) {
        unexport(exports, disk, node, job->attempt.number, true);
    }
}

void export_jobs_reported(struct job *job, const struct storage_report *report)
{
    struct export_result *result = job_result(job, sizeof *result);

    *result = (struct export_result){0};
    if (job->outcome == JOB_RUNNING && *job->detail) {
        (void)snprintf(result->waits_for, sizeof result->waits_for, "the image store (%.200s)",
                       job->detail);
    } else if (job->outcome == JOB_DONE && report->stored_size > 0 && !job->attempt.through_store) {
        job->outcome = JOB_RUNNING; /* This answers an earlier poll, which could use the store. */
    } else if (job->outcome == JOB_DONE) {
        result->stored_size = report->stored_size;
        (void)snprintf(result->directory, sizeof result->directory, "%s", report->directory);
    }
}
