#include "tcd/reconcile/node_messages.h"

#include "lib/base/cpu_description.h"
#include "lib/base/log.h"
#include "lib/base/message.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/disk_location.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/index.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/reconcile/disk/backup_jobs.h"
#include "tcd/reconcile/disk/checkpoints.h"
#include "tcd/reconcile/disk/disk_cleanup.h"
#include "tcd/reconcile/disk/disk_reports.h"
#include "tcd/reconcile/disk/export_jobs.h"
#include "tcd/reconcile/disk/found_labels.h"
#include "tcd/reconcile/disk/snapshot_jobs.h"
#include "tcd/reconcile/disk/transfer_jobs.h"
#include "tcd/reconcile/health/health_checks.h"
#include "tcd/reconcile/host/host_reports.h"
#include "tcd/reconcile/image/download_waits.h"
#include "tcd/reconcile/image/image_search.h"
#include "tcd/reconcile/inventory/listed_copies.h"
#include "tcd/reconcile/inventory/rollback_claims.h"
#include "tcd/reconcile/inventory/unknown_vms.h"
#include "tcd/reconcile/inventory/vm_search.h"
#include "tcd/reconcile/key/launch_proofs.h"
#include "tcd/reconcile/migration/migrations.h"
#include "tcd/reconcile/share/share_relay.h"
#include "tcd/reconcile/token/token_issuer.h"
#include "tcd/reconcile/vm/grants.h"
#include "tcd/reconcile/vm/guest_control.h"

#include <stdio.h>
#include <string.h>

enum {
    DETAIL_SIZE = 160,
    VM_REPORT_SIZE_MAX = 8192,
    COPY_COUNT_MAX = 4096, /* of one node: each is compared with each that it had before */
};

/* For people, and from outside: what the state does not take is not to cost the report. */
static void detail_copy(const char *source, char *detail, size_t size)
{
    (void)snprintf(detail, size, "%.*s", DETAIL_SIZE, *source ? source : "its node gave no reason");
    for (char *at = detail; *at; at++) {
        if ((uint8_t)*at < 0x20 || *at == 0x7f) {
            *at = ' ';
        }
    }
}

/* The operator can make an ordinary node say anything. A closed node that loses the profile is
 * still believed under the registration that has the VM's key. */
static bool is_credible(const struct vm *vm, const struct node *node)
{
    return node_is_credible(node, launch_policy_needs_closed_hosts(&vm->policy)) ||
           (vm->owner.registration == node->registration.id && !vm_has_ended(vm));
}

static void handle_end(struct reconciler *reconciler, const struct vm *vm, const struct node *node,
                       const Tccp__VmReport *report)
{
    struct command command = {.kind = COMMAND_VM_STOPPED};

    listed_copies_ended(reconciler->copies, vm, node);
    command.vm.cause = report->event == TCCP__VM_EVENT__VM_EVENT_ENDED ? STOP_ENDED : STOP_FAILED;
    detail_copy(report->detail, command.vm.detail, sizeof command.vm.detail);
    if (vm_has_setup(vm) && report->last_words.len <= CORE_LAST_WORDS_SIZE_MAX) {
        command.vm.last_words = protobuf_view(report->last_words);
    }
    if (is_credible(vm, node)) {
        disk_reports_ended(context_registry(reconciler->context), vm, report, &command);
        command.vm.saved_generation = suspension_is_supported(vm) ? report->saved_generation : 0;
        if (command.vm.cause == STOP_FAILED &&
            suspension_may_be_found(vm, report->saved_generation)) {
            command.kind = COMMAND_VM_MEMORY_FOUND;
        }
    }
    context_propose(reconciler->context, vm, node, &command);
}

static void handle_suspend_failure(struct reconciler *reconciler, const struct vm *vm,
                                   const struct node *node, const Tccp__VmReport *report)
{
    struct command command = {.kind = COMMAND_VM_SUSPEND_FAILED};

    if (suspension_is_supported(vm)) {
        detail_copy(report->detail, command.vm.detail, sizeof command.vm.detail);
        context_propose(reconciler->context, vm, node, &command);
    }
}

static bool handle_cpu(struct reconciler *reconciler, const struct vm *vm, const struct node *node,
                       struct view cpu)
{
    struct command command = {.kind = COMMAND_VM_CPU_REPORTED, .vm.cpu = cpu};

    /* Nodes repeat the report on each new connection. */
    if (view_equal(cpu, vm->cpu.description)) {
        return true;
    }
    if (registry_level(context_registry(reconciler->context)) < LEVEL_CPU_RECORDS ||
        !cpu_description_is_valid(cpu)) {
        return false;
    }
    context_propose(reconciler->context, vm, node, &command);
    return true;
}

static void handle_job(struct reconcile_context *context, const struct disk *disk,
                       const struct node *node, const struct storage_report *report)
{
    struct job *job = job_receive(context, disk, node, &report->job);

    switch (job ? job->kind : JOB_KIND_COUNT) {
    case JOB_SNAPSHOT:
        snapshot_jobs_ended(context, disk, node, job, report);
        break;
    case JOB_COLLECT:
        snapshot_jobs_collected(context, disk, node, job);
        break;
    case JOB_ERASE:
        disk_cleanup_erased(context, disk, node, job);
        break;
    case JOB_EXPORT:
        export_jobs_reported(job, report);
        break;
    case JOB_TRANSFER:
        transfer_jobs_reported(context, disk, job, report);
        break;
    case JOB_BACKUP:
        backup_jobs_reported(context, disk->vm, job, report);
        break;
    case JOB_POOL_MOVE:
    case JOB_REQUEST:
    case JOB_COPY:
    case JOB_KIND_COUNT:
        break;
    }
}

static void handle_job_report(struct reconcile_context *context, const struct disk *disk,
                              const struct node *node, const Tccp__VmReport *message)
{
    char detail[CORE_DETAIL_LENGTH_MAX + 1];
    struct storage_report report;

    detail_copy(message->detail, detail, sizeof detail);
    if (disk_commands_read_report(message, detail, &report)) {
        handle_job(context, disk, node, &report);
    }
}

static void handle_backup_report(struct reconcile_context *context, const struct node *node,
                                 struct view bytes)
{
    OWN(message)
    Tccp__VmBackupReport *message = (Tccp__VmBackupReport *)protobuf_unpack(
        &tccp__vm_backup_report__descriptor, bytes, BACKUP_REPORT_SIZE_MAX);
    struct digest id;
    const struct vm *vm = message && message_digest(message->vm, &id)
                              ? registry_vm(context_registry(context), &id)
                              : NULL;

    if (vm) {
        const struct storage_report report = disk_commands_read_backup_report(message);

        handle_job(context, &vm->disk, node, &report);
    }
}

/* Of the VM's present generation; the state machine decides whether this registration may say so.
 * False: there is no such event, or no such disk. */
static bool handle_event(struct reconciler *reconciler, const struct vm *vm,
                         const struct node *node, const Tccp__VmReport *report)
{
    const struct disk *disk = disk_reports_subject(vm, report);
    char detail[CORE_DETAIL_LENGTH_MAX + 1];

    /* An end counts whatever disk it blames. */
    if (!disk && report->event != TCCP__VM_EVENT__VM_EVENT_FAILED) {
        return false;
    }
    detail_copy(report->detail, detail, sizeof detail);
    switch (report->event) {
    case TCCP__VM_EVENT__VM_EVENT_RESUMED:
        context_propose(reconciler->context, vm, node, &(struct command){.kind = COMMAND_RESUMED});
        return true;
    case TCCP__VM_EVENT__VM_EVENT_ENDED:
    case TCCP__VM_EVENT__VM_EVENT_FAILED:
        handle_end(reconciler, vm, node, report);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_DESTROYED:
        context_propose(reconciler->context, vm, node,
                        &(struct command){.kind = COMMAND_COPY_DESTROYED});
        return true;
    case TCCP__VM_EVENT__VM_EVENT_SUSPEND_FAILED:
        handle_suspend_failure(reconciler, vm, node, report);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_CPU:
        return handle_cpu(reconciler, vm, node, protobuf_view(report->cpu));
    case TCCP__VM_EVENT__VM_EVENT_PAUSED:
        grants_paused(reconciler->grants, vm, node);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_MIGRATING:
        migrations_progressed(reconciler->migrations, node, vm, report->progress);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_MIGRATION_FAILED:
        migrations_failed(reconciler->migrations, node, vm, detail);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_DISK_OPENED:
        disk_reports_opened(reconciler->context, disk, node, report);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_ATTACH_FAILED:
        disk_reports_not_attached(reconciler->context, disk, node, report, detail);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_DISK_RELEASED:
    case TCCP__VM_EVENT__VM_EVENT_DETACH_FAILED:
        disk_reports_detach_ended(reconciler->context, disk, node, report, detail);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_DISK_COPYING:
    case TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_TAKEN:
    case TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_FAILED:
    case TCCP__VM_EVENT__VM_EVENT_DISK_TIDIED:
    case TCCP__VM_EVENT__VM_EVENT_EXPORTING:
    case TCCP__VM_EVENT__VM_EVENT_EXPORTED:
    case TCCP__VM_EVENT__VM_EVENT_EXPORT_FAILED:
    case TCCP__VM_EVENT__VM_EVENT_POOL_COPY:
        handle_job_report(reconciler->context, disk, node, report);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_DISK_ERASED: /* of a disk, which may have no VM */
    case TCCP__VM_EVENT__VM_EVENT_DOWNLOAD_WAITS:
    case TCCP__VM_EVENT__VM_EVENT_UNSPECIFIED:
    case _TCCP__VM_EVENT_IS_INT_SIZE:
        break;
    }
    return false;
}

static void handle_vm_report(struct reconciler *reconciler, const struct node *node,
                             struct view message)
{
    OWN(message)
    Tccp__VmReport *report = (Tccp__VmReport *)protobuf_unpack(&tccp__vm_report__descriptor,
                                                               message, VM_REPORT_SIZE_MAX);
    const struct disk *disk = NULL;
    const struct vm *vm = NULL;
    struct digest id = {{0}};

    if (report && digest_of_view(protobuf_view(report->vm), &id) == STATUS_OK) {
        vm = registry_vm(context_registry(reconciler->context), &id);
        disk = registry_disk(context_registry(reconciler->context), &id);
    }
    if (report && (report->event == TCCP__VM_EVENT__VM_EVENT_DESTROYED ||
                   report->event == TCCP__VM_EVENT__VM_EVENT_ENDED ||
                   report->event == TCCP__VM_EVENT__VM_EVENT_FAILED)) {
        if (!vm) {
            unknown_vms_remove(reconciler->unknown, &id, node);
        } else if (is_credible(vm, node)) {
            rollback_claims_add_end(reconciler->claims, vm, node, report->generation);
        }
    }
    if (report && report->event == TCCP__VM_EVENT__VM_EVENT_DOWNLOAD_WAITS) {
        download_waits_receive(reconciler->downloads, vm, node, report);
    } else if (disk &&
               (report->event == TCCP__VM_EVENT__VM_EVENT_DISK_ERASED || report->transfer)) {
        handle_job_report(reconciler->context, disk, node, report);
    } else if (!vm || report->generation != vm->generation ||
               !handle_event(reconciler, vm, node, report)) {
        log_event(LOG_NOTICE, "vm-report-ignored", "node=%s", node->name.text);
    }
}

/* --- inventory --- */

static bool inventory_has(const Tccp__VmInventory *inventory, const struct digest *vm)
{
    for (size_t i = 0; i < inventory->n_copies; i++) {
        if (view_equal(protobuf_view(inventory->copies[i]->vm), digest_view(vm))) {
            return true;
        }
    }
    return false;
}

static void handle_copy(struct reconciler *reconciler, const struct digest *id,
                        const struct node *node, const Tccp__VmCopy *copy)
{
    const struct vm *vm = registry_vm(context_registry(reconciler->context), id);

    if (vm && rollback_claims_add_instance(reconciler->claims, vm, node, copy)) {
        return;
    }
    if (!listed_copies_handle(reconciler->copies, id, node, copy->generation) && vm &&
        is_credible(vm, node)) {
        vm_search_add_copy(reconciler->search, vm, node, copy);
    }
}

/* Those that the node does not have any more, or that the state knows by now. */
static void forget_unknown(struct reconciler *reconciler, const struct node *node,
                           const Tccp__VmInventory *inventory)
{
    const struct unknown_vm *unknown;
    size_t cursor = 0;

    while ((unknown = unknown_vms_next(reconciler->unknown, &cursor))) {
        const struct digest vm = unknown->copy.vm;

        if (unknown->copy.node == node->id &&
            (!inventory_has(inventory, &vm) ||
             registry_vm(context_registry(reconciler->context), &vm))) {
            unknown_vms_remove(reconciler->unknown, &vm, node);
        }
    }
}

/* Its agent was started without a launcher, perhaps beside one that runs the VMs on until their
 * leases are over: none of them is started elsewhere by itself. */
static bool lacks_launcher(const Tccp__VmInventory *inventory)
{
    return inventory->host && strcmp(inventory->host->accelerator, "none") == 0;
}

static void handle_inventory(struct reconciler *reconciler, const struct node *node,
                             struct view message)
{
    const struct registry *registry = context_registry(reconciler->context);
    OWN(message)
    Tccp__VmInventory *inventory =
        (Tccp__VmInventory *)protobuf_unpack(&tccp__vm_inventory__descriptor, message, 1 << 20);
    const struct vm *vm;
    size_t cursor = 0;

    if (!inventory || inventory->n_copies > COPY_COUNT_MAX) {
        log_event(LOG_NOTICE, "vm-inventory-ignored", "node=%s", node->name.text);
        return;
    }
    forget_unknown(reconciler, node, inventory);
    if (inventory->host) {
        host_reports_receive(reconciler->hosts, node, inventory->host);
    }
    if (!lacks_launcher(inventory)) {
        vm_search_begin_inventory(reconciler->search, node);
    }
    for (size_t i = 0; i < inventory->n_copies && !lacks_launcher(inventory); i++) {
        struct digest id;

        if (digest_of_view(protobuf_view(inventory->copies[i]->vm), &id) == STATUS_OK) {
            handle_copy(reconciler, &id, node, inventory->copies[i]);
        }
    }
    guest_control_receive_labels(reconciler->guests, node, inventory);
    found_labels_receive(reconciler->labels, node, inventory);
    disk_listings_receive_inventory(reconciler->listings, node, inventory);
    while ((vm = registry_node_vm_next(registry, node->id, &cursor))) {
        struct command command = {
            .kind = COMMAND_VM_STOPPED,
            .vm = {.cause = STOP_LOST, .detail = "its node came back without it"},
        };

        if (vm->owner.node == node->id && vm->owner.registration != node->registration.id &&
            (vm->state == VM_LAUNCHING || vm->state == VM_RUNNING || vm->state == VM_PAUSED ||
             vm->state == VM_RESUMING || (vm->state == VM_LOST && vm->lost_with_node)) &&
            !recovery_seeks(registry, vm) && !inventory_has(inventory, &vm->id)) {
            if (vm->state != VM_LOST && lacks_launcher(inventory)) {
                command.vm.cause = STOP_FAILED;
                (void)snprintf(command.vm.detail, sizeof command.vm.detail,
                               "its node came back without a launcher");
            }
            context_propose(reconciler->context, vm, node, &command);
        }
    }
}

bool node_messages_dispatch(void *argument, const struct node *node, Tccp__NodeMessageKind kind,
                            struct view message)
{
    struct reconciler *reconciler = argument;

    if (kind == TCCP__NODE_MESSAGE_KIND__LAUNCHED) {
        launch_proofs_receive(reconciler->proofs, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__VM_REPORT) {
        handle_vm_report(reconciler, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__VM_INVENTORY) {
        handle_inventory(reconciler, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__GUEST_STATUS) {
        guest_control_receive(reconciler->guests, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__DISK_NOTES) {
        checkpoints_receive(reconciler->checkpoints, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__COPY_REPLY) {
        copy_requests_receive(reconciler->copy_requests, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__VM_BACKUP_REPORT) {
        handle_backup_report(reconciler->context, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__FILE_FOUND) {
        image_search_receive(reconciler->images, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__HEALTH_MEASUREMENT) {
        health_checks_receive(reconciler->health, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__MIGRATION_REPORT) {
        migrations_receive_report(reconciler->migrations, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__MIGRATION_READY) {
        migrations_receive_ready(reconciler->migrations, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__SHARE_ASK) {
        share_waits_receive(reconciler->waits, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__SHARE_EVIDENCE) {
        share_relay_receive(reconciler->relay, node, message);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__TOKEN_REQUEST) {
        token_issuer_request(reconciler->tokens, reconciler->health, node->registration.id,
                             message);
    } else {
        return false;
    }
    return true;
}
