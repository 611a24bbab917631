/* Live migrations, as the coordinator leads them: tickets to both sides, their reports, the
 * decision (docs/internals/protocol.md, section 5). See vm_orders.h. */
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/migration/migration_report.h"
#include "lib/transport/address.h"
#include "tcd/core/health/health.h"
#include "tcd/reconcile/vm_orders_internal.h"

#include "proto/node.pb-c.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    TICKET_REPEAT_MS = 1000, /* each receipt prolongs the ticket: well below its lifetime */
    KEY_AGAIN_MS = 60000,    /* without a word of the destination, which fetches an image first */
    DECIDE_AGAIN_MS = 1000,
    TELL_AGAIN_MS = 2000,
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
static enum status make_ticket(const struct vm_orders *orders, const struct vm *vm,
                               struct bytes *ret_ticket)
{
    const struct registry *registry = vm_orders_registry(orders);
    const struct node *source = registry_node(registry, vm->owner.node);
    const struct node *destination = registry_node(registry, vm->peer.node);
    struct signer signer = keyring_signer(orders->config.keyring);
    struct migration_ticket ticket = {.migration = vm->migration,
                                      .vm = vm->id,
                                      .generation = vm->generation,
                                      .lifetime_ms = vm->lifetime_ms};

    /* An agent of an earlier release refuses a ticket that has this field. */
    ticket.needs_vm_key =
        source->registration.keyed_migration && destination->registration.keyed_migration;
    TRY(party_of(source, &ticket.parties[SIDE_SOURCE]));
    TRY(party_of(destination, &ticket.parties[SIDE_DESTINATION]));
    memcpy(ticket.nonces[SIDE_SOURCE], vm->source_nonce.bytes, MIGRATION_NONCE_SIZE);
    memcpy(ticket.nonces[SIDE_DESTINATION], vm->destination_nonce.bytes, MIGRATION_NONCE_SIZE);
    return migration_ticket_make(&ticket, authority_scope(orders->config.keyring->authority),
                                 &signer, ret_ticket);
}

static void send_ticket(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    OWN(bytes) struct bytes ticket = {0};
    enum status status = make_ticket(orders, vm, &ticket);

    if (status == STATUS_OK) {
        status = node_link_send(&orders->config.nodes, node->registration.id,
                                TCCP__NODE_MESSAGE_KIND__MIGRATION_TICKET, bytes_view(&ticket));
    }
    if (status != STATUS_OK) {
        vm_orders_log_failure("ticket-not-sent", &vm->id, status, NULL);
    }
}

/* --- what is decided --- */

static void propose_end(struct vm_orders *orders, const struct vm *vm, enum command_kind kind,
                        const char *reason)
{
    const struct registry *registry = vm_orders_registry(orders);
    struct command command = {.kind = kind};

    registry_rest_on_peer(registry_node(registry, vm->peer.node), &command.rests);
    command.migration.migration = vm->migration;
    (void)snprintf(command.migration.reason, sizeof command.migration.reason, "%s", reason);
    vm_orders_propose_on(orders, vm, registry_node(registry, vm->owner.node), &command);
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

static bool disk_is_stalled(const struct vm_orders *orders, const struct vm *vm)
{
    const struct copy_news *copy = vm_snapshots_copy_news(orders, &vm->disk);

    return copy && copy->progress.copied_size < copy->progress.size &&
           copy->heard_ms - copy->advanced_ms > STALL_MAX_MS;
}

/* Counted from when this leader saw it first, or from the last progress of its disk or memory. */
static bool takes_too_long(const struct vm_orders *orders, struct order_state *state,
                           const struct vm *vm)
{
    uint64_t memory_mib = vm->memory_size / (1024 * 1024), since_ms;
    const struct copy_news *copy = vm_snapshots_copy_news(orders, &vm->disk);

    if (state->migration != vm->migration) {
        state->migration = vm->migration;
        state->migration_since_ms = orders->now_ms;
        state->ready_since_ms = state->failed_ms = 0;
        memset(state->reported_ms, 0, sizeof state->reported_ms);
    }
    since_ms = state->ready_since_ms;
    if (copy && copy->progress.copied_size > 0 && copy->advanced_ms > since_ms) {
        since_ms = copy->advanced_ms;
    }
    if (vm_orders_migration_progress(orders, vm) && state->transfer->advanced_ms > since_ms) {
        since_ms = state->transfer->advanced_ms;
    }
    if (since_ms == 0) {
        return orders->now_ms - state->migration_since_ms > PREPARE_MAX_MS;
    }
    return orders->now_ms - since_ms > OPEN_MAX_MS + memory_mib * OPEN_MAX_MS_PER_MIB;
}

/* A migration away from a quarantined node ends while that can still be told what to do instead. */
static bool lease_runs_out(const struct vm_orders *orders, const struct vm *vm)
{
    const struct registry *registry = vm_orders_registry(orders);
    uint64_t lease_ms = (uint64_t)registry_perimeter(registry)->lease_s * 1000;

    return registry_node(registry, vm->owner.node)->standing == NODE_QUARANTINED &&
           leases_left_ms(orders->config.leases, vm->owner.registration, orders->now_ms) <
               lease_ms / RESERVE_OF_LEASE;
}

void vm_migrations_evacuate(struct vm_orders *orders, struct order_state *state,
                            const struct vm *vm, const struct node *destination)
{
    const struct registry *registry = vm_orders_registry(orders);
    const struct node *owner = registry_node(registry, vm->owner.node);
    struct command command = {.kind = COMMAND_MIGRATION_AUTHORIZED};

    if (!vm_orders_is_due(orders, &state->proposed_ms, DECIDE_AGAIN_MS)) {
        return;
    }
    if (!node_link_reaches(&orders->config.nodes, destination->registration.id) ||
        lease_runs_out(orders, vm)) {
        vm_orders_propose(orders, vm, owner, &(struct command){.kind = COMMAND_GRANT_WITHDRAWN});
        return;
    }
    registry_rest_on_peer(destination, &command.rests);
    command.vm.lifetime_ms = (uint64_t)registry_perimeter(registry)->lease_s * 1000;
    entropy_fill(command.vm.pseudonym, sizeof command.vm.pseudonym);
    entropy_fill(command.vm.source_nonce.bytes, sizeof command.vm.source_nonce.bytes);
    entropy_fill(command.vm.destination_nonce.bytes, sizeof command.vm.destination_nonce.bytes);
    (void)snprintf(command.vm.detail, sizeof command.vm.detail, "%s",
                   registry_response_cause(vm, owner).text);
    vm_orders_propose(orders, vm, owner, &command);
}

void vm_migrations_carry_out(struct vm_orders *orders, struct order_state *state,
                             const struct pending *pending)
{
    const struct vm *vm = pending->vm;

    switch (pending->kind) {
    case PENDING_TICKET_SOURCE:
        if (lease_runs_out(orders, vm)) {
            if (vm_orders_is_due(orders, &state->proposed_ms, DECIDE_AGAIN_MS)) {
                propose_end(orders, vm, COMMAND_MIGRATION_ABORTED,
                            "the source is quarantined, and its lease nearly over");
            }
        } else if (takes_too_long(orders, state, vm)) {
            if (vm_orders_is_due(orders, &state->proposed_ms, DECIDE_AGAIN_MS)) {
                propose_end(orders, vm, COMMAND_MIGRATION_ABORTED, "it takes too long");
            }
        } else if (disk_is_stalled(orders, vm)) {
            if (vm_orders_is_due(orders, &state->proposed_ms, DECIDE_AGAIN_MS)) {
                propose_end(orders, vm, COMMAND_MIGRATION_ABORTED,
                            "the copy of its disk comes no further");
            }
        } else if (vm_orders_is_due(orders, &state->told_ms, TICKET_REPEAT_MS)) {
            /* Which disks it has, and which snapshots go along. */
            if (vm_disk_lasts(vm)) {
                (void)vm_disks_tell_all(orders, vm, pending->node);
            }
            send_ticket(orders, vm, pending->node);
        }
        break;
    case PENDING_TICKET_DESTINATION:
        if ((state->released_generation != vm->generation ||
             (!state->is_ready && orders->now_ms - state->sent_ms > KEY_AGAIN_MS)) &&
            node_link_reaches(&orders->config.nodes, pending->node->registration.id) &&
            vm_orders_is_due(orders, &state->sent_ms, TELL_AGAIN_MS)) {
            vm_orders_propose(
                orders, vm, pending->node,
                &(struct command){.kind = COMMAND_KEY_REISSUED, .vm = {.destination = true}});
        }
        /* The order first: the ticket means nothing to who does not expect the VM. */
        if (state->released_generation == vm->generation &&
            vm_orders_is_due(orders, &state->told_peer_ms, TICKET_REPEAT_MS)) {
            send_ticket(orders, vm, pending->node);
        }
        break;
    case PENDING_DONE:
        if (vm_orders_is_due(orders, &state->proposed_ms, DECIDE_AGAIN_MS)) {
            propose_end(orders, vm, COMMAND_MIGRATION_DONE, "");
        }
        break;
    case PENDING_ABORT:
        if (vm_orders_is_due(orders, &state->proposed_ms, DECIDE_AGAIN_MS)) {
            propose_end(orders, vm, COMMAND_MIGRATION_ABORTED,
                        abort_reason(vm_orders_registry(orders), vm));
        }
        break;
    case PENDING_LAUNCH:
    case PENDING_GRANT:
    case PENDING_RESUME:
    case PENDING_READOPT:
    case PENDING_FENCE:
    case PENDING_STOP:
    case PENDING_REVERT:
    case PENDING_DESTROY:
    case PENDING_EVACUATE:
    case PENDING_WITHDRAW:
    case PENDING_PAUSE:
    case PENDING_SUSPEND:
    case PENDING_RESTART:
    case PENDING_ERASE:
    case PENDING_SNAPSHOT:
    case PENDING_ASSIGN:
    case PENDING_TIDY:
    case PENDING_KIND_COUNT:
        ASSERT(!"a step of a migration");
    }
}

/* --- the decision, to both nodes --- */

static void send_decision(const struct vm_orders *orders, const struct vm *vm, uint64_t node_id,
                          struct view decision)
{
    const struct node *node = registry_node(vm_orders_registry(orders), node_id);

    /* A node without a connection hears it when it is back: by its grant, or by the order to
     * destroy what it has. */
    if (node && node->registration.live &&
        node_link_send(&orders->config.nodes, node->registration.id,
                       TCCP__NODE_MESSAGE_KIND__MIGRATION_DECISION, decision) != STATUS_OK) {
        vm_orders_log_failure("decision-not-sent", &vm->id, STATUS_NOT_FOUND, NULL);
    }
}

void vm_migrations_tell(const struct vm_orders *orders, const struct vm *vm)
{
    struct signer signer = keyring_signer(orders->config.keyring);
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
    status = migration_decision_make(&decision, authority_scope(orders->config.keyring->authority),
                                     &signer, &bytes);
    if (status != STATUS_OK) {
        vm_orders_log_failure("decision-not-made", &vm->id, status, NULL);
        return;
    }
    send_decision(orders, vm, vm->owner.node, bytes_view(&bytes));
    send_decision(orders, vm, vm->peer.node, bytes_view(&bytes));
}

/* --- from nodes --- */

void vm_migrations_progressed(struct vm_orders *orders, const struct node *node,
                              const struct vm *vm, const Tccp__MigrationProgress *progress)
{
    struct order_state *state = vm_orders_state(orders, &vm->id);
    const Tccp__MigrationProgress *before = vm_orders_migration_progress(orders, vm);

    if (!progress || vm->state != VM_MIGRATING || progress->migration != vm->migration ||
        vm->owner.registration != node->registration.id) {
        return;
    }
    if (!state->transfer) {
        state->transfer = calloc(1, sizeof *state->transfer);
        ASSERT(state->transfer);
    }
    if (!before || progress->sent_size > before->sent_size) {
        state->transfer->advanced_ms = orders->now_ms;
    }
    state->transfer->progress = *progress;
    /* Fields of a later release are freed with the report. */
    state->transfer->progress.base.n_unknown_fields = 0;
    state->transfer->progress.base.unknown_fields = NULL;
}

Tccp__MigrationProgress *vm_orders_migration_progress(const struct vm_orders *orders,
                                                      const struct vm *vm)
{
    const uint64_t migration = vm->migration ? vm->migration : vm->last_migration;
    const struct order_state *state = migration ? table_find(&orders->table, &vm->id) : NULL;

    return state && state->transfer && state->transfer->progress.migration == migration
               ? &state->transfer->progress
               : NULL;
}

void vm_migrations_failed(struct vm_orders *orders, const struct node *node, const struct vm *vm,
                          const char *detail)
{
    const bool is_source = vm->owner.registration == node->registration.id;
    struct order_state *state = vm_orders_state(orders, &vm->id);
    char reason[CORE_DETAIL_LENGTH_MAX + 1];

    if (vm->state != VM_MIGRATING ||
        (!is_source && vm->peer.registration != node->registration.id) ||
        !vm_orders_is_due(orders, &state->failed_ms, DECIDE_AGAIN_MS)) {
        return;
    }
    (void)snprintf(reason, sizeof reason, "%s: %.*s", is_source ? "source" : "destination",
                   (int)sizeof reason - 32, detail);
    propose_end(orders, vm, COMMAND_MIGRATION_ABORTED, reason);
}

static enum status take_report(struct vm_orders *orders, const struct node *node,
                               struct view message, struct digest *ret_vm,
                               struct refusal *ret_refusal)
{
    OWN(public_key) struct public_key *tk_sign = NULL;
    struct migration_report_expectation expectation = {
        .scope = *authority_scope(orders->config.keyring->authority)};
    struct command command = {.kind = COMMAND_MIGRATION_REPORTED};
    struct migration_report report;
    uint64_t migration;
    const struct vm *vm;

    TRY(migration_report_peek(message, &migration, ret_refusal));
    vm = registry_vm_by_migration(vm_orders_registry(orders), migration);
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
    if (registry_level(vm_orders_registry(orders)) >= LEVEL_SECOND_DISKS) {
        command.migration.seconds = report.second_disks;
    }
    if (!vm->reported[command.migration.side] &&
        vm_orders_is_due(orders, &vm_orders_state(orders, &vm->id)->reported_ms[report.side],
                         DECIDE_AGAIN_MS)) {
        vm_orders_propose_on(orders, vm, node, &command);
    }
    return STATUS_OK;
}

void vm_orders_migration_report(struct vm_orders *orders, const struct node *node,
                                struct view message)
{
    struct digest vm = {{0}};
    struct refusal refusal = {0};
    enum status status = take_report(orders, node, message, &vm, &refusal);

    if (status != STATUS_OK) {
        vm_orders_log_failure("migration-report-refused", &vm, status, &refusal);
    }
}

static enum status ready_forward(const struct vm_orders *orders, const struct vm *vm,
                                 Tccp__MigrationReady *ready)
{
    OWN(bytes) struct bytes message = {0};

    ready->max_pause_ms = launch_policy_max_pause_ms(&vm->policy);
    TRY(protobuf_pack(&ready->base, READY_SIZE_MAX, &message));
    return node_link_send(&orders->config.nodes, vm->owner.registration,
                          TCCP__NODE_MESSAGE_KIND__MIGRATION_READY, bytes_view(&message));
}

void vm_orders_migration_ready(struct vm_orders *orders, const struct node *node,
                               struct view message)
{
    Tccp__MigrationReady *ready = (Tccp__MigrationReady *)protobuf_unpack(
        &tccp__migration_ready__descriptor, message, READY_SIZE_MAX);
    const struct vm *vm =
        ready ? registry_vm_by_migration(vm_orders_registry(orders), ready->migration) : NULL;
    struct order_state *state;
    struct address address;

    if (!vm || vm->peer.registration != node->registration.id ||
        address_parse(ready->address, &address) != STATUS_OK || address.is_unix ||
        address.port == 0) {
        log_event(LOG_NOTICE, "migration-ready-ignored", "node=%s", node->name.text);
    } else {
        state = vm_orders_state(orders, &vm->id);
        state->is_ready = true;
        if (state->migration == vm->migration && state->ready_since_ms == 0) {
            state->ready_since_ms = orders->now_ms;
        }
        if (ready_forward(orders, vm, ready) != STATUS_OK) {
            /* It comes again with the next ticket. */
            vm_orders_log_failure("ready-not-sent", &vm->id, STATUS_NOT_FOUND, NULL);
        }
    }
    if (ready) {
        tccp__migration_ready__free_unpacked(ready, NULL);
    }
}
