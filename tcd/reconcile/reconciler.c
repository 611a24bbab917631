#include "tcd/reconcile/reconciler.h"

#include "lib/base/arithmetic.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/index.h"
#include "tcd/core/vm/pending.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/base/throttle.h"
#include "tcd/reconcile/disk/backup_jobs.h"
#include "tcd/reconcile/disk/checkpoints.h"
#include "tcd/reconcile/disk/disk_cleanup.h"
#include "tcd/reconcile/disk/disk_commands.h"
#include "tcd/reconcile/disk/disk_search.h"
#include "tcd/reconcile/disk/export_jobs.h"
#include "tcd/reconcile/disk/found_labels.h"
#include "tcd/reconcile/disk/snapshot_jobs.h"
#include "tcd/reconcile/disk/transfer_jobs.h"
#include "tcd/reconcile/fence/fencing.h"
#include "tcd/reconcile/health/health_checks.h"
#include "tcd/reconcile/host/host_reports.h"
#include "tcd/reconcile/host/placer.h"
#include "tcd/reconcile/image/download_waits.h"
#include "tcd/reconcile/image/image_search.h"
#include "tcd/reconcile/inventory/listed_copies.h"
#include "tcd/reconcile/inventory/rollback_claims.h"
#include "tcd/reconcile/inventory/unknown_vms.h"
#include "tcd/reconcile/inventory/vm_search.h"
#include "tcd/reconcile/key/key_release.h"
#include "tcd/reconcile/key/launch_proofs.h"
#include "tcd/reconcile/migration/migrations.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/share/share_relay.h"
#include "tcd/reconcile/vm/grants.h"
#include "tcd/reconcile/vm/guest_control.h"
#include "tcd/reconcile/vm/shutdown_timer.h"

#include <stdlib.h>

/* To whom KEY_REISSUED released the key, and what for, the state says. */
static enum order_purpose reissue_purpose(const struct vm *vm)
{
    if (vm->state == VM_MIGRATING) {
        return ORDER_MIGRATE;
    }
    return vm->state == VM_LAUNCHING ? ORDER_LAUNCH : ORDER_READOPT;
}

static void on_decided(void *argument, const struct digest *id, enum command_kind kind,
                       enum status status, const struct outcome *outcome)
{
    struct reconciler *reconciler = argument;
    const struct registry *registry = context_registry(reconciler->context);
    const struct vm *vm = registry_vm(registry, id);

    if (kind == COMMAND_RESTART_AUTHORIZED) {
        fencing_restart_decided(reconciler->fencing);
    } else if (kind == COMMAND_MIGRATION_AUTHORIZED) {
        placer_release(reconciler->placer, id);
    }
    if (status != STATUS_OK || outcome->verdict != REFUSAL_NONE || !vm) {
        log_event(LOG_INFO, "vm-command-refused", "vm=%s kind=%s reason=\"%s\"",
                  hex_short(digest_view(id)).text, command_kind_name(kind),
                  outcome ? refusal_name(outcome->verdict) : status_text(status));
        return;
    }
    /* This only records a fact, so the grant that is on its way must not be sent again. */
    if (kind == COMMAND_VM_CPU_REPORTED) {
        return;
    }
    /* Whatever is to be decided now has not been proposed yet, and nobody was told of it. */
    throttle_set(reconciler->context, vm, THROTTLE_PROPOSAL, 0);
    if (kind != COMMAND_MIGRATION_REPORTED) {
        throttle_set(reconciler->context, vm, THROTTLE_MESSAGE, 0);
        throttle_set(reconciler->context, vm, THROTTLE_DESTINATION, 0);
    }
    if (kind == COMMAND_KEY_REISSUED) {
        key_release_begin(reconciler->keys, id, reissue_purpose(vm));
    } else if (kind == COMMAND_MIGRATION_AUTHORIZED) {
        key_release_begin(reconciler->keys, id, ORDER_MIGRATE);
    } else if (kind == COMMAND_RESTART_AUTHORIZED) {
        log_event(LOG_NOTICE, "vm-restarted", "vm=%s generation=%llu detail=\"%s\"",
                  hex_short(digest_view(&vm->id)).text, (unsigned long long)vm->generation,
                  vm->detail);
        fencing_back_off(reconciler->fencing, vm);
        key_release_begin(reconciler->keys, id, ORDER_LAUNCH);
        fencing_restart_next(reconciler->fencing);
    } else if (kind == COMMAND_VM_READOPTED || kind == COMMAND_OWNERSHIP_REVERTED) {
        key_release_begin(reconciler->keys, id, ORDER_READOPT);
    } else if (kind == COMMAND_GRANT_ISSUED) {
        grants_issued(reconciler->grants, vm);
    } else if (kind == COMMAND_MIGRATION_DONE || kind == COMMAND_MIGRATION_ABORTED) {
        migrations_send_decision(reconciler->context, vm);
    } else if (kind == COMMAND_SNAPSHOT_TAKEN || kind == COMMAND_DISK_TIDIED) {
        disk_commands_send_labels(reconciler->context, vm,
                                  snapshots_holder(registry, &vm->disk, vm->owner.node));
    }
    reconciler_visit(reconciler, id);
}

static void carry_out(struct reconciler *reconciler, const struct pending *pending)
{
    const struct vm *vm = pending->vm;
    const struct node *node = pending->node;

    schedule_visit(&reconciler->context->schedule, &vm->id, reconciler->context->now_ms);
    switch (pending->kind) {
    case PENDING_GRANT:
        grants_issue(reconciler->grants, vm, node);
        break;
    case PENDING_LAUNCH:
        /* A node that waits for the image has the key. Each further release is an audit entry. */
        if (!download_waits_detail(reconciler->downloads, vm)) {
            grants_launch(reconciler->grants, vm, node);
        }
        break;
    case PENDING_RESUME:
        grants_resume(reconciler->grants, vm, node);
        break;
    case PENDING_WITHDRAW:
        grants_withdraw(reconciler->grants, vm, node);
        break;
    case PENDING_PAUSE:
        grants_pause(reconciler->grants, vm, node);
        break;
    case PENDING_DESTROY:
        grants_destroy_copy(reconciler->grants, vm, node);
        break;
    case PENDING_STOP:
        guest_control_stop(reconciler->guests, vm, node);
        break;
    case PENDING_SUSPEND:
        guest_control_suspend(reconciler->guests, vm, node);
        break;
    case PENDING_FENCE:
        fencing_fence(reconciler->fencing, vm, node);
        break;
    case PENDING_REVERT:
        fencing_revert(reconciler->fencing, vm, node);
        break;
    case PENDING_RESTART:
        node = placer_improve(reconciler->placer, placement_demand_of(vm, NULL), node);
        fencing_restart(reconciler->fencing, vm, node);
        break;
    case PENDING_READOPT:
        listed_copies_readopt(reconciler->copies, vm, node);
        break;
    case PENDING_EVACUATE:
        migrations_evacuate(reconciler->migrations, vm, node);
        break;
    case PENDING_TICKET_SOURCE:
        migrations_drive_source(reconciler->migrations, vm, node);
        break;
    case PENDING_TICKET_DESTINATION:
        migrations_drive_destination(reconciler->migrations, vm, node);
        break;
    case PENDING_DONE:
        migrations_complete(reconciler->migrations, vm);
        break;
    case PENDING_ABORT:
        migrations_abort(reconciler->migrations, vm);
        break;
    case PENDING_ERASE:
        disk_cleanup_erase(reconciler->cleanup, pending->disk, node);
        break;
    case PENDING_SNAPSHOT:
        snapshot_jobs_start(reconciler->snapshots, pending->disk, node);
        break;
    case PENDING_ASSIGN:
        snapshot_jobs_assign(reconciler->snapshots, pending->disk, node);
        break;
    case PENDING_TIDY:
        snapshot_jobs_collect(reconciler->snapshots, pending->disk, node);
        break;
    case PENDING_KIND_COUNT:
        break;
    }
}

/* Returns when the VM is due again. */
static uint64_t reconcile_vm(struct reconciler *reconciler, const struct vm *vm)
{
    struct pending pending[PENDING_COUNT_MAX];
    /* This comes first, so that a VM that runs unknown to the state is not started again. */
    bool is_busy = rollback_claims_reconcile(reconciler->claims, vm);
    size_t count = pending_of_vm(context_registry(reconciler->context), vm, pending);
    uint64_t due_ms;

    is_busy |= count > 0;
    for (size_t i = 0; i < count; i++) {
        carry_out(reconciler, &pending[i]);
    }
    is_busy |= guest_control_reconcile(reconciler->guests, vm);
    is_busy |= guest_control_reconcile_owners(reconciler->guests, &vm->disk);
    due_ms = health_checks_reconcile(reconciler->health, vm);
    due_ms = min_u64(due_ms, backup_jobs_reconcile(reconciler->backups, vm));
    due_ms = min_u64(due_ms, backup_jobs_expire_replaced(reconciler->backups, vm));
    due_ms = min_u64(due_ms, shutdown_timer_reconcile(reconciler->context, vm));
    is_busy |= vm_search_reconcile(reconciler->search, vm);
    found_labels_reconcile(reconciler->labels, vm);
    for (unsigned i = 0; i < vm->disk_count; i++) {
        is_busy |= disk_search_reconcile(reconciler->disk_search, vm->disks[i]);
    }
    is_busy |= key_release_confirm_run(reconciler->keys, vm);
    return is_busy ? reconciler->context->now_ms : due_ms;
}

void reconciler_visit(struct reconciler *reconciler, const struct digest *vm_id)
{
    const struct vm *vm = registry_vm(context_registry(reconciler->context), vm_id);

    reconciler->context->now_ms = reconciler->context->clock_ms();
    if (vm && consensus_leads(reconciler->context->consensus)) {
        schedule_visit(&reconciler->context->schedule, &vm->id, reconcile_vm(reconciler, vm));
    }
}

void reconciler_applied(struct reconciler *reconciler, const struct command *command,
                        const struct outcome *outcome)
{
    if (outcome->verdict == REFUSAL_NONE && !outcome->repeated) {
        rollback_claims_applied(reconciler->claims, command);
    }
}

static void visit_now(void *reconciler, const struct digest *vm)
{
    reconciler_visit(reconciler, vm);
}

/* It is deleted, and none of its files are left to erase. */
static bool disk_is_gone(const struct disk *disk)
{
    return disk_is_deleted(disk) && !disk->is_to_erase && disk->leftover_count == 0;
}

static uint64_t visit_scheduled(void *argument, const struct digest *id)
{
    struct reconciler *reconciler = argument;
    const struct vm *vm = registry_vm(context_registry(reconciler->context), id);
    const uint64_t due_ms = vm ? reconcile_vm(reconciler, vm) : AGENDA_NEVER;
    const struct disk *disk;

    if (!vm || disk_is_gone(&vm->disk)) {
        record_maps_forget(reconciler->context, RECORD_PER_VM, id);
    }
    disk = registry_disk(context_registry(reconciler->context), id);
    if (!disk || disk_is_gone(disk)) {
        record_maps_forget(reconciler->context, RECORD_PER_DISK, id);
    } else {
        disk_cleanup_reconcile(reconciler->cleanup, disk);
        transfer_jobs_reconcile(reconciler->context, disk);
        if (disk->is_data && (disk_search_reconcile(reconciler->disk_search, disk) ||
                              guest_control_reconcile_owners(reconciler->guests, disk))) {
            return reconciler->context->now_ms;
        }
    }
    return due_ms;
}

void reconciler_tick(struct reconciler *reconciler, uint64_t now_ms)
{
    reconciler->context->now_ms = now_ms;
    share_waits_tick(reconciler->waits);
    share_relay_tick(reconciler->relay);
    vm_search_tick(reconciler->search);
    copy_requests_tick(reconciler->copy_requests);
    disk_listings_tick(reconciler->listings);
    schedule_tick(&reconciler->context->schedule, context_registry(reconciler->context), now_ms);
    checkpoints_tick(reconciler->checkpoints);
    host_reports_tick(reconciler->hosts);
    image_search_tick(reconciler->images);
}

/* --- connections to nodes --- */

/* Is there anything about this VM that the node at this place has yet to hear, or to be heard of?
 */
static bool is_unfinished(const struct reconciler *reconciler, const struct vm *vm)
{
    const struct registry *registry = context_registry(reconciler->context);
    struct pending pending[PENDING_COUNT_MAX];
    size_t count;

    if (vm->state == VM_MIGRATING || (vm->state == VM_RESUMING && vm->last_migration != 0)) {
        return true;
    }
    /* The answer does not depend on the search: a running VM is either evacuated or paused. */
    if (vm->peer.node == 0 && pending_seeks_place(registry, vm)) {
        return vm->state == VM_RUNNING;
    }
    count = pending_of_vm(registry, vm, pending);
    for (size_t i = 0; i < count; i++) {
        if (pending[i].kind == PENDING_STOP || pending[i].kind == PENDING_WITHDRAW ||
            pending[i].kind == PENDING_EVACUATE || pending[i].kind == PENDING_DESTROY ||
            (pending[i].kind == PENDING_PAUSE && !grants_is_paused(reconciler->grants, vm))) {
            return true;
        }
    }
    return false;
}

/* A quarantined or revoked node stays connected while its VMs' policies call for commands. */
static bool needs_connection(void *argument, uint64_t registration)
{
    const struct reconciler *reconciler = argument;
    const struct registry *registry = context_registry(reconciler->context);
    const struct node *node = registry_node_by_registration(registry, registration);
    const struct vm *vm;
    size_t cursor = 0;

    if (!node || node->standing == NODE_GOOD || !node->registration.live) {
        return false;
    }
    while ((vm = registry_node_vm_next(registry, node->id, &cursor))) {
        if ((vm->owner.registration == registration || vm->peer.registration == registration) &&
            is_unfinished(reconciler, vm)) {
            return true;
        }
    }
    return false;
}

static void on_resumed(void *argument, const struct node *node)
{
    struct reconciler *reconciler = argument;

    share_waits_forget(reconciler->waits, node);
    share_relay_forget(reconciler->relay, node);
    grants_node_reconnected(reconciler->grants, node);
}

static void resend_grant(void *reconciler, const struct vm *vm)
{
    grants_resend(((struct reconciler *)reconciler)->grants, vm);
}

struct node_vm_callbacks reconciler_callbacks(struct reconciler *reconciler)
{
    return (struct node_vm_callbacks){
        .on_message = node_messages_dispatch,
        .on_resumed = on_resumed,
        .needs_connection = needs_connection,
        .argument = reconciler,
    };
}

/* --- the parts --- */

struct reconciler *reconciler_new(const struct reconciler_config *config)
{
    struct reconciler *self = malloc(sizeof *self);
    struct reconcile_context *context = malloc(sizeof *context);

    ASSERT(self && context);
    *context = (struct reconcile_context){.consensus = config->consensus,
                                          .keyring = config->keyring,
                                          .nodes = config->nodes,
                                          .clock_ms = config->now_ms,
                                          .visit = visit_now,
                                          .on_decided = on_decided,
                                          .argument = self};
    schedule_init(&context->schedule, &(struct schedule_callbacks){visit_scheduled, resend_grant,
                                                                   config->now_ms, self});
    *self = (struct reconciler){.context = context, .tokens = config->tokens};
    throttle_init(context);
    jobs_init(context);
    self->services = share_services_new(context);
    self->waits = share_waits_new(context, self->services);
    self->relay = share_relay_new(context, self->waits);
    self->keys = key_release_new(context, self->waits);
    self->proofs = launch_proofs_new(context, self->keys);
    self->fencing = fencing_new(context, self->keys);
    self->unknown = unknown_vms_new(context);
    self->copies = listed_copies_new(context, self->unknown);
    self->claims = rollback_claims_new(context, self->copies);
    self->search = vm_search_new(context, self->copies);
    self->copy_requests = copy_requests_new(context);
    self->listings = disk_listings_new(context, self->copy_requests);
    self->disk_search = disk_search_new(context, self->listings);
    self->images = image_searches_new(context);
    self->downloads = download_waits_new(context, config->store_logins);
    self->labels = found_labels_new(context, self->search, self->disk_search);
    self->exports = export_jobs_new(context, config->store_logins);
    self->snapshots = snapshot_jobs_new(context, self->labels, self->exports);
    self->backups = backup_jobs_new(context, self->keys, config->store_logins);
    self->cleanup = disk_cleanup_new(context, self->exports, self->listings);
    self->checkpoints = checkpoints_new(context);
    self->hosts = host_reports_new(context);
    self->placer = placer_new(context);
    self->migrations = migrations_new(context, self->keys, self->snapshots, self->placer,
                                      self->waits, config->leases);
    self->grants = grants_new(context, self->keys);
    self->guests = guest_control_new(context);
    self->health = health_checks_new(context, self->migrations, self->waits);
    return self;
}

/* Callers that wait get the status. Afterwards no part owns any memory but its own struct. */
static void parts_clear(struct reconciler *reconciler, enum status status)
{
    record_maps_clear(reconciler->context, status);
    share_relay_clear(reconciler->relay, status);
    share_waits_clear(reconciler->waits, status);
    checkpoints_clear(reconciler->checkpoints);
    fencing_clear(reconciler->fencing);
    guest_control_clear(reconciler->guests);
    schedule_clear(&reconciler->context->schedule);
    unknown_vms_clear(reconciler->unknown);
    copy_requests_clear(reconciler->copy_requests, status);
    disk_listings_clear(reconciler->listings);
    host_reports_clear(reconciler->hosts, status);
    placer_clear(reconciler->placer);
    image_search_clear(reconciler->images, status);
    vm_search_clear(reconciler->search);
    rollback_claims_clear(reconciler->claims);
}

void reconciler_reset(struct reconciler *reconciler, uint64_t now_ms)
{
    parts_clear(reconciler, STATUS_NOT_LEADER);
    reconciler->context->now_ms = now_ms;
}

void reconciler_free(struct reconciler *reconciler)
{
    if (!reconciler) {
        return;
    }
    parts_clear(reconciler, STATUS_BUSY);
    share_services_free(reconciler->services);
    record_maps_free(reconciler->context);
    for (size_t i = 0; i < reconciler->context->part_count; i++) {
        free(reconciler->context->parts[i]);
    }
    free(reconciler->context);
    free(reconciler);
}
