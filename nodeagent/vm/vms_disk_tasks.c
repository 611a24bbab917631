/* What is done with a disk's files without its store, on the worker's threads. */
#include "lib/base/text.h"
#include "nodeagent/disk/label_file.h"
#include "nodeagent/vm/vm_disk.h"

#include <stdlib.h>
#include <unistd.h>

struct disk_job {
    struct disk_task task; /* key: its place's disk */
    enum disk_task_kind kind;
    struct vms *vms;
    atomic_bool is_cancelled;
    struct disk_copying copying;
    /* The thread's, until it is done. */
    enum status status;
    struct refusal refusal;
    int files[STORE_FILE_COUNT];
};

static void files_close(const int files[STORE_FILE_COUNT])
{
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        (void)close(files[i]);
    }
}

/* A disk that no store has taken yet may have no files, and is what empty ones hold. */
static enum status snapshot_do(struct disk_job *job)
{
    const struct disk_task *task = &job->task;

    if (task->order.state.writer == 0) {
        TRY(disk_folder_open(&task->place, 0, DISK_FILES_ANY, job->files, &job->refusal));
        files_close(job->files);
    }
    return disk_folder_snapshot(&task->place, task->number, &job->copying, &job->refusal);
}

static enum status task_do(struct disk_job *job)
{
    const struct disk_task *task = &job->task;

    switch (job->kind) {
    case DISK_TASK_ERASE:
        label_file_remove(&task->place);
        return disk_folder_erase(&task->place, &job->refusal);
    case DISK_TASK_TIDY:
        return disk_folder_tidy(&task->place, task->number, &task->order, &job->refusal);
    case DISK_TASK_SNAPSHOT:
        return snapshot_do(job);
    case DISK_TASK_MAKE_FILES:
        return disk_folder_open(&task->place, task->number, DISK_FILES_NEW, job->files,
                                &job->refusal);
    }
    return STATUS_UNSUPPORTED;
}

static void work_job(void *argument)
{
    struct disk_job *job = argument;

    job->status = task_do(job);
}

static void job_tell(struct disk_job *job)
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
    struct vm_entry *entry = table_find(&job->vms->table, vm);
    struct entry_disk *disk = entry ? entry_find_disk(entry, &job->task.place.disk) : NULL;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    if (job->kind == DISK_TASK_MAKE_FILES) {
        if (disk) {
            disk_snapshot_begin(disk, job->task.number, job->status, &job->refusal, job->files);
        }
    } else if (job->status == STATUS_OK) {
        log_event(LOG_NOTICE, ends[job->kind].logged, "vm=%s", hex_short(digest_view(vm)).text);
        report.event = ends[job->kind].event;
        vms_tell_task(job->vms, &job->task, &report);
    } else if (job->kind != DISK_TASK_SNAPSHOT) {
        log_vm_refusal("files-not-removed", vm, job->status, &job->refusal);
    } else if (job->status != STATUS_CLOSED) {
        vms_tell_no_snapshot(job->vms, &job->task, job->status, &job->refusal);
    }
}

static void done_job(void *argument)
{
    struct disk_job *job = argument;

    (void)table_remove(&job->vms->disk_jobs, &job->task.place.disk);
    if (!job->vms->uplink.is_closing) {
        job_tell(job);
    }
    if (job->kind == DISK_TASK_MAKE_FILES && job->status == STATUS_OK) {
        files_close(job->files);
    }
    free(job);
}

void vms_disk_tasks_init(struct vms *vms)
{
    TABLE_INIT(&vms->disk_jobs, struct disk_job, task.place.disk);
}

/* Only a copy takes long. It goes on for as long as it is what the coordinator wants. */
static void job_hears(struct disk_job *job, enum disk_task_kind kind, const struct disk_task *task)
{
    if (job->kind != DISK_TASK_SNAPSHOT) {
        return;
    }
    if (kind == DISK_TASK_ERASE || task->number > job->task.number) {
        atomic_store(&job->is_cancelled, true);
    } else if (kind == DISK_TASK_SNAPSHOT) {
        vms_tell_copying(job->vms, &job->task, atomic_load(&job->copying.copied_size),
                         atomic_load(&job->copying.size));
    }
}

bool vms_do_disk_task(struct vms *vms, enum disk_task_kind kind, const struct disk_task *task)
{
    struct disk_job *job = table_find(&vms->disk_jobs, &task->place.disk);

    if (job) {
        job_hears(job, kind, task);
        return false;
    }
    if (!task->place.folder) {
        return false;
    }
    job = calloc(1, sizeof *job);
    ASSERT(job);
    job->task = *task;
    job->kind = kind;
    job->vms = vms;
    job->copying.is_cancelled = &job->is_cancelled;
    job->status = STATUS_CLOSED;
    if ((kind == DISK_TASK_SNAPSHOT ? worker_submit_long : worker_submit)(
            vms->worker, work_job, done_job, job) != STATUS_OK) {
        free(job);
        return false;
    }
    table_insert(&vms->disk_jobs, job);
    return true;
}

bool vms_cancel_disk_task(struct vms *vms, const struct digest *disk)
{
    struct disk_job *job;
    size_t cursor = 0;
    bool has_one = false;

    while ((job = table_next(&vms->disk_jobs, &cursor))) {
        if (!disk || digest_equal(disk, &job->task.place.disk)) {
            atomic_store(&job->is_cancelled, true);
            has_one = true;
        }
    }
    return has_one;
}
