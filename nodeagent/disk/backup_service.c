/*
 * Runs the steps of incremental backups that the leader orders (proto/vm_backup.proto).
 *
 * Invariant: the logins and the keys come with each order, and are kept only as long as the job.
 * A job that needs a key share is admitted, but occupies no thread until it has its layer keys.
 */
#include "lib/base/message.h"
#include "lib/crypto/hpke.h"
#include "lib/protocol/disk/backup_keys.h"
#include "lib/protocol/wire/sealing.h"
#include "nodeagent/disk/disk_internal.h"
#include "nodeagent/image/backup_upload.h"

struct backup_job {
    struct disk_job job;
    Tccp__VmBackupOrder *order;
    struct secret keys;
    struct backup_keys parts; /* These two are only for the wait for a key share. */
    struct share_hold *hold;
    struct backup_upload upload;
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

static bool backup_lasts(void *job)
{
    return !atomic_load(&((struct disk_job *)job)->is_cancelled);
}

static enum status keys_open(struct backup_job *backup)
{
    OWN(bytes) struct bytes info = {0};
    OWN(secret) struct secret plaintext = {0};
    struct registrant_identity identity;

    TRY(uplink_identity(backup->job.uplink, &identity));
    TRY(sealing_info(SEALING_BACKUP, &identity.scope, &info));
    TRY(hpke_open(identity.tk_kem, bytes_view(&info), protobuf_view(backup->order->vm),
                  protobuf_view(backup->order->sealed_keys), &plaintext));
    if (backup->order->request.len > 0) {
        return backup_keys_read(backup->order, &identity.scope.perimeter_id, &plaintext,
                                &backup->parts);
    }
    backup->keys = TAKE(plaintext);
    return STATUS_OK;
}

/* Starts the job if this is the VM's share. The job keeps neither that nor K_VM. */
static bool share_try(void *argument, struct view share)
{
    struct backup_job *backup = argument;

    if (backup_keys_join(&backup->parts, share) != STATUS_OK) {
        return false;
    }
    /* The job reports a failure. */
    (void)!backup_keys_derive(&backup->parts, backup->order, &backup->keys, backup->upload.origins);
    backup_keys_free(&backup->parts);
    share_hold_free(TAKE(backup->hold));
    transfer_watch_set_reason(&backup->upload.watch, "");
    (void)disk_job_run(&backup->job);
    return true;
}

static void share_await(struct backup_job *backup, struct node_shares *shares)
{
    const struct digest vm = backup->parts.vm;

    if (!share_try(backup, node_shares_find(shares, &vm))) {
        transfer_watch_set_reason(&backup->upload.watch,
                                  "its node needs the VM's key share, which tccp-share releases");
        backup->hold = share_hold_new(shares, &vm, backup->parts.request.guest, share_try, backup);
    }
}

static enum status backup_work(struct disk_job *job)
{
    struct backup_job *backup = (struct backup_job *)job;

    if (backup->order->sealed_keys.len > 0 &&
        backup->keys.size != backup->order->n_disks * STORE_KEY_SIZE) {
        return refuse(&job->refusal, REFUSAL_TICKET, "the node cannot open the keys of the disks");
    }
    backup->upload.keys = secret_view(&backup->keys);
    return backup_upload_run(&backup->upload, &job->refusal);
}

static void backup_report(struct disk_job *job, enum disk_job_outcome outcome)
{
    struct backup_job *backup = (struct backup_job *)job;
    const struct wait_reason reason = transfer_watch_reason(&backup->upload.watch);
    Tccp__VmBackupArchive archives[DISK_SLOT_COUNT], *pointers[DISK_SLOT_COUNT];
    Tccp__VmBackupBlob origins[DISK_SLOT_COUNT];
    Tccp__VmBackupReport report = TCCP__VM_BACKUP_REPORT__INIT;

    report.vm = backup->order->vm;
    report.time_s = backup->order->time_s;
    report.step = backup->order->step;
    report.uploaded_size = atomic_load(&backup->upload.uploaded_size);
    report.size = backup->order->restored ? backup->order->restored->stored_size : 0;
    report.is_done = disk_job_is_done(job);
    report.has_failed = outcome == DISK_JOB_FAILED;
    if (report.has_failed) {
        log_vm_refusal("backup-failed", &job->task.vm, job->status, &job->refusal);
        report.is_outage = backup->upload.is_outage;
        report.lacks_base = backup->upload.damaged_s != 0;
        report.damaged_s = backup->upload.damaged_s;
        report.detail = protobuf_string(job->status == STATUS_REFUSED ? job->refusal.detail
                                                                      : status_text(job->status));
    } else if (!report.is_done) {
        report.detail = protobuf_string(reason.text);
    } else {
        report.is_authenticated = backup->upload.keys.size > 0;
        report.manifest_size = backup->upload.manifest_size;
    }
    for (size_t i = 0; report.is_done && i < backup->order->n_disks; i++) {
        const struct fetch_backup *result = &backup->upload.archives[i];

        tccp__vm_backup_archive__init(&archives[i]);
        archives[i].part_count = result->part_count;
        archives[i].stored_size = result->progress.done;
        archives[i].digest = protobuf_data(digest_view(&result->digest));
        archives[i].next_since = result->next_since;
        origins[i] = backup_upload_origin(&backup->upload, i);
        origins[i].location = protobuf_string("");
        archives[i].origin = origins[i].size > 0 ? &origins[i] : NULL;
        pointers[report.n_archives++] = &archives[i];
    }
    report.archives = pointers;
    uplink_send_message(job->uplink, TCCP__NODE_MESSAGE_KIND__VM_BACKUP_REPORT, &report.base,
                        BACKUP_REPORT_SIZE_MAX);
}

static bool backup_is_repeated_by(const struct disk_job *job, const struct disk_job *order)
{
    const Tccp__VmBackupOrder *one = ((const struct backup_job *)job)->order;
    const Tccp__VmBackupOrder *other = ((const struct backup_job *)order)->order;

    return one->step == other->step && one->sealed_keys.len == other->sealed_keys.len &&
           strcmp(one->store->login, other->store->login) == 0 &&
           strcmp(one->store->session_token, other->store->session_token) == 0;
}

static void backup_release(struct disk_job *job)
{
    struct backup_job *backup = (struct backup_job *)job;

    image_store_wipe(&backup->upload.watch.store);
    secret_free(&backup->keys);
    share_hold_free(backup->hold);
    backup_keys_free(&backup->parts);
    for (size_t i = 0; i < ARRAY_SIZE(backup->upload.origins); i++) {
        disk_origin_free(&backup->upload.origins[i]);
    }
    backup_order_cleanup(&backup->order);
}

static enum disk_job_kind kind_of(const Tccp__VmBackupOrder *order)
{
    if (order->step == TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_RESTORE) {
        return DISK_JOB_RESTORE;
    }
    return order->step == TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_UPLOAD ? DISK_JOB_BACKUP
                                                                      : DISK_JOB_BACKUP_STEP;
}

void disk_service_order_backup(struct disk_service *service, struct view payload)
{
    static const struct disk_job_calls calls = {sizeof(struct backup_job), backup_work,
                                                backup_report, backup_is_repeated_by,
                                                backup_release};
    OWN(backup_order)
    Tccp__VmBackupOrder *order = (Tccp__VmBackupOrder *)protobuf_unpack(
        &tccp__vm_backup_order__descriptor, payload, BACKUP_ORDER_SIZE_MAX);
    const bool cancels = order && order->step == TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_CANCEL;
    struct disk_task task = {0};
    struct backup_job *backup;

    if (!order || !message_digest(order->vm, &task.vm) ||
        (!cancels && !backup_order_is_valid(order))) {
        log_event(LOG_WARNING, "backup-order-malformed", "size=%zu", payload.size);
        return;
    }
    if (cancels) {
        (void)disk_jobs_make_way(service->jobs, &task.vm, DISK_JOB_BACKUP);
        return;
    }
    task.place.disk = task.vm;
    task.is_shared = *order->storage != '\0';
    task.number = order->time_s;
    if (kind_of(order) == DISK_JOB_RESTORE && disk_is_held(service, &task.vm)) {
        return;
    }
    backup = disk_job_new(service->jobs, kind_of(order), &task, &calls, NULL);
    backup->upload =
        (struct backup_upload){.settings = service->config.download,
                               .order = order,
                               .storage = disk_service_storage(service, order->storage),
                               .lasts = backup_lasts,
                               .argument = &backup->job,
                               .copying = &backup->job.copying,
                               .ordered_ms = &backup->job.ordered_ms,
                               .watch = TRANSFER_WATCH_INIT};
    backup->order = TAKE(order);
    if (disk_job_admit(&backup->job) != DISK_JOB_STARTED) {
        return;
    }
    /* Only this thread may use the node's key. The job reports a failure. */
    if (backup->order->sealed_keys.len > 0 && keys_open(backup) == STATUS_OK &&
        backup->order->request.len > 0) {
        share_await(backup, service->config.shares);
    } else {
        (void)disk_job_run(&backup->job);
    }
}
