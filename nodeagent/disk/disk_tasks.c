/* The jobs that change a disk's files without the disk engine, and the reports about them. */
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "nodeagent/disk/disk_internal.h"

#include <stdio.h>
#include <stdlib.h>

struct file_job {
    struct disk_job job;
    struct thin_snapshot files; /* For a copy, `disk` is its files, and there is no side file. */
};

struct pool_move_job {
    struct disk_job job;
    bool was_done;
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

static void success_report(const struct disk_job *job, Tccp__VmEvent event, const char *logged)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    log_event(LOG_NOTICE, logged, "vm=%s", hex_short(digest_view(&job->task.vm)).text);
    report.event = event;
    disk_task_report(job->uplink, &job->task, &report);
}

/* --- erasure and garbage collection --- */

static enum status removal_work(struct disk_job *job)
{
    const struct disk_task *task = &job->task;

    return job->kind == DISK_JOB_ERASE
               ? disk_dispose(&task->place, &task->order, &task->grounds, &job->refusal)
               : disk_dispose_snapshots(&task->place, task->number, &task->order, &task->grounds,
                                        &job->refusal);
}

static void removal_report(struct disk_job *job, enum disk_job_outcome outcome)
{
    if (outcome == DISK_JOB_DONE && job->kind == DISK_JOB_ERASE) {
        success_report(job, TCCP__VM_EVENT__VM_EVENT_DISK_ERASED, "disk-erased");
    } else if (outcome == DISK_JOB_DONE) {
        success_report(job, TCCP__VM_EVENT__VM_EVENT_DISK_TIDIED, "snapshots-removed");
    } else if (outcome != DISK_JOB_RUNNING) {
        log_vm_refusal("files-not-removed", &job->task.vm, job->status, &job->refusal);
    }
}

/* --- snapshots --- */

static enum status snapshot_work(struct disk_job *job)
{
    const struct disk_task *task = &job->task;
    const struct storage_driver *driver = disk_driver(&task->place);
    OWN(thin_snapshot) struct thin_snapshot thin = {0};
    struct disk_handle files = {0};

    /* A disk that was never opened may have no files, and is what empty ones hold. */
    if (task->order.state.writer == 0 || task->order.may_be_missing) {
        TRY(driver->open(&task->place, 0, DISK_FILES_ANY, &files, &job->refusal));
        disk_handle_close(&files);
    } else if (task->is_thin) {
        /* A repeated order writes the same header again, and so disturbs no reader. */
        TRY(driver->open_thin(&task->place, task->number, DISK_FILES_ANY, &thin, &job->refusal));
        return thin_snapshot_cut(&thin);
    }
    return driver->snapshot(&task->place, task->number, &job->copying, &job->refusal);
}

static void snapshot_report(struct disk_job *job, enum disk_job_outcome outcome)
{
    if (outcome == DISK_JOB_RUNNING) {
        disk_task_report_copying(job->uplink, &job->task, atomic_load(&job->copying.copied_size),
                                 atomic_load(&job->copying.size));
    } else if (outcome == DISK_JOB_DONE) {
        success_report(job, TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_TAKEN, "snapshot-taken");
    } else if (outcome == DISK_JOB_FAILED) {
        disk_task_report_no_snapshot(job->uplink, &job->task, job->status, &job->refusal);
    }
}

static enum status files_work(struct disk_job *job)
{
    const struct disk_task *task = &job->task;
    const struct storage_driver *driver = disk_driver(&task->place);
    struct thin_snapshot *files = &((struct file_job *)job)->files;

    if (task->is_thin) {
        return driver->open_thin(&task->place, task->number, DISK_FILES_NEW, files, &job->refusal);
    }
    files->side_fd = -1;
    return driver->open(&task->place, task->number, DISK_FILES_NEW, &files->disk, &job->refusal);
}

static void files_report(struct disk_job *job, enum disk_job_outcome outcome)
{
    const struct disk_service *service = job->owner;
    struct attached_disk *disk =
        disk_set_find(table_find(&service->sets, &job->task.vm), &job->task.place.disk);

    if (disk && outcome != DISK_JOB_RUNNING) {
        disk_snapshot_begin(disk, job->task.number, job->status, &job->refusal,
                            &((struct file_job *)job)->files);
    }
}

static void files_release(struct disk_job *job)
{
    thin_snapshot_close(&((struct file_job *)job)->files);
}

/* --- moves into a pool --- */

static enum status pool_move_work(struct disk_job *job)
{
    const struct storage *shared = ((const struct disk_service *)job->owner)->config.shared_storage;
    const struct disk_task *task = &job->task;
    bool is_in_pool;

    if (!shared || !shared->driver->import || task->place.storage == shared) {
        return refuse(&job->refusal, REFUSAL_STORAGE_UNAVAILABLE,
                      "its node has a shared directory, and no Ceph pool");
    }
    TRY(disk_check_import(shared, &task->place, &task->order, task->grounds.era, &is_in_pool,
                          &job->refusal));
    if (is_in_pool && ((struct pool_move_job *)job)->was_done) {
        return STATUS_OK;
    }
    return shared->driver->import(shared, &task->place, &task->order, task->number, &job->copying,
                                  &job->refusal);
}

static void pool_move_report(struct disk_job *job, enum disk_job_outcome outcome)
{
    const struct disk_service *service = job->owner;
    struct pool_move *move = table_find(&service->pool_moves, &job->task.place.disk);
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    if (move && move->number == job->task.number) {
        move->is_done |= outcome == DISK_JOB_DONE;
    }
    report.event = TCCP__VM_EVENT__VM_EVENT_POOL_COPY;
    report.is_in_pool = outcome == DISK_JOB_DONE;
    report.copied_size = atomic_load(&job->copying.copied_size);
    report.copy_size = atomic_load(&job->copying.size);
    if (outcome == DISK_JOB_FAILED) {
        const char *why =
            job->status == STATUS_FULL ? "the Ceph pool is full" : "its files cannot be copied";

        log_vm_refusal("disk-not-moved", &job->task.vm, job->status, &job->refusal);
        report.detail = protobuf_string(job->status == STATUS_REFUSED ? job->refusal.detail : why);
    }
    disk_task_report(job->uplink, &job->task, &report);
}

/* Returns whether the order repeats the disk's last move, and that has succeeded. */
static bool pool_move_remember(struct disk_service *service, const struct disk_task *task)
{
    struct pool_move *move = table_find(&service->pool_moves, &task->place.disk);

    if (!move) {
        move = calloc(1, sizeof *move);
        ASSERT(move);
        move->disk = task->place.disk;
        table_insert(&service->pool_moves, move);
    }
    move->is_done &= move->number == task->number;
    move->number = task->number;
    return move->is_done;
}

bool disk_task_start(struct disk_service *service, enum disk_job_kind kind,
                     const struct disk_task *task)
{
    static const struct disk_job_calls calls[] = {
        [DISK_JOB_ERASE] = {sizeof(struct disk_job), removal_work, .report = removal_report},
        [DISK_JOB_COLLECT] = {sizeof(struct disk_job), removal_work, .report = removal_report},
        [DISK_JOB_MAKE_FILES] = {sizeof(struct file_job), files_work, files_report,
                                 .release = files_release},
        [DISK_JOB_SNAPSHOT] = {sizeof(struct disk_job), snapshot_work, .report = snapshot_report},
        [DISK_JOB_POOL_MOVE] = {sizeof(struct pool_move_job), pool_move_work,
                                .report = pool_move_report},
    };
    struct disk_job *job;

    ASSERT(kind < ARRAY_SIZE(calls));
    if (!task->place.storage) {
        return false;
    }
    job = disk_job_new(service->jobs, kind, task, &calls[kind], service);
    if (kind == DISK_JOB_POOL_MOVE) {
        ((struct pool_move_job *)job)->was_done = pool_move_remember(service, task);
    } else if (kind == DISK_JOB_ERASE) {
        free(table_remove(&service->pool_moves, &task->place.disk));
    }
    return disk_job_submit(job) == DISK_JOB_STARTED;
}
