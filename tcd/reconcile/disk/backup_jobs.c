#include "tcd/reconcile/disk/backup_jobs.h"

#include "lib/base/arithmetic.h"
#include "lib/base/message.h"
#include "lib/transport/timer.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/disk/backup_orders.h"

#include <stdio.h>

#define STEP(name) TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_##name

enum {
    AGAIN_MS = 1000,
    /* The wall clock may jump, so a long wait is made of short ones. */
    SLEEP_MAX_S = 600,
    /* An upload that has begun survives so long an outage, because a new one starts from nothing.
     */
    OUTAGE_MAX_MS = 3600 * 1000,
};

struct backup_record {
    struct digest vm;
    uint64_t proposed_ms;

    /* The step that a node was given. It is CANCEL if there is none. */
    Tccp__VmBackupStep step;
    uint64_t time_s, registration;
    uint64_t sent_ms, advanced_ms;
    uint64_t uploaded_size;
    bool is_done, has_failed, lacks_base;
    char detail[CORE_DETAIL_LENGTH_MAX + 1];
    struct backup_archive archives[DISK_SLOT_COUNT];
};

struct backup_jobs {
    struct reconcile_context *context;
    struct key_release *keys;
    struct store_logins logins;
    struct record_map *records;
};

struct backup_jobs *backup_jobs_new(struct reconcile_context *context, struct key_release *keys,
                                    struct store_logins logins)
{
    struct backup_jobs *jobs = context_allocate(context, sizeof *jobs);

    *jobs = (struct backup_jobs){.context = context, .keys = keys, .logins = logins};
    jobs->records = record_map_new(context, RECORD_PER_VM, sizeof(struct backup_record), NULL);
    return jobs;
}

static struct backup_record *record_get(struct backup_jobs *jobs, const struct vm *vm)
{
    return record_map_get(jobs->records, &vm->id);
}

/* `detail` is that of a failure. */
static void command_propose(struct backup_jobs *jobs, const struct vm *vm, struct command *command,
                            const char *detail)
{
    node_text_copy(detail, command->backup.detail, sizeof command->backup.detail);
    /* A migration copies the snapshots, so they stay until it is over. */
    if (vm->state != VM_MIGRATING &&
        context_is_due(jobs->context, &record_get(jobs, vm)->proposed_ms, AGAIN_MS)) {
        context_propose(jobs->context, vm, NULL, command);
    }
}

/* --- steps --- */

static void step_cancel(struct backup_jobs *jobs, const struct vm *vm)
{
    const struct backup_record *record = record_map_find(jobs->records, &vm->id);
    Tccp__VmBackupOrder order = TCCP__VM_BACKUP_ORDER__INIT;
    OWN(bytes) struct bytes bytes = {0};

    if (!record || record->step == STEP(CANCEL)) {
        return;
    }
    order.vm = protobuf_data(digest_view(&vm->id));
    if (protobuf_pack(&order.base, BACKUP_ORDER_SIZE_MAX, &bytes) == STATUS_OK) {
        (void)!node_link_send(&jobs->context->nodes, record->registration,
                              TCCP__NODE_MESSAGE_KIND__VM_BACKUP_ORDER, bytes_view(&bytes));
    }
    record_map_remove(jobs->records, &vm->id, STATUS_CLOSED);
}

static void order_send(struct backup_jobs *jobs, const struct vm *vm, struct backup_record *record)
{
    const struct backup_step step = {vm, record->step, record->time_s, record->archives};
    OWN(wiped_bytes) struct bytes order = {0};
    struct refusal refusal = {0};
    const enum status status =
        backup_orders_build(jobs->context, jobs->keys, &jobs->logins, &step, &order, &refusal);

    if (status == STATUS_OK) {
        (void)!node_link_send(&jobs->context->nodes, record->registration,
                              TCCP__NODE_MESSAGE_KIND__VM_BACKUP_ORDER, bytes_view(&order));
        return;
    }
    record->has_failed = true;
    node_text_copy(status == STATUS_REFUSED ? refusal.detail : status_text(status), record->detail,
                   sizeof record->detail);
}

/* Has a node work on the backup of that time, beginning with `first`. Returns the record once the
 * last step has ended, and NULL until then. */
static const struct backup_record *steps_drive(struct backup_jobs *jobs, const struct vm *vm,
                                               uint64_t time_s, Tccp__VmBackupStep first)
{
    const struct node *node = vm_backups_node(context_registry(jobs->context), vm);
    struct backup_record *record = record_get(jobs, vm);
    const bool is_same =
        record->time_s == time_s && (record->step == STEP(REMOVE)) == (first == STEP(REMOVE));

    if (is_same && (record->is_done || record->has_failed)) {
        return record;
    }
    if (!node || !context_reaches(jobs->context, node)) {
        return NULL;
    }
    if (!is_same || record->registration != node->registration.id) {
        step_cancel(jobs, vm);
        record = record_get(jobs, vm);
        *record = (struct backup_record){
            .vm = vm->id, .step = first, .time_s = time_s, .registration = node->registration.id};
    }
    if (context_is_due(jobs->context, &record->sent_ms, AGAIN_MS)) {
        order_send(jobs, vm, record);
    }
    return NULL;
}

static void attempt_drive(struct backup_jobs *jobs, const struct vm *vm)
{
    const struct attempt_disks disks = vm_backups_disks(vm);
    struct command command = {.kind = COMMAND_VM_BACKUP_FAILED,
                              .backup.time_s = vm->backups.attempt.time_s};
    const struct backup_record *record;

    if (disks.failure) {
        step_cancel(jobs, vm);
        command_propose(jobs, vm, &command, disks.failure);
        return;
    }
    record = disks.are_ready ? steps_drive(jobs, vm, command.backup.time_s, STEP(UPLOAD)) : NULL;
    if (!record) {
        return;
    }
    command.backup.is_full = record->lacks_base;
    for (unsigned i = 0; record->is_done && i < disks.count; i++) {
        command.kind = COMMAND_VM_BACKUP_MADE;
        command.backup.stored_size += record->archives[i].stored_size;
        command.backup.bases[command.backup.base_count++] =
            (struct backup_base){disks.at[i].disk->id, record->archives[i].next_since,
                                 disks.at[i].snapshot->state.sequence};
    }
    command_propose(jobs, vm, &command, record->detail);
}

static void removal_drive(struct backup_jobs *jobs, const struct vm *vm)
{
    struct command command = {.kind = COMMAND_VM_BACKUP_REMOVED,
                              .backup.time_s =
                                  vm->backups.expired[vm->backups.expired_count - 1].time_s};
    const struct backup_record *record = steps_drive(jobs, vm, command.backup.time_s, STEP(REMOVE));

    if (record) {
        command_propose(jobs, vm, &command, record->detail);
    }
}

uint64_t backup_jobs_reconcile(struct backup_jobs *jobs, const struct vm *vm)
{
    const uint64_t now_ms = jobs->context->now_ms, due_s = vm_backups_due_s(vm);
    uint64_t now_s;

    if (vm->backups.attempt.time_s != 0) {
        attempt_drive(jobs, vm);
        return now_ms + AGAIN_MS;
    }
    if (vm->backups.expired_count > 0 && !vm->backups.removal_has_failed) {
        removal_drive(jobs, vm);
        return now_ms + AGAIN_MS;
    }
    step_cancel(jobs, vm);
    if (due_s == BACKUP_NEVER) {
        return AGENDA_NEVER;
    }
    now_s = time_wall_s();
    if (now_s < due_s) {
        return now_ms + 1000 * min_u64(due_s - now_s, SLEEP_MAX_S);
    }
    if (!vm_backups_obstacle(context_registry(jobs->context), vm)) {
        command_propose(jobs, vm, &(struct command){.kind = COMMAND_VM_BACKUP_BEGUN}, "");
    }
    return now_ms + AGAIN_MS;
}

/* --- reports --- */

static bool archives_read(const Tccp__VmBackupReport *report, const struct vm *vm,
                          struct backup_record *record)
{
    if (report->n_archives != vm->backups.attempt.disk_count) {
        return false;
    }
    for (size_t i = 0; i < report->n_archives; i++) {
        const Tccp__VmBackupArchive *archive = report->archives[i];

        record->archives[i] = (struct backup_archive){.part_count = archive->part_count,
                                                      .stored_size = archive->stored_size,
                                                      .next_since = archive->next_since};
        if (!message_digest(archive->digest, &record->archives[i].digest) ||
            archive->next_since > INT64_MAX) {
            return false;
        }
    }
    return true;
}

static void report_apply(const struct backup_jobs *jobs, const struct vm *vm,
                         const Tccp__VmBackupReport *report, struct backup_record *record)
{
    const uint64_t now_ms = jobs->context->now_ms;

    if (report->uploaded_size > record->uploaded_size) {
        record->uploaded_size = report->uploaded_size;
        record->advanced_ms = now_ms;
    }
    node_text_copy(report->is_done ? "" : report->detail, record->detail, sizeof record->detail);
    if (report->is_done && record->step != STEP(UPLOAD)) {
        record->is_done = true;
    } else if (report->is_done && archives_read(report, vm, record)) {
        record->step = STEP(FINISH);
        record->sent_ms = 0;
    } else if (report->is_done || report->has_failed) {
        record->has_failed = !report->is_outage || record->uploaded_size == 0 ||
                             now_ms - record->advanced_ms > OUTAGE_MAX_MS;
        record->lacks_base = report->lacks_base;
        if (!*record->detail) {
            (void)snprintf(record->detail, sizeof record->detail, "its node gave no reason");
        }
    }
}

void backup_jobs_receive(struct backup_jobs *jobs, const struct node *node, struct view message)
{
    OWN(message)
    Tccp__VmBackupReport *report = (Tccp__VmBackupReport *)protobuf_unpack(
        &tccp__vm_backup_report__descriptor, message, BACKUP_REPORT_SIZE_MAX);
    struct backup_record *record = NULL;
    const struct vm *vm = NULL;
    struct digest id;

    if (report && message_digest(report->vm, &id)) {
        vm = registry_vm(context_registry(jobs->context), &id);
        record = record_map_find(jobs->records, &id);
    }
    if (!vm || !record || record->registration != node->registration.id ||
        record->time_s != report->time_s || record->step != report->step || record->is_done ||
        record->has_failed) {
        return;
    }
    report_apply(jobs, vm, report, record);
    if (report->is_done || record->has_failed) {
        context_visit(jobs->context, &id);
    }
}

struct backup_progress backup_jobs_progress(const struct backup_jobs *jobs, const struct vm *vm)
{
    const struct backup_record *record = record_map_find(jobs->records, &vm->id);

    if (!vm_backups_node(context_registry(jobs->context), vm)) {
        return (struct backup_progress){0, "no trusted node reaches the VM's disks"};
    }
    return record && record->time_s == vm->backups.attempt.time_s
               ? (struct backup_progress){record->uploaded_size, record->detail}
               : (struct backup_progress){0, ""};
}
