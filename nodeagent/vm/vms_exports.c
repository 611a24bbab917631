/* Copies of snapshots in the folder for exports (docs/guide/backups.md). That folder may be slow or
 * hang, so they have threads of their own, and nothing else waits for them. */
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/transport/timer.h"
#include "nodeagent/vm/vms_internal.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    THREAD_COUNT = 3,
    QUEUE_MAX = 256,
    AGE_MAX_S = 24 * 3600,
    SWEEP_AGAIN_MS = 3600 * 1000,
};

struct vms_exports {
    struct worker *worker;
    struct table jobs; /* one at a time for each disk */
    struct timer *sweep_timer;
    bool is_sweeping;
};

/* Of an export whose number is from `first` to `last`, and no snapshot's of `kept`. */
struct export_removal {
    uint64_t first, last; /* last 0: nothing is to be removed */
    struct disk_order kept;
};

struct export_job {
    struct disk_task task; /* key: its place's disk. Number 0: the job is a removal */
    struct export_removal removal, next_removal;
    struct vms *vms;
    const char *directory; /* the path by which the export directory is reached */
    uint64_t generation;   /* of the last command about it */
    atomic_bool is_cancelled;
    struct disk_copying copying;
    /* The thread's, until it is done. */
    enum status status;
    struct refusal refusal;
};

static void tell_failure(struct vms *vms, const struct disk_task *task, const char *why)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    log_event(LOG_WARNING, "export-failed", "vm=%s detail=\"%s\"",
              hex_short(digest_view(&task->vm)).text, why);
    report.event = TCCP__VM_EVENT__VM_EVENT_EXPORT_FAILED;
    report.detail = protobuf_string(why);
    vms_tell_task(vms, task, &report);
}

static void tell_end(struct export_job *job)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    job->task.generation = job->generation;
    if (job->status == STATUS_OK) {
        log_event(LOG_NOTICE, "snapshot-exported", "vm=%s number=%" PRIu64,
                  hex_short(digest_view(&job->task.vm)).text, job->task.number);
        report.event = TCCP__VM_EVENT__VM_EVENT_EXPORTED;
        report.folder = protobuf_string(job->vms->config.export_folder);
        vms_tell_task(job->vms, &job->task, &report);
    } else if (job->status == STATUS_FULL) {
        tell_failure(job->vms, &job->task, "its export-directory is full");
    } else {
        tell_failure(job->vms, &job->task,
                     job->status == STATUS_REFUSED ? job->refusal.detail
                                                   : status_text(job->status));
    }
}

static void work_job(void *argument)
{
    struct export_job *job = argument;
    const struct disk_place exports = {job->directory, job->task.place.disk};
    const struct export_removal *removal = &job->removal;

    job->status = job->task.number != 0
                      ? disk_folder_export(&job->task.place, job->task.number, exports.folder,
                                           &job->copying, &job->refusal)
                      : disk_folder_unexport(&exports, removal->first, removal->last,
                                             &removal->kept, &job->refusal);
}

static void removal_begin(struct vms *vms, const struct digest *disk,
                          const struct export_removal *removal);

static void done_job(void *argument)
{
    struct export_job *job = argument;
    struct vms *vms = job->vms;

    (void)table_remove(&vms->exports->jobs, &job->task.place.disk);
    if (job->task.number != 0 && !atomic_load(&job->is_cancelled)) {
        tell_end(job);
    } else if (job->task.number == 0 && job->status == STATUS_REFUSED) {
        log_vm_refusal("export-not-removed", &job->task.place.disk, job->status, &job->refusal);
    }
    if (job->next_removal.last != 0) {
        removal_begin(vms, &job->task.place.disk, &job->next_removal);
    }
    free(job);
}

/* What cannot begin now is asked for again, or goes by its age. */
static void job_begin(struct vms *vms, const struct disk_task *task,
                      const struct export_removal *removal)
{
    struct export_job *job = calloc(1, sizeof *job);

    ASSERT(job);
    job->task = *task;
    job->removal = *removal;
    job->vms = vms;
    job->directory = storage_watch_export_path(vms->config.storage);
    job->generation = task->generation;
    job->copying.is_cancelled = &job->is_cancelled;
    job->status = STATUS_CLOSED;
    if ((task->number != 0 ? worker_submit_long : worker_submit)(vms->exports->worker, work_job,
                                                                 done_job, job) != STATUS_OK) {
        free(job);
        return;
    }
    table_insert(&vms->exports->jobs, job);
}

static void removal_begin(struct vms *vms, const struct digest *disk,
                          const struct export_removal *removal)
{
    struct export_job *job = table_find(&vms->exports->jobs, disk);

    if (!job) {
        job_begin(vms, &(struct disk_task){.place.disk = *disk}, removal);
    } else if (job->task.number == 0 ||
               (job->task.number >= removal->first && job->task.number <= removal->last &&
                !disk_order_has_snapshot(&removal->kept, job->task.number))) {
        atomic_store(&job->is_cancelled, true);
        job->next_removal = *removal;
    }
}

void vms_unexport(struct vms *vms, const struct digest *disk, uint64_t first, uint64_t last,
                  const struct disk_order *kept)
{
    struct export_removal removal = {.first = first, .last = last};

    if (kept) {
        removal.kept = *kept;
    }
    if (vms->exports && last != 0) {
        removal_begin(vms, disk, &removal);
    }
}

void vms_export(struct vms *vms, const struct disk_task *task)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    struct export_job *job;

    if (!vms->exports) {
        tell_failure(vms, task, "its nodeagent.conf has no export-directory");
        return;
    }
    if (!task->place.folder || !disk_order_has_snapshot(&task->order, task->number)) {
        tell_failure(vms, task, "it does not reach that snapshot");
        return;
    }
    job = table_find(&vms->exports->jobs, &task->place.disk);
    if (!job) {
        job_begin(vms, task, &(struct export_removal){0});
    } else if (job->task.number != task->number) {
        atomic_store(&job->is_cancelled, true);
    } else {
        job->generation = task->generation;
        report.event = TCCP__VM_EVENT__VM_EVENT_EXPORTING;
        report.copied_size = atomic_load(&job->copying.copied_size);
        report.copy_size = atomic_load(&job->copying.size);
        vms_tell_task(vms, task, &report);
    }
}

/* --- by age --- */

static void work_sweep(void *argument)
{
    const struct vms *vms = argument;

    disk_folder_sweep_exports(vms->config.export_folder, time(NULL) - AGE_MAX_S);
}

static void done_sweep(void *argument)
{
    const struct vms *vms = argument;

    vms->exports->is_sweeping = false;
}

static void on_sweep(void *argument)
{
    struct vms *vms = argument;
    struct vms_exports *exports = vms->exports;

    if (!exports->is_sweeping) {
        exports->is_sweeping =
            worker_submit(exports->worker, work_sweep, done_sweep, vms) == STATUS_OK;
    }
    timer_start(exports->sweep_timer, SWEEP_AGAIN_MS);
}

/* --- start and end --- */

enum status vms_exports_open(struct vms *vms)
{
    if (!vms->config.export_folder) {
        return STATUS_OK;
    }
    vms->exports = calloc(1, sizeof *vms->exports);
    if (!vms->exports) {
        return STATUS_NO_MEMORY;
    }
    TABLE_INIT(&vms->exports->jobs, struct export_job, task.place.disk);
    TRY(worker_open(vms->config.loop, THREAD_COUNT, QUEUE_MAX, &vms->exports->worker));
    TRY(timer_new(vms->config.loop, on_sweep, vms, &vms->exports->sweep_timer));
    on_sweep(vms);
    return STATUS_OK;
}

void vms_exports_close(struct vms *vms)
{
    struct vms_exports *exports = vms->exports;
    struct export_job *job;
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
    if (exports->sweep_timer) {
        timer_free(exports->sweep_timer);
    }
    table_free(&exports->jobs);
    free(TAKE(vms->exports));
}
