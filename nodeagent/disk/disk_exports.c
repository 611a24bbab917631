/*
 * Exports of snapshots, to the node's export directory (docs/guide/backups.md) or to the image
 * store (docs/operate/image-store.md).
 *
 * Invariants:
 * - The login for the image store comes with each order, and is kept only as long as the job.
 * - Whatever is left in the export directory is removed after a day.
 */
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/transport/timer.h"
#include "nodeagent/disk/disk_internal.h"
#include "nodeagent/image/export_upload.h"
#include "nodeagent/storage/export_directory.h"

#include <inttypes.h>

enum { AGE_MAX_S = 24 * 3600, SWEEP_AGAIN_MS = 3600 * 1000 };

struct export_job {
    struct disk_job job;
    const char *directory;    /* the path by which the export directory is reached, or NULL */
    struct image_store store; /* is used if there is no directory */
    struct transfer_watch watch;
};

static enum status export_work(struct disk_job *job)
{
    const struct disk_service_config *config = job->owner;
    struct export_job *export = (struct export_job *)job;
    const struct disk_task *task = &job->task;
    const struct export_target target = {config->download, &export->store, task->place,
                                         task->number, &export->watch};

    if (job->kind == DISK_JOB_EXPORT) {
        return export_directory_add(export->directory, &task->place, task->number, &job->copying,
                                    &job->refusal);
    }
    if (job->kind == DISK_JOB_REMOVE_EXPORT) {
        return export_directory_remove(export->directory, &task->place.disk, task->first,
                                       task->number, &task->order, &job->refusal);
    }
    if (job->kind == DISK_JOB_SWEEP) {
        export_directory_sweep(config->export_folder, (time_t)time_wall_s() - AGE_MAX_S);
        return STATUS_OK;
    }
    return (job->kind == DISK_JOB_UPLOAD ? export_upload : export_upload_remove)(
        &target, &job->copying, &job->refusal);
}

static void failure_report(const struct uplink *uplink, const struct disk_task *task,
                           const char *why)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    log_event(LOG_WARNING, "export-failed", "vm=%s detail=\"%s\"",
              hex_short(digest_view(&task->vm)).text, why);
    report.event = TCCP__VM_EVENT__VM_EVENT_EXPORT_FAILED;
    report.detail = protobuf_string(why);
    disk_task_report(uplink, task, &report);
}

static void export_report(struct disk_job *job, enum disk_job_outcome outcome)
{
    const struct disk_service_config *config = job->owner;
    struct export_job *export = (struct export_job *)job;
    const struct wait_reason reason = transfer_watch_reason(&export->watch);
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    if (job->kind != DISK_JOB_EXPORT && job->kind != DISK_JOB_UPLOAD) {
        if (outcome == DISK_JOB_FAILED && job->status == STATUS_REFUSED) {
            log_vm_refusal("export-not-removed", &job->task.place.disk, job->status, &job->refusal);
        }
    } else if (outcome == DISK_JOB_RUNNING) {
        report.event = TCCP__VM_EVENT__VM_EVENT_EXPORTING;
        report.detail = protobuf_string(reason.text);
        report.copied_size = atomic_load(&job->copying.copied_size);
        report.copy_size = atomic_load(&job->copying.size);
        disk_task_report(job->uplink, &job->task, &report);
    } else if (outcome == DISK_JOB_DONE) {
        log_event(LOG_NOTICE, "snapshot-exported", "vm=%s number=%" PRIu64,
                  hex_short(digest_view(&job->task.vm)).text, job->task.number);
        report.event = TCCP__VM_EVENT__VM_EVENT_EXPORTED;
        report.folder = protobuf_string(export->directory ? config->export_folder : "");
        report.stored_size = export->directory ? 0 : atomic_load(&job->copying.size);
        disk_task_report(job->uplink, &job->task, &report);
    } else if (job->status == STATUS_FULL && export->directory) {
        failure_report(job->uplink, &job->task, "its export-directory is full");
    } else {
        failure_report(job->uplink, &job->task,
                       job->status == STATUS_REFUSED ? job->refusal.detail
                                                     : status_text(job->status));
    }
}

/* The old login may expire soon. The next order resumes the upload with the new one. */
static bool export_is_repeated_by(const struct disk_job *job, const struct disk_job *order)
{
    if (job->kind != DISK_JOB_UPLOAD ||
        image_store_has_same_login(&((const struct export_job *)job)->store,
                                   &((const struct export_job *)order)->store)) {
        return true;
    }
    log_event(LOG_NOTICE, "export-restarts", "vm=%s reason=\"the login has changed\"",
              hex_short(digest_view(&job->task.vm)).text);
    return false;
}

static void export_release(struct disk_job *job)
{
    image_store_wipe(&((struct export_job *)job)->store);
}

static void export_submit(struct disk_service *service, enum disk_job_kind kind,
                          const struct disk_task *task, const struct image_store *store)
{
    static const struct disk_job_calls calls = {sizeof(struct export_job), export_work,
                                                export_report, export_is_repeated_by,
                                                export_release};
    struct export_job *export = disk_job_new(service->jobs, kind, task, &calls, &service->config);

    export->watch = TRANSFER_WATCH_INIT;
    if (store) {
        export->store = *store;
    } else if (kind != DISK_JOB_SWEEP) {
        export->directory = storage_watch_export_path(service->config.storage);
    }
    (void)disk_job_submit(&export->job);
}

void disk_export_start(struct disk_service *service, const struct disk_task *task,
                       const struct image_store *store)
{
    const struct export_job *upload =
        (struct export_job *)disk_jobs_find(service->jobs, &task->place.disk, DISK_JOB_UPLOAD);

    if (!store && !service->config.export_folder) {
        failure_report(service->config.uplink, task, "its nodeagent.conf has no export-directory");
    } else if (!task->place.storage || !disk_order_has_snapshot(&task->order, task->number)) {
        failure_report(service->config.uplink, task, "it does not reach that snapshot");
    } else if (store && upload && upload->job.task.number != task->number) {
        /* Nobody wants that upload any more, nor what has arrived of it. */
        disk_export_remove(service, task, upload->job.task.number, upload->job.task.number, NULL,
                           &upload->store);
    } else {
        export_submit(service, store ? DISK_JOB_UPLOAD : DISK_JOB_EXPORT, task, store);
    }
}

void disk_export_remove(struct disk_service *service, const struct disk_task *task, uint64_t first,
                        uint64_t last, const struct disk_order *kept,
                        const struct image_store *store)
{
    struct disk_task removal = {.place = task->place, .first = first, .number = last};

    if (kept) {
        removal.order = *kept;
    }
    if (last != 0 && (store || service->config.export_folder)) {
        export_submit(service, store ? DISK_JOB_REMOVE_UPLOAD : DISK_JOB_REMOVE_EXPORT, &removal,
                      store);
    }
}

void disk_exports_sweep(void *argument)
{
    struct disk_service *service = argument;

    if (service->config.export_folder) {
        export_submit(service, DISK_JOB_SWEEP, &(struct disk_task){0}, NULL);
        timer_start(service->sweep_timer, SWEEP_AGAIN_MS);
    }
}
