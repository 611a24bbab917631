#include "tcd/reconcile/disk/backup_jobs.h"

#include "lib/base/arithmetic.h"
#include "lib/base/message.h"
#include "lib/crypto/entropy.h"
#include "tcd/core/disk/backup_checks.h"
#include "tcd/core/disk/backup_places.h"
#include "tcd/core/disk/backup_retention.h"
#include "tcd/core/disk/in_place.h"
#include "tcd/core/disk/vm_backups.h"

#include <stdlib.h>
#include <string.h>

#define STEP(name) TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_##name

enum {
    AGAIN_MS = 1000,
    /* The wall clock may jump, so a long wait is made of short ones. */
    SLEEP_MAX_S = 600,
};

struct backup_result {
    bool lacks_base, is_authenticated;
    uint64_t damaged_s, manifest_size;
    uint64_t release_proposed_ms;
    size_t sealed_size; /* 0: the node has not been sent the keys */
    uint8_t sealed_keys[DISK_SLOT_COUNT * SHA256_SIZE + HPKE_OVERHEAD];
    struct backup_archive archives[DISK_SLOT_COUNT];
};

struct backup_jobs {
    struct reconcile_context *context;
    struct key_release *keys;
    struct store_logins logins;
};

struct backup_jobs *backup_jobs_new(struct reconcile_context *context, struct key_release *keys,
                                    struct store_logins logins)
{
    struct backup_jobs *jobs = context_allocate(context, sizeof *jobs);

    *jobs = (struct backup_jobs){.context = context, .keys = keys, .logins = logins};
    return jobs;
}

/* `detail` is that of a failure, or NULL for a command that is not about a backup. */
static void command_propose(struct backup_jobs *jobs, const struct vm *vm, struct command *command,
                            const char *detail)
{
    struct job *job = job_find(jobs->context, &vm->disk, JOB_BACKUP);

    /* A backup also begins, and may fail, without any node. */
    if (!job) {
        job = job_pursue(jobs->context, &vm->disk, JOB_BACKUP, (struct job_attempt){0});
    }
    if (detail) {
        node_text_copy(detail, command->backup.detail, sizeof command->backup.detail);
    }
    /* A migration copies the snapshots, so they stay until it is over. */
    if (vm->state != VM_MIGRATING && job_proposal_is_due(jobs->context, job)) {
        context_propose(jobs->context, vm, NULL, command);
    }
}

/* --- keys --- */

struct key_request {
    struct backup_jobs *jobs;
    struct digest vm;
};

/* A majority still follows this leader, so the state knows of every revoked node. */
static void keys_seal(void *argument, enum status status)
{
    const struct key_request request = *(struct key_request *)argument;
    struct reconcile_context *context = request.jobs->context;
    const struct vm *vm =
        status == STATUS_OK ? registry_vm(context_registry(context), &request.vm) : NULL;
    struct job *job = vm ? job_find(context, &vm->disk, JOB_BACKUP) : NULL;
    const struct node *node =
        job ? registry_node_by_registration(context_registry(context), job->attempt.registration)
            : NULL;
    OWN(bytes) struct bytes sealed = {0};
    struct backup_result *result;
    struct refusal refusal;

    free(argument);
    if (!node || job->attempt.step != STEP(UPLOAD) ||
        job->attempt.registration != vm->backups.attempt.keyed_registration) {
        return;
    }
    status = key_release_for_backup(request.jobs->keys, vm, node, &sealed, &refusal);
    if (status == STATUS_OK) {
        result = job_result(job, sizeof *result);
        result->sealed_size = sealed.size;
        memcpy(result->sealed_keys, sealed.data, sealed.size);
        job->sent_ms = 0;
    } else {
        job_fail(job, status == STATUS_REFUSED ? refusal.detail : status_text(status));
    }
    context_visit(context, &vm->id);
}

/* Takes the next step towards the job's sealed keys: first the commit, then the confirmation. */
static void keys_request(struct backup_jobs *jobs, const struct vm *vm, const struct node *node,
                         struct job *job)
{
    struct reconcile_context *context = jobs->context;
    struct backup_result *result = job_result(job, sizeof *result);
    const char *obstacle = backup_checks_key_obstacle(context_registry(context), vm, node);
    struct key_request *request;

    if (obstacle) {
        job_fail(job, obstacle);
    } else if (vm->backups.attempt.keyed_registration != node->registration.id) {
        if (context_is_due(context, &result->release_proposed_ms, AGAIN_MS)) {
            context_propose(context, vm, node,
                            &(struct command){.kind = COMMAND_VM_BACKUP_KEYS_RELEASED,
                                              .backup.time_s = job->attempt.number});
        }
    } else if (job_order_is_due(context, job, node) && (request = malloc(sizeof *request))) {
        *request = (struct key_request){jobs, vm->id};
        if (consensus_read(context->consensus, keys_seal, request) != STATUS_OK) {
            free(request);
        }
    }
}

/* --- steps --- */

static void step_cancel(struct backup_jobs *jobs, const struct vm *vm)
{
    struct job *job = job_find(jobs->context, &vm->disk, JOB_BACKUP);
    Tccp__VmBackupOrder order = TCCP__VM_BACKUP_ORDER__INIT;
    OWN(bytes) struct bytes bytes = {0};

    if (!job || job->attempt.step == STEP(CANCEL)) {
        return;
    }
    order.vm = protobuf_data(digest_view(&vm->id));
    if (protobuf_pack(&order.base, BACKUP_ORDER_SIZE_MAX, &bytes) == STATUS_OK) {
        (void)!node_link_send(&jobs->context->nodes, job->attempt.registration,
                              TCCP__NODE_MESSAGE_KIND__VM_BACKUP_ORDER, bytes_view(&bytes));
    }
    job_close(job);
}

static void order_send(struct backup_jobs *jobs, const struct vm *vm, struct job *job)
{
    const struct backup_result *result = job_result(job, sizeof *result);
    const struct backup_step step = {vm,
                                     (Tccp__VmBackupStep)job->attempt.step,
                                     job->attempt.number,
                                     result->archives,
                                     {result->sealed_keys, result->sealed_size},
                                     result->is_authenticated};
    OWN(wiped_bytes) struct bytes order = {0};
    struct refusal refusal = {0};
    const enum status status =
        backup_orders_build(jobs->context, jobs->keys, &jobs->logins, &step, &order, &refusal);

    if (status == STATUS_OK) {
        (void)!node_link_send(&jobs->context->nodes, job->attempt.registration,
                              TCCP__NODE_MESSAGE_KIND__VM_BACKUP_ORDER, bytes_view(&order));
    } else {
        job_fail(job, status == STATUS_REFUSED ? refusal.detail : status_text(status));
    }
}

/* Has a node work on the backup of that time, beginning with `first`. Returns the job once the
 * last step has ended, and NULL until then. */
static struct job *steps_drive(struct backup_jobs *jobs, const struct vm *vm, uint64_t time_s,
                               Tccp__VmBackupStep first)
{
    const struct node *node = vm_backups_node(context_registry(jobs->context), vm);
    struct job *job = job_find(jobs->context, &vm->disk, JOB_BACKUP);
    const bool is_same = job && job->attempt.number == time_s &&
                         (job->attempt.step == STEP(REMOVE)) == (first == STEP(REMOVE));

    if (is_same && job_has_ended(job)) {
        return job;
    }
    if (!node || !context_reaches(jobs->context, node)) {
        return NULL;
    }
    if (!is_same || job->attempt.registration != node->registration.id) {
        const struct job_attempt attempt = {.number = time_s,
                                            .step = first,
                                            .node = node->id,
                                            .registration = node->registration.id};

        step_cancel(jobs, vm);
        job = job_pursue(jobs->context, &vm->disk, JOB_BACKUP, attempt);
    }
    if (job->attempt.step == STEP(UPLOAD) && node_has(node, CAPABILITY_BACKUP_CHECKS) &&
        ((struct backup_result *)job_result(job, sizeof(struct backup_result)))->sealed_size == 0) {
        keys_request(jobs, vm, node, job);
    } else if (job_order_is_due(jobs->context, job, node)) {
        order_send(jobs, vm, job);
    }
    return NULL;
}

static void attempt_drive(struct backup_jobs *jobs, const struct vm *vm)
{
    const struct attempt_disks disks = vm_backups_disks(vm);
    struct command command = {.kind = COMMAND_VM_BACKUP_FAILED,
                              .backup.time_s = vm->backups.attempt.time_s};
    const struct backup_result *result;
    struct job *job;

    if (disks.failure) {
        step_cancel(jobs, vm);
        command_propose(jobs, vm, &command, disks.failure);
        return;
    }
    job = disks.are_ready ? steps_drive(jobs, vm, command.backup.time_s, STEP(UPLOAD)) : NULL;
    if (!job) {
        return;
    }
    result = job_result(job, sizeof *result);
    command.backup.is_full = result->lacks_base;
    command.backup.is_authenticated = result->is_authenticated;
    command.backup.damaged_s = result->damaged_s;
    command.backup.stored_size = result->manifest_size;
    for (unsigned i = 0; job->outcome == JOB_DONE && i < disks.count; i++) {
        command.kind = COMMAND_VM_BACKUP_MADE;
        command.backup.stored_size += result->archives[i].stored_size;
        command.backup.bases[command.backup.base_count++] =
            (struct backup_base){disks.at[i].disk->id, result->archives[i].next_since,
                                 disks.at[i].snapshot->state.sequence};
    }
    command_propose(jobs, vm, &command, job->detail);
}

static void in_place_drive(struct backup_jobs *jobs, const struct vm *vm)
{
    struct command command = {.kind = COMMAND_IN_PLACE_ENDED,
                              .in_place.number = vm->in_place.number};
    const struct job *job =
        in_place_may_write(vm) ? steps_drive(jobs, vm, vm->in_place.number, STEP(RESTORE)) : NULL;
    const char *failure = job && job->outcome == JOB_FAILED ? job->detail : in_place_failure(vm);

    if (failure) {
        node_text_copy(*failure ? failure : "its node gave no reason", command.in_place.failure,
                       sizeof command.in_place.failure);
    }
    if (job || failure) {
        command_propose(jobs, vm, &command, NULL);
    }
}

static void removal_drive(struct backup_jobs *jobs, const struct vm *vm, uint64_t time_s)
{
    struct command command = {.kind = COMMAND_VM_BACKUP_REMOVED, .backup.time_s = time_s};
    const struct job *job = steps_drive(jobs, vm, command.backup.time_s, STEP(REMOVE));

    if (job) {
        command_propose(jobs, vm, &command, job->detail);
    }
}

/* An earlier destination may be gone, so no backup waits for the end of that outage. */
static const struct expired_backup *removal_choose(struct backup_jobs *jobs, const struct vm *vm,
                                                   bool is_due)
{
    const struct expired_backup *expired = backup_places_next_removal(vm);

    return expired && expired->place != vm->backups.place && is_due &&
                   !vm_backups_obstacle(context_registry(jobs->context), vm)
               ? NULL
               : expired;
}

static void attempt_begin(struct backup_jobs *jobs, const struct vm *vm)
{
    struct command command = {.kind = COMMAND_VM_BACKUP_BEGUN};

    if (vm->backups.needs_salt) {
        entropy_fill(&command.backup.salt, sizeof command.backup.salt);
    }
    command_propose(jobs, vm, &command, "");
}

static uint64_t work_drive(struct backup_jobs *jobs, const struct vm *vm, struct moment now)
{
    const uint64_t now_ms = jobs->context->now_ms, due_s = vm_backups_due_s(vm, now);
    const struct expired_backup *expired;

    if (vm->backups.attempt.time_s != 0) {
        attempt_drive(jobs, vm);
        return now_ms + AGAIN_MS;
    }
    /* No files are removed meanwhile, so it does not matter if the backup expires. */
    if (in_place_is_under_way(vm)) {
        in_place_drive(jobs, vm);
        return now_ms + AGAIN_MS;
    }
    expired = removal_choose(jobs, vm, due_s <= now.date_s);
    if (expired) {
        removal_drive(jobs, vm, expired->time_s);
        return now_ms + AGAIN_MS;
    }
    step_cancel(jobs, vm);
    if (now.date_s < due_s) {
        return vm_backups_are_planned(vm) ? now_ms + 1000 * min_u64(due_s - now.date_s, SLEEP_MAX_S)
                                          : AGENDA_NEVER;
    }
    if (!vm_backups_obstacle(context_registry(jobs->context), vm)) {
        attempt_begin(jobs, vm);
    }
    return now_ms + AGAIN_MS;
}

/* Time alone can make a backup expire or a schedule late, and the state has to record both. */
static bool review_drive(struct backup_jobs *jobs, const struct vm *vm, struct moment now)
{
    const struct backup_trouble trouble =
        vm_backups_trouble(context_registry(jobs->context), vm, now);
    const struct backup_reasons reasons =
        backup_retention_decide(&vm->backups, &vm->backups.plan, now.steady_s);
    const bool is_new = trouble.problem != vm->backups.reported_problem;

    if (!is_new && !memchr(reasons.of, 0, vm->backups.kept_count)) {
        return false;
    }
    command_propose(
        jobs, vm,
        &(struct command){.kind = COMMAND_VM_BACKUPS_REVIEWED, .backup.problem = trouble.problem},
        is_new ? trouble.detail : "");
    return true;
}

/* The work comes first, so that a backup which can begin at once is not reported as late. */
uint64_t backup_jobs_reconcile(struct backup_jobs *jobs, const struct vm *vm)
{
    const struct moment now = consensus_now(jobs->context->consensus);
    const uint64_t due_ms = work_drive(jobs, vm, now);

    if (vm_backups_are_planned(vm) &&
        registry_level(context_registry(jobs->context)) >= LEVEL_STEADY_CLOCK &&
        review_drive(jobs, vm, now)) {
        return jobs->context->now_ms + AGAIN_MS;
    }
    return due_ms;
}

uint64_t backup_jobs_expire_replaced(struct backup_jobs *jobs, const struct vm *vm)
{
    const uint64_t expiry_s = in_place_next_expiry_s(vm);
    uint64_t now_s;

    if (expiry_s == UINT64_MAX) {
        return AGENDA_NEVER;
    }
    now_s = consensus_now(jobs->context->consensus).steady_s;
    if (now_s < expiry_s) {
        return jobs->context->now_ms + 1000 * min_u64(expiry_s - now_s, SLEEP_MAX_S);
    }
    command_propose(jobs, vm, &(struct command){.kind = COMMAND_SNAPSHOTS_EXPIRED}, NULL);
    return jobs->context->now_ms + AGAIN_MS;
}

/* --- reports --- */

void backup_jobs_reported(struct reconcile_context *context, const struct vm *vm, struct job *job,
                          const struct storage_report *report)
{
    struct backup_result *result = job_result(job, sizeof *result);
    const bool is_uploaded = job->outcome == JOB_DONE && job->attempt.step == STEP(UPLOAD);

    result->lacks_base = job->outcome == JOB_FAILED && report->lacks_base;
    if (is_uploaded) {
        result->is_authenticated = report->is_authenticated && result->sealed_size > 0;
    } else if (result->is_authenticated) {
        result->manifest_size = report->manifest_size;
        result->damaged_s = report->damaged_s;
    }
    /* Nodes of different releases pack different parts, and the older ones keep what is there. */
    if (is_uploaded &&
        (!backup_checks_fit_chain(&vm->backups, result->is_authenticated) ||
         (vm->backups.attempt.keyed_registration != 0 && !result->is_authenticated))) {
        result->lacks_base = true;
        job_fail(job, "its node runs another release than the one that began it or its chain");
    } else if (is_uploaded && report->archive_count != vm->backups.attempt.disk_count) {
        job_fail(job, "its node did not describe the upload of each disk");
    } else if (is_uploaded) {
        memcpy(result->archives, report->archives, sizeof result->archives);
        job->attempt.step = STEP(FINISH);
        job->outcome = JOB_RUNNING;
        job->sent_ms = 0;
    }
    if (is_uploaded || job_has_ended(job)) {
        context_visit(context, &vm->id);
    }
}

struct backup_progress backup_jobs_progress(const struct backup_jobs *jobs, const struct vm *vm)
{
    const struct job *job = job_find(jobs->context, &vm->disk, JOB_BACKUP);
    const uint64_t number =
        in_place_is_under_way(vm) ? vm->in_place.number : vm->backups.attempt.time_s;

    if (!vm_backups_node(context_registry(jobs->context), vm)) {
        return (struct backup_progress){.waits_for = "no trusted node reaches the VM's disks"};
    }
    return job && job->attempt.number == number
               ? (struct backup_progress){job->copy.progress.copied_size, job->detail,
                                          job->copy.progress.size}
               : (struct backup_progress){.waits_for = ""};
}
