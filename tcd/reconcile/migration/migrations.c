#include "tcd/reconcile/migration/migrations.h"

#include "lib/base/log.h"
#include "lib/base/message.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/migration/migration_report.h"
#include "lib/protocol/migration/migration_ticket.h"
#include "lib/transport/address.h"
#include "tcd/core/health/health.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/disk/disk_commands.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum {
    TICKET_REPEAT_MS = 1000, /* each receipt prolongs the ticket: well below its lifetime */
    KEY_AGAIN_MS = 60000,    /* without a word of the destination, which fetches an image first */
    DECIDE_AGAIN_MS = 1000,
    REISSUE_AGAIN_MS = 2000,
    /* When nobody says that it failed, but nothing comes of it either: until the destination is
     * ready; and from then on. */
    PREPARE_MAX_MS = 900000,
    OPEN_MAX_MS = 60000,
    OPEN_MAX_MS_PER_MIB = 40, /* of the guest's memory */
    STALL_MAX_MS = 60000,     /* for which the source may say that its disk comes no further */
    READY_SIZE_MAX = 512,     /* bytes of a MigrationReady */
    /* Of the lease of a quarantined source, which gets no other: enough to abort the migration and
     * to have the VM paused before nobody can be told any more. */
    RESERVE_OF_LEASE = 10,
};

struct migration_record {
    struct digest vm;
    uint64_t migration; /* the one that these times are about */
    uint64_t migration_since_ms, ready_since_ms, failed_ms, reported_ms[SIDE_COUNT];
    Tccp__MigrationProgress progress; /* the last that a source has reported */
    uint64_t advanced_ms;             /* when it had last sent more than before */
};

struct migrations {
    struct reconcile_context *context;
    struct key_release *keys;
    struct snapshot_jobs *snapshots;
    struct placer *placer;
    const struct share_waits *waits;
    const struct leases *leases;
    struct record_map *records;
};

struct migrations *migrations_new(struct reconcile_context *context, struct key_release *keys,
                                  struct snapshot_jobs *snapshots, struct placer *placer,
                                  const struct share_waits *waits, const struct leases *leases)
{
    struct migrations *migrations = context_allocate(context, sizeof *migrations);

    *migrations = (struct migrations){.context = context,
                                      .keys = keys,
                                      .snapshots = snapshots,
                                      .placer = placer,
                                      .waits = waits,
                                      .leases = leases};
    migrations->records =
        record_map_new(context, RECORD_PER_VM, sizeof(struct migration_record), NULL);
    return migrations;
}

static struct migration_record *record_get(struct migrations *migrations, const struct digest *vm)
{
    return record_map_get(migrations->records, vm);
}

/* --- tickets --- */

static enum status party_of(const struct node *node, struct migration_party *ret_party)
{
    const struct registration *registration = &node->registration;

    if (node->ek_name.size > sizeof ret_party->node ||
        registration->tk_sign_size != sizeof ret_party->tk_sign) {
        return STATUS_MALFORMED;
    }
    memcpy(ret_party->node, node->ek_name.bytes, node->ek_name.size);
    ret_party->node_size = node->ek_name.size;
    ret_party->registration = registration->id;
    memcpy(ret_party->tk_sign, registration->tk_sign, sizeof ret_party->tk_sign);
    memcpy(ret_party->tk_kem, registration->tk_kem, sizeof ret_party->tk_kem);
    return STATUS_OK;
}

/* From the state alone: both sides, and the next leader, see the same. */
static enum status make_ticket(const struct migrations *migrations, const struct vm *vm,
                               struct bytes *ret_ticket)
{
    const struct registry *registry = context_registry(migrations->context);
    const struct node *source = registry_node(registry, vm->owner.node);
    const struct node *destination = registry_node(registry, vm->peer.node);
    struct signer signer = keyring_signer(migrations->context->keyring);
    struct migration_ticket ticket = {.migration = vm->migration,
                                      .vm = vm->id,
                                      .generation = vm->generation,
                                      .lifetime_ms = vm->lifetime_ms};

    /* An agent of an earlier release refuses a ticket that has this field. */
    ticket.needs_vm_key = node_has(source, CAPABILITY_KEYED_MIGRATION) &&
                          node_has(destination, CAPABILITY_KEYED_MIGRATION);
    TRY(party_of(source, &ticket.parties[SIDE_SOURCE]));
    TRY(party_of(destination, &ticket.parties[SIDE_DESTINATION]));
    memcpy(ticket.nonces[SIDE_SOURCE], vm->source_nonce.bytes, MIGRATION_NONCE_SIZE);
    memcpy(ticket.nonces[SIDE_DESTINATION], vm->destination_nonce.bytes, MIGRATION_NONCE_SIZE);
    return migration_ticket_make(&ticket, authority_scope(migrations->context->keyring->authority),
                                 &signer, ret_ticket);
}

static void send_ticket(struct migrations *migrations, const struct vm *vm, const struct node *node)
{
    OWN(bytes) struct bytes ticket = {0};
    enum status status = make_ticket(migrations, vm, &ticket);

    if (status == STATUS_OK) {
        status = node_link_send(&migrations->context->nodes, node->registration.id,
                                TCCP__NODE_MESSAGE_KIND__MIGRATION_TICKET, bytes_view(&ticket));
    }
    if (status != STATUS_OK) {
        log_vm_failure("ticket-not-sent", &vm->id, status, NULL);
    }
}

/* --- what is decided --- */

static void propose_end(struct migrations *migrations, const struct vm *vm, enum command_kind kind,
                        const char *reason)
{
    const struct registry *registry = context_registry(migrations->context);
    struct command command = {.kind = kind};

    registry_rest_on_peer(registry_node(registry, vm->peer.node), &command.rests);
    command.migration.migration = vm->migration;
    (void)snprintf(command.migration.reason, sizeof command.migration.reason, "%s", reason);
    context_propose_as_is(migrations->context, vm, registry_node(registry, vm->owner.node),
                          &command);
}

static void propose_end_if_due(struct migrations *migrations, const struct vm *vm,
                               enum command_kind kind, const char *reason)
{
    if (throttle_allows(migrations->context, vm, THROTTLE_PROPOSAL, DECIDE_AGAIN_MS)) {
        propose_end(migrations, vm, kind, reason);
    }
}

/* Why it can be done no more, for people. */
static const char *abort_reason(const struct registry *registry, const struct vm *vm)
{
    const struct node *owner = registry_node(registry, vm->owner.node);
    const struct node *peer = registry_node(registry, vm->peer.node);

    if (vm->stop_requested) {
        return "the VM is to be stopped";
    }
    if (health_holds(vm)) {
        return "the VM is held for its health";
    }
    if (!owner->registration.live || owner->registration.id != vm->owner.registration) {
        return "the source has no lease any more";
    }
    if (!peer->registration.live || peer->registration.id != vm->peer.registration) {
        return "the destination has no lease any more";
    }
    return "source or destination may not have it any more";
}

static bool disk_is_stalled(const struct migrations *migrations, const struct vm *vm)
{
    const struct copy_status *copy = snapshot_jobs_copy(migrations->snapshots, &vm->disk);

    return copy && copy->progress.copied_size < copy->progress.size &&
           copy->reported_ms - copy->advanced_ms > STALL_MAX_MS;
}

/* Counted from when this leader saw it first, or from the last progress of its disk or memory. */
static bool takes_too_long(const struct migrations *migrations, struct migration_record *record,
                           const struct vm *vm)
{
    uint64_t memory_mib = vm->memory_size >> 20, since_ms;
    const struct copy_status *copy = snapshot_jobs_copy(migrations->snapshots, &vm->disk);

    if (record->migration != vm->migration) {
        record->migration = vm->migration;
        record->migration_since_ms = migrations->context->now_ms;
        record->ready_since_ms = record->failed_ms = 0;
        memset(record->reported_ms, 0, sizeof record->reported_ms);
    }
    if (share_waits_on(migrations->waits, vm, vm->owner.node) ||
        share_waits_on(migrations->waits, vm, vm->peer.node)) {
        record->migration_since_ms = migrations->context->now_ms;
        record->ready_since_ms = record->ready_since_ms ? migrations->context->now_ms : 0;
        return false;
    }
    since_ms = record->ready_since_ms;
    if (copy && copy->progress.copied_size > 0 && copy->advanced_ms > since_ms) {
        since_ms = copy->advanced_ms;
    }
    if (migrations_progress(migrations, vm) && record->advanced_ms > since_ms) {
        since_ms = record->advanced_ms;
    }
    if (since_ms == 0) {
        return migrations->context->now_ms - record->migration_since_ms > PREPARE_MAX_MS;
    }
    return migrations->context->now_ms - since_ms > OPEN_MAX_MS + memory_mib * OPEN_MAX_MS_PER_MIB;
}

/* A migration away from a quarantined node ends while that can still be told what to do instead. */
static bool lease_runs_out(const struct migrations *migrations, const struct vm *vm)
{
    const struct registry *registry = context_registry(migrations->context);
    uint64_t lease_ms = (uint64_t)registry_perimeter(registry)->lease_s * 1000;

    return registry_node(registry, vm->owner.node)->standing == NODE_QUARANTINED &&
           leases_left_ms(migrations->leases, vm->owner.registration, migrations->context->now_ms) <
               lease_ms / RESERVE_OF_LEASE;
}

void migrations_evacuate(struct migrations *migrations, const struct vm *vm,
                         const struct node *destination)
{
    const struct registry *registry = context_registry(migrations->context);
    const struct node *owner = registry_node(registry, vm->owner.node);
    const struct placement_demand demand = placement_demand_of(vm, owner);
    struct command command = {.kind = COMMAND_MIGRATION_AUTHORIZED};

    if (!throttle_allows(migrations->context, vm, THROTTLE_PROPOSAL, DECIDE_AGAIN_MS)) {
        return;
    }
    destination = placer_improve(migrations->placer, demand, destination);
    if (!context_reaches(migrations->context, destination) || lease_runs_out(migrations, vm)) {
        context_propose(migrations->context, vm, owner,
                        &(struct command){.kind = COMMAND_GRANT_WITHDRAWN});
        return;
    }
    placer_reserve(migrations->placer, &vm->id, destination, &demand);
    registry_rest_on_peer(destination, &command.rests);
    command.vm.lifetime_ms = (uint64_t)registry_perimeter(registry)->lease_s * 1000;
    entropy_fill(command.vm.pseudonym, sizeof command.vm.pseudonym);
    entropy_fill(command.vm.source_nonce.bytes, sizeof command.vm.source_nonce.bytes);
    entropy_fill(command.vm.destination_nonce.bytes, sizeof command.vm.destination_nonce.bytes);
    (void)snprintf(command.vm.detail, sizeof command.vm.detail, "%s",
                   registry_response_cause(vm, owner).text);
    context_propose(migrations->context, vm, owner, &command);
}

void migrations_drive_source(struct migrations *migrations, const struct vm *vm,
                             const struct node *node)
{
    if (lease_runs_out(migrations, vm)) {
        propose_end_if_due(migrations, vm, COMMAND_MIGRATION_ABORTED,
                           "the source is quarantined, and its lease nearly over");
    } else if (takes_too_long(migrations, record_get(migrations, &vm->id), vm)) {
        propose_end_if_due(migrations, vm, COMMAND_MIGRATION_ABORTED, "it takes too long");
    } else if (disk_is_stalled(migrations, vm)) {
        propose_end_if_due(migrations, vm, COMMAND_MIGRATION_ABORTED,
                           "the copy of its disk comes no further");
    } else if (throttle_allows(migrations->context, vm, THROTTLE_MESSAGE, TICKET_REPEAT_MS)) {
        /* Which disks it has, and which snapshots go along. */
        if (vm_disk_lasts(vm)) {
            (void)disk_commands_send_all(migrations->context, vm, node);
        }
        send_ticket(migrations, vm, node);
    }
}

void migrations_drive_destination(struct migrations *migrations, const struct vm *vm,
                                  const struct node *node)
{
    const struct sent_order *order = key_release_last(migrations->keys, vm);

    if (order->generation != vm->generation ||
        (!order->is_acknowledged &&
         migrations->context->now_ms - order->attempted_ms > KEY_AGAIN_MS)) {
        key_release_repeat(migrations->keys, vm, node, KEY_FOR_DESTINATION, REISSUE_AGAIN_MS);
    }
    /* The order first: the ticket means nothing to who does not expect the VM. */
    if (order->generation == vm->generation &&
        throttle_allows(migrations->context, vm, THROTTLE_DESTINATION, TICKET_REPEAT_MS)) {
        send_ticket(migrations, vm, node);
    }
}

void migrations_complete(struct migrations *migrations, const struct vm *vm)
{
    propose_end_if_due(migrations, vm, COMMAND_MIGRATION_DONE, "");
}

void migrations_abort(struct migrations *migrations, const struct vm *vm)
{
    propose_end_if_due(migrations, vm, COMMAND_MIGRATION_ABORTED,
                       abort_reason(context_registry(migrations->context), vm));
}

/* --- the decision, to both nodes --- */

static void send_decision(const struct reconcile_context *context, const struct vm *vm,
                          uint64_t node_id, struct view decision)
{
    const struct node *node = registry_node(context_registry(context), node_id);

    /* A node without a connection hears it when it is back: by its grant, or by the order to
     * destroy what it has. */
    if (node && node->registration.live &&
        node_link_send(&context->nodes, node->registration.id,
                       TCCP__NODE_MESSAGE_KIND__MIGRATION_DECISION, decision) != STATUS_OK) {
        log_vm_failure("decision-not-sent", &vm->id, STATUS_NOT_FOUND, NULL);
    }
}

void migrations_send_decision(const struct reconcile_context *context, const struct vm *vm)
{
    struct signer signer = keyring_signer(context->keyring);
    const struct migration_decision decision = {
        .verdict = vm->last_migration_done ? MIGRATION_IS_DONE : MIGRATION_IS_ABORTED,
        .migration = vm->last_migration,
        .vm = vm->id,
        .owner_registration = vm->owner.registration,
        .generation = vm->generation,
        .session = vm->session,
    };
    OWN(bytes) struct bytes bytes = {0};
    enum status status;

    if (vm->state != VM_RESUMING || vm->last_migration == 0) {
        return;
    }
    status = migration_decision_make(&decision, authority_scope(context->keyring->authority),
                                     &signer, &bytes);
    if (status != STATUS_OK) {
        log_vm_failure("decision-not-made", &vm->id, status, NULL);
        return;
    }
    send_decision(context, vm, vm->owner.node, bytes_view(&bytes));
    send_decision(context, vm, vm->peer.node, bytes_view(&bytes));
}

/* --- from nodes --- */

void migrations_progressed(struct migrations *migrations, const struct node *node,
                           const struct vm *vm, const Tccp__MigrationProgress *progress)
{
    struct migration_record *record = record_get(migrations, &vm->id);
    const Tccp__MigrationProgress *before = migrations_progress(migrations, vm);

    if (!progress || vm->state != VM_MIGRATING || progress->migration != vm->migration ||
        vm->owner.registration != node->registration.id) {
        return;
    }
    if (!before || progress->sent_size > before->sent_size) {
        record->advanced_ms = migrations->context->now_ms;
    }
    record->progress = *progress;
    /* Fields of a later release are freed with the report. */
    record->progress.base.n_unknown_fields = 0;
    record->progress.base.unknown_fields = NULL;
}

Tccp__MigrationProgress *migrations_progress(const struct migrations *migrations,
                                             const struct vm *vm)
{
    const uint64_t migration = vm->migration ? vm->migration : vm->last_migration;
    struct migration_record *record =
        migration ? record_map_find(migrations->records, &vm->id) : NULL;

    return record && record->progress.migration == migration ? &record->progress : NULL;
}

void migrations_failed(struct migrations *migrations, const struct node *node, const struct vm *vm,
                       const char *detail)
{
    const bool is_source = vm->owner.registration == node->registration.id;
    struct migration_record *record = record_get(migrations, &vm->id);
    char reason[CORE_DETAIL_LENGTH_MAX + 1];

    if (vm->state != VM_MIGRATING ||
        (!is_source && vm->peer.registration != node->registration.id) ||
        !context_is_due(migrations->context, &record->failed_ms, DECIDE_AGAIN_MS)) {
        return;
    }
    (void)snprintf(reason, sizeof reason, "%s: %.*s", is_source ? "source" : "destination",
                   (int)sizeof reason - 32, detail);
    propose_end(migrations, vm, COMMAND_MIGRATION_ABORTED, reason);
}

static enum status handle_report(struct migrations *migrations, const struct node *node,
                                 struct view message, struct digest *ret_vm,
                                 struct refusal *ret_refusal)
{
    OWN(public_key) struct public_key *tk_sign = NULL;
    struct migration_report_expectation expectation = {
        .scope = *authority_scope(migrations->context->keyring->authority)};
    struct command command = {.kind = COMMAND_MIGRATION_REPORTED};
    struct migration_report report;
    uint64_t migration;
    const struct vm *vm;

    TRY(migration_report_peek(message, &migration, ret_refusal));
    vm = registry_vm_by_migration(context_registry(migrations->context), migration);
    if (!vm) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "migration %" PRIu64 " is not open",
                      migration);
    }
    *ret_vm = vm->id;
    if (node->registration.id != vm->owner.registration &&
        node->registration.id != vm->peer.registration) {
        return refuse(ret_refusal, REFUSAL_REGISTRATION, "the ticket is another's");
    }
    expectation.side =
        node->registration.id == vm->owner.registration ? SIDE_SOURCE : SIDE_DESTINATION;
    TRY(public_key_parse((struct view){node->registration.tk_sign, node->registration.tk_sign_size},
                         &tk_sign));
    expectation.tk_sign = tk_sign;
    expectation.migration = migration;
    expectation.vm = vm->id;
    expectation.generation = vm->generation;
    TRY(migration_report_check(message, &expectation, &report, ret_refusal));
    command.migration.migration = migration;
    command.migration.side = report.side;
    command.migration.session = report.session;
    command.migration.configuration = report.configuration;
    if (vm_disk_lasts(vm)) {
        command.migration.disk = report.disk;
    }
    /* Below that level no entry of the log may name one. */
    if (registry_level(context_registry(migrations->context)) >= LEVEL_SECOND_DISKS) {
        command.migration.seconds = report.second_disks;
    }
    if (!vm->reported[command.migration.side] &&
        context_is_due(migrations->context,
                       &record_get(migrations, &vm->id)->reported_ms[report.side],
                       DECIDE_AGAIN_MS)) {
        context_propose_as_is(migrations->context, vm, node, &command);
    }
    return STATUS_OK;
}

void migrations_receive_report(struct migrations *migrations, const struct node *node,
                               struct view message)
{
    struct digest vm = {{0}};
    struct refusal refusal = {0};
    enum status status = handle_report(migrations, node, message, &vm, &refusal);

    if (status != STATUS_OK) {
        log_vm_failure("migration-report-refused", &vm, status, &refusal);
    }
}

static enum status ready_forward(const struct migrations *migrations, const struct vm *vm,
                                 Tccp__MigrationReady *ready)
{
    OWN(bytes) struct bytes message = {0};

    ready->max_pause_ms = launch_policy_max_pause_ms(&vm->policy);
    TRY(protobuf_pack(&ready->base, READY_SIZE_MAX, &message));
    return node_link_send(&migrations->context->nodes, vm->owner.registration,
                          TCCP__NODE_MESSAGE_KIND__MIGRATION_READY, bytes_view(&message));
}

void migrations_receive_ready(struct migrations *migrations, const struct node *node,
                              struct view message)
{
    OWN(message)
    Tccp__MigrationReady *ready = (Tccp__MigrationReady *)protobuf_unpack(
        &tccp__migration_ready__descriptor, message, READY_SIZE_MAX);
    const struct vm *vm =
        ready ? registry_vm_by_migration(context_registry(migrations->context), ready->migration)
              : NULL;
    struct migration_record *record;
    struct address address;

    if (!vm || vm->peer.registration != node->registration.id ||
        address_parse(ready->address, &address) != STATUS_OK || address.is_unix ||
        address.port == 0) {
        log_event(LOG_NOTICE, "migration-ready-ignored", "node=%s", node->name.text);
    } else {
        record = record_get(migrations, &vm->id);
        key_release_acknowledged(migrations->keys, vm);
        if (record->migration == vm->migration && record->ready_since_ms == 0) {
            record->ready_since_ms = migrations->context->now_ms;
        }
        if (ready_forward(migrations, vm, ready) != STATUS_OK) {
            /* It comes again with the next ticket. */
            log_vm_failure("ready-not-sent", &vm->id, STATUS_NOT_FOUND, NULL);
        }
    }
}
