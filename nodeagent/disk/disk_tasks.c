#include "nodeagent/disk/disk_tasks.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/table.h"
#include "lib/base/text.h"

#include <stdio.h>
#include <stdlib.h>

struct disk_tasks {
    struct disk_tasks_config config;
    struct table jobs; /* struct disk_job */
};

struct disk_job {
    struct disk_task task; /* key: its place's disk */
    enum disk_task_kind kind;
    struct disk_tasks *tasks;
    atomic_bool is_cancelled;
    struct disk_copying copying;
    /* The thread owns these until the job is done. */
    enum status status;
    struct refusal refusal;
    struct disk_handle files;
};

/* --- reports --- */

void disk_task_report(const struct uplink *uplink, const struct disk_task *task,
                      Tccp__VmReport *report)
{
    report->number = task->number;
    if (!digest_equal(&task->place.disk, &task->vm)) {
        report->disk_id = protobuf_data(digest_view(&task->place.disk));
    }
    uplink_report(uplink, &task->vm, task->generation, report);
}

void disk_task_report_copying(const struct uplink *uplink, const struct disk_task *task,
                              uint64_t copied_size, uint64_t size)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.event = TCCP__VM_EVENT__VM_EVENT_DISK_COPYING;
    report.copied_size = copied_size;
    report.copy_size = size;
    disk_task_report(uplink, task, &report);
}

void disk_task_report_no_snapshot(const struct uplink *uplink, const struct disk_task *task,
                                  enum status status, const struct refusal *refusal)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    char detail[RECORD_DETAIL_SIZE];

    (void)snprintf(detail, sizeof detail, "the disk cannot be copied: %.128s",
                   status == STATUS_REFUSED ? refusal->detail : status_text(status));
    log_event(LOG_WARNING, "snapshot-failed", "vm=%s detail=\"%s\"",
              hex_short(digest_view(&task->vm)).text, detail);
    report.event = TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_FAILED;
    report.detail = detail;
    disk_task_report(uplink, task, &report);
}

/* --- tasks --- */

/* A disk that no store has taken yet may have no files, and is what empty ones hold. */
static enum status snapshot_do(struct disk_job *job)
{
    const struct disk_task *task = &job->task;

    if (task->order.state.writer == 0) {
        TRY(disk_driver(&task->place)
                ->open(&task->place, 0, DISK_FILES_ANY, &job->files, &job->refusal));
        disk_handle_close(&job->files);
    }
    return disk_driver(&task->place)
        ->snapshot(&task->place, task->number, &job->copying, &job->refusal);
}

static enum status pool_copy_do(struct disk_job *job)
{
    const struct storage *shared = job->tasks->config.shared_storage;
    const struct disk_task *task = &job->task;

    if (!shared || !shared->driver->import || task->place.storage == shared) {
        return refuse(&job->refusal, REFUSAL_STORAGE_UNAVAILABLE,
                      "its node has a shared directory, and no Ceph pool");
    }
    return shared->driver->import(shared, &task->place, &task->order, task->number, &job->copying,
                                  &job->refusal);
}

/* STATUS_BUSY reports the progress. */
static void pool_copy_report(const struct disk_job *job, enum status status)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.event = TCCP__VM_EVENT__VM_EVENT_POOL_COPY;
    report.is_in_pool = status == STATUS_OK;
    report.copied_size = atomic_load(&job->copying.copied_size);
    report.copy_size = atomic_load(&job->copying.size);
    if (status != STATUS_OK && status != STATUS_BUSY && status != STATUS_CLOSED) {
        log_vm_refusal("disk-not-moved", &job->task.vm, status, &job->refusal);
        report.detail = protobuf_string(status == STATUS_REFUSED ? job->refusal.detail
                                        : status == STATUS_FULL  ? "the Ceph pool is full"
                                                                 : "its files cannot be copied");
    }
    disk_task_report(job->tasks->config.uplink, &job->task, &report);
}

static enum status task_do(struct disk_job *job)
{
    const struct disk_task *task = &job->task;

    switch (job->kind) {
    case DISK_TASK_ERASE:
        return disk_dispose(&task->place, &task->order, &task->grounds, &job->refusal);
    case DISK_TASK_TIDY:
        return disk_dispose_snapshots(&task->place, task->number, &task->order, &task->grounds,
                                      &job->refusal);
    case DISK_TASK_SNAPSHOT:
        return snapshot_do(job);
    case DISK_TASK_COPY_TO_POOL:
        return pool_copy_do(job);
    case DISK_TASK_MAKE_FILES:
        return disk_driver(&task->place)
            ->open(&task->place, task->number, DISK_FILES_NEW, &job->files, &job->refusal);
    }
    return STATUS_UNSUPPORTED;
}

static void work_job(void *argument)
{
    struct disk_job *job = argument;

    job->status = task_do(job);
}

static void job_report(struct disk_job *job)
{
    static const struct {
        Tccp__VmEvent event;
        const char *logged;
    } ends[] = {
        [DISK_TASK_ERASE] = {TCCP__VM_EVENT__VM_EVENT_DISK_ERASED, "disk-erased"},
        [DISK_TASK_TIDY] = {TCCP__VM_EVENT__VM_EVENT_DISK_TIDIED, "snapshots-removed"},
        [DISK_TASK_SNAPSHOT] = {TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_TAKEN, "snapshot-taken"},
    };
    const struct digest *vm = &job->task.vm;
    const struct disk_tasks_config *config = &job->tasks->config;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    if (job->kind == DISK_TASK_MAKE_FILES) {
        config->on_files(config->argument, &job->task, job->status, &job->refusal, &job->files);
    } else if (job->kind == DISK_TASK_COPY_TO_POOL) {
        pool_copy_report(job, job->status);
    } else if (job->status == STATUS_OK) {
        log_event(LOG_NOTICE, ends[job->kind].logged, "vm=%s", hex_short(digest_view(vm)).text);
        report.event = ends[job->kind].event;
        disk_task_report(config->uplink, &job->task, &report);
    } else if (job->kind != DISK_TASK_SNAPSHOT) {
        log_vm_refusal("files-not-removed", vm, job->status, &job->refusal);
    } else if (job->status != STATUS_CLOSED && job->status != STATUS_BUSY) {
        disk_task_report_no_snapshot(config->uplink, &job->task, job->status, &job->refusal);
    }
}

static void done_job(void *argument)
{
    struct disk_job *job = argument;

    (void)table_remove(&job->tasks->jobs, &job->task.place.disk);
    if (!job->tasks->config.uplink->is_closing) {
        job_report(job);
    }
    disk_handle_close(&job->files);
    free(job);
}

/* Only a copy takes long. It goes on for as long as it is what the coordinator wants. */
static void job_meets(struct disk_job *job, enum disk_task_kind kind, const struct disk_task *task)
{
    if (job->kind == DISK_TASK_COPY_TO_POOL && kind == job->kind &&
        task->number == job->task.number) {
        pool_copy_report(job, STATUS_BUSY);
    } else if (job->kind == DISK_TASK_COPY_TO_POOL && kind != DISK_TASK_TIDY) {
        atomic_store(&job->is_cancelled, true);
    }
    if (job->kind != DISK_TASK_SNAPSHOT || kind == DISK_TASK_COPY_TO_POOL) {
        return;
    }
    if (kind == DISK_TASK_ERASE || task->number > job->task.number) {
        atomic_store(&job->is_cancelled, true);
    } else if (kind == DISK_TASK_SNAPSHOT) {
        disk_task_report_copying(job->tasks->config.uplink, &job->task,
                                 atomic_load(&job->copying.copied_size),
                                 atomic_load(&job->copying.size));
    }
}

bool disk_tasks_start(struct disk_tasks *tasks, enum disk_task_kind kind,
                      const struct disk_task *task)
{
    struct disk_job *job = table_find(&tasks->jobs, &task->place.disk);

    if (job) {
        job_meets(job, kind, task);
        return false;
    }
    if (!task->place.storage) {
        return false;
    }
    job = calloc(1, sizeof *job);
    ASSERT(job);
    job->task = *task;
    job->kind = kind;
    job->tasks = tasks;
    job->copying.is_cancelled = &job->is_cancelled;
    job->status = STATUS_CLOSED;
    if ((kind == DISK_TASK_SNAPSHOT || kind == DISK_TASK_COPY_TO_POOL
             ? worker_submit_long
             : worker_submit)(tasks->config.worker, work_job, done_job, job) != STATUS_OK) {
        free(job);
        return false;
    }
    table_insert(&tasks->jobs, job);
    return true;
}

bool disk_tasks_cancel(struct disk_tasks *tasks, const struct digest *disk)
{
    struct disk_job *job;
    size_t cursor = 0;
    bool has_one = false;

    while ((job = table_next(&tasks->jobs, &cursor))) {
        if (!disk || digest_equal(disk, &job->task.place.disk)) {
            atomic_store(&job->is_cancelled, true);
            has_one = true;
        }
    }
    return has_one;
}

struct disk_tasks *disk_tasks_new(const struct disk_tasks_config *config)
{
    struct disk_tasks *tasks = calloc(1, sizeof *tasks);

    ASSERT(tasks);
    tasks->config = *config;
    TABLE_INIT(&tasks->jobs, struct disk_job, task.place.disk);
    return tasks;
}

void disk_tasks_free(struct disk_tasks *tasks)
{
    if (tasks) {
        table_free(&tasks->jobs);
        free(tasks);
    }
}
