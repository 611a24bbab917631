/*
 * Exports through the image store (docs/operate/image-store.md). The leader sends the store and the
 * nodes' login with each command, and the node keeps them only as long as the job. There is one job
 * at a time for each disk, so a removal never overtakes the upload that it is meant to undo.
 */
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "nodeagent/image/export_upload.h"
#include "nodeagent/vm/vms_internal.h"

#include <inttypes.h>
#include <stdlib.h>

enum { THREAD_COUNT = 3, QUEUE_MAX = 256 };

struct store_exports {
    struct worker *worker;
    struct table jobs;
};

struct store_job {
    struct disk_task task; /* key: its place's disk. Its generation is that of the last command */
    struct image_store store;
    struct vms *vms;
    bool is_removal;
    uint64_t next_removal; /* the number of an export to remove afterwards; 0: none */
    atomic_bool is_cancelled;
    struct disk_copying copying;
    /* The thread's, until it is done. */
    enum status status;
    struct refusal refusal;
};

static void work_store_job(void *argument)
{
    struct store_job *job = argument;
    const struct export_target target = {&job->vms->config.images.download, &job->store,
                                         job->task.place, job->task.number};

    job->status = (job->is_removal ? export_upload_remove : export_upload)(&target, &job->copying,
                                                                           &job->refusal);
}

static void upload_report(struct store_job *job)
{
    const struct hex_short vm = hex_short(digest_view(&job->task.vm));
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    if (job->status == STATUS_OK) {
        log_event(LOG_NOTICE, "snapshot-exported", "vm=%s number=%" PRIu64, vm.text,
                  job->task.number);
        report.event = TCCP__VM_EVENT__VM_EVENT_EXPORTED;
        report.stored_size = atomic_load(&job->copying.size);
    } else {
        report.event = TCCP__VM_EVENT__VM_EVENT_EXPORT_FAILED;
        report.detail = protobuf_string(job->status == STATUS_REFUSED ? job->refusal.detail
                                                                      : status_text(job->status));
        log_event(LOG_WARNING, "export-failed", "vm=%s detail=\"%s\"", vm.text, report.detail);
    }
    vms_tell_task(job->vms, &job->task, &report);
}

static void store_job_begin(struct vms *vms, const struct disk_task *task,
                            const struct image_store *store, bool is_removal);

static void done_store_job(void *argument)
{
    struct store_job *job = argument;

    (void)table_remove(&job->vms->store_exports->jobs, &job->task.place.disk);
    if (!job->is_removal && !atomic_load(&job->is_cancelled)) {
        upload_report(job);
    } else if (job->is_removal && job->status == STATUS_REFUSED) {
        log_vm_refusal("export-not-removed", &job->task.place.disk, job->status, &job->refusal);
    }
    if (job->next_removal != 0) {
        job->task.number = job->next_removal;
        store_job_begin(job->vms, &job->task, &job->store, true);
    }
    image_store_wipe(&job->store);
    free(job);
}

/* An upload that cannot begin now is asked for again. */
static void store_job_begin(struct vms *vms, const struct disk_task *task,
                            const struct image_store *store, bool is_removal)
{
    struct store_job *job = malloc(sizeof *job);

    ASSERT(job);
    *job = (struct store_job){.task = *task,
                              .store = *store,
                              .vms = vms,
                              .is_removal = is_removal,
                              .copying.is_cancelled = &job->is_cancelled,
                              .status = STATUS_CLOSED};
    if ((is_removal ? worker_submit : worker_submit_long)(
            vms->store_exports->worker, work_store_job, done_store_job, job) == STATUS_OK) {
        table_insert(&vms->store_exports->jobs, job);
    } else {
        image_store_wipe(&job->store);
        free(job);
    }
}

/* Most nodes never export, and so need no threads for it. */
static bool store_exports_open(struct vms *vms)
{
    if (!vms->store_exports) {
        vms->store_exports = calloc(1, sizeof *vms->store_exports);
        ASSERT(vms->store_exports);
        TABLE_INIT(&vms->store_exports->jobs, struct store_job, task.place.disk);
    }
    return vms->store_exports->worker || worker_open(vms->config.loop, THREAD_COUNT, QUEUE_MAX,
                                                     &vms->store_exports->worker) == STATUS_OK;
}

void vms_store_export(struct vms *vms, const struct disk_task *task, const Tccp__VmCommand *command)
{
    const bool is_removal = command->action == TCCP__VM_ACTION__VM_ACTION_UNEXPORT;
    OWN(image_store) struct image_store store = {.url = ""};
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    struct store_job *job;

    if (!image_store_of_message(command->store, &store) || !store_exports_open(vms)) {
        return;
    }
    job = table_find(&vms->store_exports->jobs, &task->place.disk);
    if (!is_removal &&
        (!task->place.folder || !disk_order_has_snapshot(&task->order, task->number))) {
        report.event = TCCP__VM_EVENT__VM_EVENT_EXPORT_FAILED;
        report.detail = protobuf_string("it does not reach that snapshot");
        vms_tell_task(vms, task, &report);
    } else if (!job) {
        store_job_begin(vms, task, &store, is_removal);
    } else if (is_removal && job->task.number != task->number) {
        job->next_removal = task->number;
    } else if (!job->is_removal && (is_removal || job->task.number != task->number)) {
        /* Nobody wants this upload any more, nor what has arrived of it. */
        atomic_store(&job->is_cancelled, true);
        job->next_removal = job->task.number;
    } else if (!job->is_removal) {
        job->task.generation = task->generation;
        report.event = TCCP__VM_EVENT__VM_EVENT_EXPORTING;
        report.copied_size = atomic_load(&job->copying.copied_size);
        report.copy_size = atomic_load(&job->copying.size);
        vms_tell_task(vms, task, &report);
    }
}

void vms_store_exports_close(struct vms *vms)
{
    struct store_exports *exports = vms->store_exports;
    struct store_job *job;
    size_t cursor = 0;

    if (!exports) {
        return;
    }
    while ((job = table_next(&exports->jobs, &cursor))) {
        atomic_store(&job->is_cancelled, true);
    }
    if (exports->worker) {
        worker_close(exports->worker);
    }
    table_free(&exports->jobs);
    free(TAKE(vms->store_exports));
}
