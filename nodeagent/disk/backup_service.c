#include "nodeagent/disk/backup_service.h"

#include "lib/base/message.h"
#include "lib/transport/timer.h"
#include "nodeagent/disk/disk_internal.h"
#include "nodeagent/image/backup_upload.h"

#include <stdlib.h>

enum {
    THREAD_COUNT = 4, /* Uploads get all but one. */
    QUEUE_MAX = 1024,
    ABANDONED_MS = 30000, /* An election takes less, and a repeated upload resumes anyway. */
};

struct backup_service {
    const struct disk_service *disks;
    struct worker *worker; /* NULL until the first order, which most nodes never get */
    struct table jobs;
};

struct backup_job {
    struct digest vm;
    struct backup_service *service;
    Tccp__VmBackupOrder *order;
    atomic_bool is_cancelled;
    atomic_uint_least64_t ordered_ms;
    struct backup_upload upload;
    /* The thread owns these until the job is done. */
    enum status status;
    struct refusal refusal;
};

static void login_wipe(const Tccp__ImageStore *store)
{
    if (store && *store->login) {
        secret_wipe(store->login, strlen(store->login));
    }
}

static void backup_order_cleanup(Tccp__VmBackupOrder **order)
{
    if (*order) {
        login_wipe((*order)->store);
        login_wipe((*order)->image_store);
    }
    message_cleanup(order);
}

static void report_send(const struct backup_job *job, Tccp__VmBackupReport *report)
{
    report->vm = job->order->vm;
    report->time_s = job->order->time_s;
    report->step = job->order->step;
    report->uploaded_size = atomic_load(&job->upload.uploaded_size);
    uplink_send_message(job->service->disks->config.uplink,
                        TCCP__NODE_MESSAGE_KIND__VM_BACKUP_REPORT, &report->base,
                        BACKUP_REPORT_SIZE_MAX);
}

static void progress_report(struct backup_job *job)
{
    Tccp__VmBackupReport report = TCCP__VM_BACKUP_REPORT__INIT;
    const struct wait_reason reason = transfer_watch_reason(&job->upload.watch);

    report.detail = protobuf_string(reason.text);
    report_send(job, &report);
}

static void end_report(const struct backup_job *job)
{
    Tccp__VmBackupArchive archives[DISK_SLOT_COUNT], *pointers[DISK_SLOT_COUNT];
    Tccp__VmBackupReport report = TCCP__VM_BACKUP_REPORT__INIT;

    report.is_done = job->status == STATUS_OK;
    report.has_failed = !report.is_done;
    if (report.has_failed) {
        log_vm_refusal("backup-failed", &job->vm, job->status, &job->refusal);
        report.is_outage = job->upload.is_outage;
        report.lacks_base = job->upload.lacks_base;
        report.detail = protobuf_string(job->status == STATUS_REFUSED ? job->refusal.detail
                                                                      : status_text(job->status));
    }
    for (size_t i = 0; report.is_done && i < job->order->n_disks; i++) {
        const struct fetch_backup *result = &job->upload.archives[i];

        tccp__vm_backup_archive__init(&archives[i]);
        archives[i].part_count = result->part_count;
        archives[i].stored_size = result->progress.done;
        archives[i].digest = protobuf_data(digest_view(&result->digest));
        archives[i].next_since = result->next_since;
        pointers[report.n_archives++] = &archives[i];
    }
    report.archives = pointers;
    report_send(job, &report);
}

static bool job_lasts(void *argument)
{
    const struct backup_job *job = argument;

    return !atomic_load(&job->is_cancelled) &&
           time_boot_ms() < atomic_load(&job->ordered_ms) + ABANDONED_MS;
}

static void job_work(void *argument)
{
    struct backup_job *job = argument;

    if (job_lasts(job)) {
        job->status = backup_upload_run(&job->upload, &job->refusal);
    }
}

static void job_free(struct backup_job *job)
{
    image_store_wipe(&job->upload.watch.store);
    backup_order_cleanup(&job->order);
    free(job);
}

static void job_done(void *argument)
{
    struct backup_job *job = argument;

    (void)table_remove(&job->service->jobs, &job->vm);
    if (job->status != STATUS_CLOSED && !atomic_load(&job->is_cancelled)) {
        end_report(job);
    }
    job_free(job);
}

/* It takes the order over. */
static void job_start(struct backup_service *service, const struct digest *vm,
                      Tccp__VmBackupOrder *order)
{
    const bool is_long = order->step == TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_UPLOAD;
    struct backup_job *job = malloc(sizeof *job);

    ASSERT(job);
    *job = (struct backup_job){
        .vm = *vm,
        .service = service,
        .order = order,
        .ordered_ms = time_boot_ms(),
        .upload = {.settings = service->disks->config.download,
                   .order = order,
                   .storage = disk_service_storage(service->disks, order->storage),
                   .lasts = job_lasts,
                   .argument = job,
                   .watch = TRANSFER_WATCH_INIT},
        .status = STATUS_CLOSED};
    if ((service->worker || worker_open(service->disks->config.loop, THREAD_COUNT, QUEUE_MAX,
                                        &service->worker) == STATUS_OK) &&
        (is_long ? worker_submit_long : worker_submit)(service->worker, job_work, job_done, job) ==
            STATUS_OK) {
        table_insert(&service->jobs, job);
    } else {
        job_free(job);
    }
}

static bool has_same_login(const Tccp__ImageStore *one, const Tccp__ImageStore *other)
{
    return strcmp(one->login, other->login) == 0 &&
           strcmp(one->session_token, other->session_token) == 0;
}

void backup_service_handle(struct backup_service *service, struct view payload)
{
    OWN(backup_order)
    Tccp__VmBackupOrder *order = (Tccp__VmBackupOrder *)protobuf_unpack(
        &tccp__vm_backup_order__descriptor, payload, BACKUP_ORDER_SIZE_MAX);
    const bool cancels = order && order->step == TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_CANCEL;
    struct backup_job *job;
    struct digest vm;

    if (!order || !message_digest(order->vm, &vm) || (!cancels && !backup_order_is_valid(order))) {
        log_event(LOG_WARNING, "backup-order-malformed", "size=%zu", payload.size);
        return;
    }
    job = table_find(&service->jobs, &vm);
    if (!job) {
        if (!cancels) {
            job_start(service, &vm, TAKE(order));
        }
    } else if (order->step != job->order->step || order->time_s != job->order->time_s ||
               !has_same_login(order->store, job->order->store)) {
        atomic_store(&job->is_cancelled, true);
    } else {
        atomic_store(&job->ordered_ms, time_boot_ms());
        progress_report(job);
    }
}

struct backup_service *backup_service_new(const struct disk_service *disks)
{
    struct backup_service *service = calloc(1, sizeof *service);

    ASSERT(service);
    service->disks = disks;
    TABLE_INIT(&service->jobs, struct backup_job, vm);
    return service;
}

void backup_service_free(struct backup_service *service)
{
    struct backup_job *job;
    size_t cursor = 0;

    if (!service) {
        return;
    }
    while ((job = table_next(&service->jobs, &cursor))) {
        atomic_store(&job->is_cancelled, true);
    }
    worker_close(service->worker);
    table_free(&service->jobs);
    free(service);
}
