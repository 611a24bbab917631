#include "nodeagent/disk/disk_exports.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/table.h"
#include "lib/base/text.h"
#include "lib/transport/timer.h"
#include "nodeagent/image/export_upload.h"
#include "nodeagent/storage/export_directory.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    THREAD_COUNT = 3, /* for each destination */
    QUEUE_MAX = 256,
    AGE_MAX_S = 24 * 3600,
    SWEEP_AGAIN_MS = 3600 * 1000,
};

struct export_queue {
    struct worker *worker; /* NULL: this destination has not been used, or cannot be */
    struct table jobs;     /* struct export_job */
};

struct disk_exports {
    struct disk_exports_config config;
    struct export_queue to_directory, to_store;
    struct timer *sweep_timer;
    bool is_sweeping;
};

/* Names the exports from `first` to `last` that are no snapshots of `kept`. In the image store it
 * is always a single one. */
struct export_removal {
    uint64_t first, last; /* last is 0 if nothing is to be removed */
    struct disk_order kept;
};

struct export_job {
    struct disk_task task; /* key: its place's disk. Its generation is that of the last command */
    struct disk_exports *exports;
    struct export_queue *queue;
    const char *directory;    /* the path by which the export directory is reached, or NULL */
    struct image_store store; /* used if there is no directory */
    bool is_removal;
    struct export_removal removal, next_removal;
    atomic_bool is_cancelled;
    struct disk_copying copying;
    struct transfer_watch watch;
    /* The thread owns these until the job is done. */
    enum status status;
    struct refusal refusal;
};

/* --- reports --- */

static const char unreachable[] = "it does not reach that snapshot";

static bool reaches_snapshot(const struct disk_task *task)
{
    return task->place.storage && disk_order_has_snapshot(&task->order, task->number);
}

static void report_failure(const struct disk_exports *exports, const struct disk_task *task,
                           const char *why)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.event = TCCP__VM_EVENT__VM_EVENT_EXPORT_FAILED;
    report.detail = protobuf_string(why);
    disk_task_report(exports->config.uplink, task, &report);
}

static void export_fail(const struct disk_exports *exports, const struct disk_task *task,
                        const char *why)
{
    log_event(LOG_WARNING, "export-failed", "vm=%s detail=\"%s\"",
              hex_short(digest_view(&task->vm)).text, why);
    report_failure(exports, task, why);
}

/* Answers a command that has come again. */
static void report_progress(struct export_job *job, const struct disk_task *task)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    const struct wait_reason reason = transfer_watch_reason(&job->watch);

    job->task.generation = task->generation;
    report.event = TCCP__VM_EVENT__VM_EVENT_EXPORTING;
    report.detail = protobuf_string(reason.text);
    report.copied_size = atomic_load(&job->copying.copied_size);
    report.copy_size = atomic_load(&job->copying.size);
    disk_task_report(job->exports->config.uplink, task, &report);
}

static void report_end(struct export_job *job)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    if (job->status == STATUS_FULL && job->directory) {
        export_fail(job->exports, &job->task, "its export-directory is full");
        return;
    }
    if (job->status != STATUS_OK) {
        export_fail(job->exports, &job->task,
                    job->status == STATUS_REFUSED ? job->refusal.detail : status_text(job->status));
        return;
    }
    log_event(LOG_NOTICE, "snapshot-exported", "vm=%s number=%" PRIu64,
              hex_short(digest_view(&job->task.vm)).text, job->task.number);
    report.event = TCCP__VM_EVENT__VM_EVENT_EXPORTED;
    if (job->directory) {
        report.folder = protobuf_string(job->exports->config.directory);
    } else {
        report.stored_size = atomic_load(&job->copying.size);
    }
    disk_task_report(job->exports->config.uplink, &job->task, &report);
}

/* --- jobs --- */

static void work_job(void *argument)
{
    struct export_job *job = argument;
    const struct disk_task *task = &job->task;
    const struct export_removal *removal = &job->removal;
    const struct export_target target = {job->exports->config.download, &job->store, task->place,
                                         task->number, &job->watch};

    if (!job->directory) {
        job->status = (job->is_removal ? export_upload_remove
                                       : export_upload)(&target, &job->copying, &job->refusal);
    } else if (job->is_removal) {
        job->status = export_directory_remove(job->directory, &task->place.disk, removal->first,
                                              removal->last, &removal->kept, &job->refusal);
    } else {
        job->status = export_directory_add(job->directory, &task->place, task->number,
                                           &job->copying, &job->refusal);
    }
}

static void job_free(struct export_job *job)
{
    image_store_wipe(&job->store);
    free(job);
}

static void job_start(struct disk_exports *exports, const struct disk_task *task,
                      const struct image_store *store, const struct export_removal *removal);

static void done_job(void *argument)
{
    struct export_job *job = argument;

    (void)table_remove(&job->queue->jobs, &job->task.place.disk);
    if (!job->is_removal && !atomic_load(&job->is_cancelled)) {
        report_end(job);
    } else if (job->is_removal && job->status == STATUS_REFUSED) {
        log_vm_refusal("export-not-removed", &job->task.place.disk, job->status, &job->refusal);
    }
    if (job->next_removal.last != 0) {
        job_start(job->exports, &job->task, job->directory ? NULL : &job->store,
                  &job->next_removal);
    }
    job_free(job);
}

/* store is NULL for the export directory, and removal is NULL for a copy. */
static void job_start(struct disk_exports *exports, const struct disk_task *task,
                      const struct image_store *store, const struct export_removal *removal)
{
    struct export_job *job = calloc(1, sizeof *job);

    ASSERT(job);
    job->task = *task;
    job->exports = exports;
    job->watch = TRANSFER_WATCH_INIT;
    job->copying.is_cancelled = &job->is_cancelled;
    job->status = STATUS_CLOSED;
    if (store) {
        job->queue = &exports->to_store;
        job->store = *store;
    } else {
        job->queue = &exports->to_directory;
        job->directory = storage_watch_export_path(exports->config.storage);
    }
    if (removal) {
        job->is_removal = true;
        job->removal = *removal;
        job->task.number = removal->last;
    }
    if ((removal ? worker_submit : worker_submit_long)(job->queue->worker, work_job, done_job,
                                                       job) == STATUS_OK) {
        table_insert(&job->queue->jobs, job);
    } else {
        job_free(job);
    }
}

/* --- the export directory --- */

void disk_exports_copy(struct disk_exports *exports, const struct disk_task *task)
{
    struct export_job *job = table_find(&exports->to_directory.jobs, &task->place.disk);

    if (!exports->config.directory) {
        export_fail(exports, task, "its nodeagent.conf has no export-directory");
    } else if (!reaches_snapshot(task)) {
        export_fail(exports, task, unreachable);
    } else if (!job) {
        job_start(exports, task, NULL, NULL);
    } else if (job->is_removal || job->task.number != task->number) {
        atomic_store(&job->is_cancelled, true);
    } else {
        report_progress(job, task);
    }
}

void disk_exports_remove(struct disk_exports *exports, const struct digest *disk, uint64_t first,
                         uint64_t last, const struct disk_order *kept)
{
    struct export_job *job = table_find(&exports->to_directory.jobs, disk);
    struct export_removal removal = {.first = first, .last = last};

    if (!exports->config.directory || last == 0) {
        return;
    }
    if (kept) {
        removal.kept = *kept;
    }
    if (!job) {
        job_start(exports, &(struct disk_task){.place.disk = *disk}, NULL, &removal);
    } else if (job->is_removal || (job->task.number >= first && job->task.number <= last &&
                                   !disk_order_has_snapshot(&removal.kept, job->task.number))) {
        atomic_store(&job->is_cancelled, true);
        job->next_removal = removal;
    }
}

static void work_sweep(void *argument)
{
    const struct disk_exports *exports = argument;

    export_directory_sweep(exports->config.directory, time(NULL) - AGE_MAX_S);
}

static void done_sweep(void *argument)
{
    struct disk_exports *exports = argument;

    exports->is_sweeping = false;
}

static void on_sweep(void *argument)
{
    struct disk_exports *exports = argument;

    if (!exports->is_sweeping) {
        exports->is_sweeping = worker_submit(exports->to_directory.worker, work_sweep, done_sweep,
                                             exports) == STATUS_OK;
    }
    timer_start(exports->sweep_timer, SWEEP_AGAIN_MS);
}

/* --- the image store --- */

static struct export_removal removal_of(uint64_t number)
{
    return (struct export_removal){.first = number, .last = number};
}

void disk_exports_use_store(struct disk_exports *exports, const struct disk_task *task,
                            const struct image_store *store, bool is_removal)
{
    struct export_queue *queue = &exports->to_store;
    struct export_job *job = table_find(&queue->jobs, &task->place.disk);
    const struct export_removal removal = removal_of(task->number);

    /* Most nodes never upload, and so need no threads for it. */
    if (!queue->worker &&
        worker_open(exports->config.loop, THREAD_COUNT, QUEUE_MAX, &queue->worker) != STATUS_OK) {
        return;
    }
    if (!is_removal && !reaches_snapshot(task)) {
        report_failure(exports, task, unreachable);
    } else if (!job) {
        job_start(exports, task, store, is_removal ? &removal : NULL);
    } else if (is_removal && job->task.number != task->number) {
        job->next_removal = removal;
    } else if (!job->is_removal && (is_removal || job->task.number != task->number)) {
        /* Nobody wants this upload any more, nor what has arrived of it. */
        atomic_store(&job->is_cancelled, true);
        job->next_removal = removal_of(job->task.number);
    } else if (!job->is_removal && !image_store_has_same_login(&job->store, store)) {
        /* The old login may expire soon. The next command resumes the upload with the new one. */
        log_event(LOG_NOTICE, "export-restarts", "vm=%s reason=\"the login has changed\"",
                  hex_short(digest_view(&task->vm)).text);
        atomic_store(&job->is_cancelled, true);
    } else if (!job->is_removal) {
        report_progress(job, task);
    }
}

/* --- lifetime --- */

DEFINE_OWN_POINTER(disk_exports, disk_exports_close)

enum status disk_exports_open(const struct disk_exports_config *config,
                              struct disk_exports **ret_exports)
{
    OWN(disk_exports) struct disk_exports *exports = calloc(1, sizeof *exports);

    if (!exports) {
        return STATUS_NO_MEMORY;
    }
    exports->config = *config;
    TABLE_INIT(&exports->to_directory.jobs, struct export_job, task.place.disk);
    TABLE_INIT(&exports->to_store.jobs, struct export_job, task.place.disk);
    if (config->directory) {
        TRY(worker_open(config->loop, THREAD_COUNT, QUEUE_MAX, &exports->to_directory.worker));
        TRY(timer_new(config->loop, on_sweep, exports, &exports->sweep_timer));
        on_sweep(exports);
    }
    *ret_exports = TAKE(exports);
    return STATUS_OK;
}

static void queue_close(struct export_queue *queue)
{
    struct export_job *job;
    size_t cursor = 0;

    while ((job = table_next(&queue->jobs, &cursor))) {
        atomic_store(&job->is_cancelled, true);
    }
    worker_close(queue->worker);
    table_free(&queue->jobs);
}

void disk_exports_close(struct disk_exports *exports)
{
    if (!exports) {
        return;
    }
    queue_close(&exports->to_directory);
    queue_close(&exports->to_store);
    timer_free(exports->sweep_timer);
    free(exports);
}
