/* What nodes say of VMs, and the proof that a customer gets of it. See vm_orders.h. */
#include "lib/base/cpu_description.h"
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/perimeter/closed_members.h"
#include "lib/protocol/vm/launch_request.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/index.h"
#include "tcd/core/vm/pending.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/reconcile/vm_orders_internal.h"

#include "proto/node.pb-c.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    DETAIL_SIZE = 160,
    READOPT_AGAIN_MS = 2000,
    VM_REPORT_SIZE_MAX = 8192,
    COPY_COUNT_MAX = 4096, /* of one node: each is compared with each that it had before */
};

/* --- launched --- */

/* What the launch's report and proof need, while the leaf of its commit is the last one of the log.
 */
struct launch_commit {
    struct vm_orders *orders;
    struct launched launched;
    struct digest measurement;
    struct bytes measurement_bytes;
};

static void commit_free(struct launch_commit *commit)
{
    bytes_free(&commit->measurement_bytes);
    free(commit);
}

static enum status keep_proof(const struct launch_commit *commit, const struct outcome *outcome)
{
    struct vm_orders *orders = commit->orders;
    const struct registry *registry = vm_orders_registry(orders);
    const struct vm *vm = registry_vm(registry, &commit->launched.vm);
    struct order_state *state = vm_orders_state(orders, &vm->id);
    struct digest mac_digest = sha256(digest_view(&commit->launched.proof));
    size_t last = outcome->leaf_count - 1;

    ASSERT(outcome->leaf_count > 0);
    bytes_free(&state->leaf);
    bytes_free(&state->measurement);
    state->has_proof = false;
    state->inclusion = state->inclusion ?: malloc(sizeof *state->inclusion);
    if (!state->inclusion) {
        return STATUS_NO_MEMORY;
    }
    TRY(bytes_copy(outcome->leaves[last], &state->leaf));
    TRY(bytes_copy(bytes_view(&commit->measurement_bytes), &state->measurement));
    state->launched = commit->launched;
    state->report = (struct launch_report){
        .fields = {.vm = vm->id,
                   .generation = vm->generation,
                   .image = vm->image,
                   .policy = state->policy},
        .measurement = commit->measurement,
        .proof = mac_digest,
        .development = registry_perimeter(registry)->development,
        .leaf_index = outcome->leaf_index + last,
        .tree_size = registry_audit(registry)->size,
        .root = merkle_root(registry_audit(registry)),
    };
    memcpy(state->report.fields.pseudonym, vm->pseudonym, sizeof vm->pseudonym);
    memcpy(state->report.fields.nonce, state->nonce, VM_NONCE_SIZE);
    TRY(machine_last_leaf_proof(orders->config.consensus->machine, state->report.leaf_index,
                                state->inclusion));
    state->has_proof = true;
    return STATUS_OK;
}

static void launch_committed(void *argument, enum status status, const struct outcome *outcome)
{
    struct launch_commit *commit = argument;

    if (status == STATUS_OK && outcome->verdict == REFUSAL_NONE) {
        log_event(LOG_NOTICE, "launched", "vm=%s generation=%llu",
                  hex_short(digest_view(&commit->launched.vm)).text,
                  (unsigned long long)commit->launched.generation);
        status = keep_proof(commit, outcome);
    }
    if (status != STATUS_OK) {
        vm_orders_log_failure("launch-not-committed", &commit->launched.vm, status, NULL);
    }
    commit_free(commit);
}

static enum status take_launched(struct vm_orders *orders, const struct node *node,
                                 struct view message, struct digest *ret_vm,
                                 struct refusal *ret_refusal)
{
    OWN(launch_request) struct launch_request request = {0};
    OWN(public_key) struct public_key *tk_sign = NULL;
    struct launched_expectation expectation = {
        .scope = *authority_scope(orders->config.keyring->authority)};
    struct command command = {.kind = COMMAND_LAUNCHED};
    struct launch_commit *commit;
    const struct vm *vm;
    enum status status;

    TRY(launched_peek(message, ret_vm, ret_refusal));
    vm = registry_vm(vm_orders_registry(orders), ret_vm);
    if (!vm || vm->owner.registration != node->registration.id) {
        return refuse(ret_refusal, REFUSAL_REGISTRATION, "this registration does not own the VM");
    }
    /* A node repeats its reports to a new leader, which has sent no order that they could answer.
     */
    if (digest_is_zero(&vm_orders_state(orders, ret_vm)->order)) {
        return STATUS_OK;
    }
    TRY(launch_request_parse(bytes_view(&vm->request), &request, ret_refusal));
    TRY(public_key_parse((struct view){node->registration.tk_sign, node->registration.tk_sign_size},
                         &tk_sign));
    expectation.tk_sign = tk_sign;
    expectation.order = vm_orders_state(orders, ret_vm)->order;
    expectation.vm = vm->id;
    expectation.generation = vm->generation;
    expectation.registration = node->registration.id;
    expectation.disk = request.manifest.disk.digest;
    expectation.kernel = request.manifest.kernel.digest;
    expectation.initrd = request.manifest.initrd.digest;
    if (vm_orders_state(orders, ret_vm)->has_proof &&
        digest_equal(&vm_orders_state(orders, ret_vm)->launched.order, &expectation.order)) {
        return STATUS_OK; /* said again, on another connection */
    }
    commit = calloc(1, sizeof *commit);
    if (!commit) {
        return STATUS_NO_MEMORY;
    }
    commit->orders = orders;
    status =
        launched_check(message, &expectation, &commit->launched, &commit->measurement, ret_refusal);
    if (status == STATUS_OK) {
        status =
            startup_measurement_build(&commit->launched.measurement, &commit->measurement_bytes);
    }
    if (status != STATUS_OK) {
        commit_free(commit);
        return status;
    }
    registry_rest(vm_orders_registry(orders), &command.rests);
    registry_rest_on_node(node, &command.rests);
    command.rests.generation = vm->generation;
    command.vm.vm = vm->id;
    command.vm.measurement = commit->measurement;
    command.vm.proof = sha256(digest_view(&commit->launched.proof));
    consensus_propose(orders->config.consensus, &command, launch_committed, commit);
    return STATUS_OK;
}

void vm_orders_launched(struct vm_orders *orders, const struct node *node, struct view message)
{
    struct digest vm = {{0}};
    struct refusal refusal = {0};
    enum status status = take_launched(orders, node, message, &vm, &refusal);

    if (status != STATUS_OK) {
        vm_orders_log_failure("launch-report-refused", &vm, status, &refusal);
    }
}

/* For people, and from outside: what the state does not take is not to cost the report. */
static void take_detail(const char *source, char *detail, size_t size)
{
    (void)snprintf(detail, size, "%.*s", DETAIL_SIZE, *source ? source : "its node gave no reason");
    for (char *at = detail; *at; at++) {
        if ((uint8_t)*at < 0x20 || *at == 0x7f) {
            *at = ' ';
        }
    }
}

static void take_paused(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    if (vm->owner.registration == node->registration.id && vm->state == VM_PAUSED) {
        vm_orders_state(orders, &vm->id)->paused_generation = vm->generation;
        log_event(LOG_NOTICE, "vm-paused", "vm=%s node=%s", hex_short(digest_view(&vm->id)).text,
                  node->name.text);
    }
}

/* The operator can make an ordinary node say anything. A closed node that loses the profile is
 * still believed under the registration that has the VM's key. */
static bool is_credible(const struct vm *vm, const struct node *node)
{
    return !launch_policy_needs_closed_hosts(&vm->policy) ||
           (node_traits(node) >> TRAIT_HOST_PROFILE & 1) ||
           (vm->owner.registration == node->registration.id && !vm_has_ended(vm));
}

static void take_end(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                     const Tccp__VmReport *report)
{
    struct command command = {.kind = COMMAND_VM_STOPPED};
    struct told_number *listed = &vm_orders_state(orders, &vm->id)->listed;

    /* The state ignores this report for a lost VM, whose copy must not be readopted afterwards. */
    if (vm->state == VM_LOST && listed->number == node->registration.id) {
        *listed = (struct told_number){0};
    }
    command.vm.cause = report->event == TCCP__VM_EVENT__VM_EVENT_ENDED ? STOP_ENDED : STOP_FAILED;
    take_detail(report->detail, command.vm.detail, sizeof command.vm.detail);
    if (vm_has_setup(vm) && report->last_words.len <= CORE_LAST_WORDS_SIZE_MAX) {
        command.vm.last_words = protobuf_view(report->last_words);
    }
    if (is_credible(vm, node)) {
        vm_disks_take_end(vm, report, &command);
        command.vm.saved_generation = suspension_is_supported(vm) ? report->saved_generation : 0;
        if (command.vm.cause == STOP_FAILED &&
            suspension_may_be_found(vm, report->saved_generation)) {
            command.kind = COMMAND_VM_MEMORY_FOUND;
        }
    }
    vm_orders_propose(orders, vm, node, &command);
}

static void take_suspend_failure(struct vm_orders *orders, const struct vm *vm,
                                 const struct node *node, const Tccp__VmReport *report)
{
    struct command command = {.kind = COMMAND_VM_SUSPEND_FAILED};

    if (suspension_is_supported(vm)) {
        take_detail(report->detail, command.vm.detail, sizeof command.vm.detail);
        vm_orders_propose(orders, vm, node, &command);
    }
}

static bool take_cpu(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                     struct view cpu)
{
    struct command command = {.kind = COMMAND_VM_CPU_REPORTED, .vm.cpu = cpu};

    /* Nodes repeat the report on each new connection. */
    if (view_equal(cpu, vm->cpu.description)) {
        return true;
    }
    if (registry_level(vm_orders_registry(orders)) < LEVEL_CPU_RECORDS ||
        !cpu_description_is_valid(cpu)) {
        return false;
    }
    vm_orders_propose(orders, vm, node, &command);
    return true;
}

/* Of the VM's present generation; the state machine decides whether this registration may say so.
 * False: there is no such event, or no such disk. */
static bool take_event(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                       const Tccp__VmReport *report)
{
    const struct disk *disk = vm_disks_named(vm, report);
    char detail[CORE_DETAIL_LENGTH_MAX + 1];

    /* An end counts whatever disk it blames. */
    if (!disk && report->event != TCCP__VM_EVENT__VM_EVENT_FAILED) {
        return false;
    }
    take_detail(report->detail, detail, sizeof detail);
    switch (report->event) {
    case TCCP__VM_EVENT__VM_EVENT_RESUMED:
        vm_orders_propose(orders, vm, node, &(struct command){.kind = COMMAND_RESUMED});
        return true;
    case TCCP__VM_EVENT__VM_EVENT_ENDED:
    case TCCP__VM_EVENT__VM_EVENT_FAILED:
        take_end(orders, vm, node, report);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_DESTROYED:
        vm_orders_propose(orders, vm, node, &(struct command){.kind = COMMAND_COPY_DESTROYED});
        return true;
    case TCCP__VM_EVENT__VM_EVENT_SUSPEND_FAILED:
        take_suspend_failure(orders, vm, node, report);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_CPU:
        return take_cpu(orders, vm, node, protobuf_view(report->cpu));
    case TCCP__VM_EVENT__VM_EVENT_PAUSED:
        take_paused(orders, vm, node);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_MIGRATING:
        vm_migrations_progressed(orders, node, vm, report->progress);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_MIGRATION_FAILED:
        vm_migrations_failed(orders, node, vm, detail);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_DISK_OPENED:
        vm_disks_opened(orders, disk, node, report);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_ATTACH_FAILED:
        vm_disks_not_attached(orders, disk, node, report, detail);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_DISK_COPYING:
        vm_snapshots_copying(orders, disk, node, report);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_TAKEN:
    case TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_FAILED:
        vm_snapshots_ended(orders, disk, node, report, detail);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_DISK_TIDIED:
        vm_snapshots_tidied(orders, disk, node, report);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_EXPORTING:
    case TCCP__VM_EVENT__VM_EVENT_EXPORTED:
    case TCCP__VM_EVENT__VM_EVENT_EXPORT_FAILED:
        vm_exports_heard(orders, disk, node, report, detail);
        return true;
    case TCCP__VM_EVENT__VM_EVENT_DISK_ERASED: /* of a disk, which may have no VM */
    case TCCP__VM_EVENT__VM_EVENT_UNSPECIFIED:
    case _TCCP__VM_EVENT_IS_INT_SIZE:
        break;
    }
    return false;
}

void vm_orders_report(struct vm_orders *orders, const struct node *node, struct view message)
{
    Tccp__VmReport *report = (Tccp__VmReport *)protobuf_unpack(&tccp__vm_report__descriptor,
                                                               message, VM_REPORT_SIZE_MAX);
    const struct disk *disk = NULL;
    const struct vm *vm = NULL;
    struct digest id = {{0}};

    if (report && digest_of_view(protobuf_view(report->vm), &id) == STATUS_OK) {
        vm = registry_vm(vm_orders_registry(orders), &id);
        disk = registry_disk(vm_orders_registry(orders), &id);
    }
    if (report && !vm &&
        (report->event == TCCP__VM_EVENT__VM_EVENT_DESTROYED ||
         report->event == TCCP__VM_EVENT__VM_EVENT_ENDED ||
         report->event == TCCP__VM_EVENT__VM_EVENT_FAILED)) {
        vm_unknown_gone(orders, &id, node);
    }
    if (disk && report->event == TCCP__VM_EVENT__VM_EVENT_DISK_ERASED &&
        report->generation == disk_generation(disk)) {
        vm_disks_erased(orders, disk, node);
    } else if (!vm || report->generation != vm->generation ||
               !take_event(orders, vm, node, report)) {
        log_event(LOG_NOTICE, "vm-report-ignored", "node=%s", node->name.text);
    }
    if (report) {
        tccp__vm_report__free_unpacked(report, NULL);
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

static void readoption_propose(struct vm_orders *orders, const struct vm *vm,
                               const struct node *node)
{
    struct command command = {.kind = COMMAND_VM_READOPTED};

    vm_orders_state(orders, &vm->id)->listed = (struct told_number){
        .number = node->registration.id, .generation = vm->generation, .at_ms = orders->now_ms};
    memcpy(command.vm.pseudonym, vm->pseudonym, sizeof vm->pseudonym);
    vm_orders_propose(orders, vm, node, &command);
}

void vm_reports_readopt(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    struct told_number *listed = &vm_orders_state(orders, &vm->id)->listed;

    /* An agent that has not listed the copy would report it as ended, although it may still run. */
    if (listed->number != node->registration.id || listed->generation != vm->generation ||
        !node_link_reaches(&orders->config.nodes, node->registration.id) ||
        !vm_orders_is_due(orders, &listed->at_ms, READOPT_AGAIN_MS)) {
        return;
    }
    if (registry_node_keeps_vms(vm_orders_registry(orders), node) == REFUSAL_NONE &&
        placement_allows(node, &vm->policy) == REFUSAL_NONE) {
        readoption_propose(orders, vm, node);
    } else if (vm->stop_requested) {
        vm_orders_command(orders, &vm->id, vm->generation, node, TCCP__VM_ACTION__VM_ACTION_STOP);
    }
}

void vm_reports_take_copy(struct vm_orders *orders, const struct digest *id,
                          const struct node *node, const Tccp__VmCopy *copy)
{
    const struct registry *registry = vm_orders_registry(orders);
    const struct vm *vm = registry_vm(registry, id);

    switch (pending_copy_fate(registry, id, node, copy->generation)) {
    case COPY_OWNED:
        if (vm->owner.registration != node->registration.id) {
            readoption_propose(orders, vm, node);
        }
        return;
    case COPY_DESTROY:
        vm_orders_command(orders, id, copy->generation, node, TCCP__VM_ACTION__VM_ACTION_DESTROY);
        return;
    case COPY_UNKNOWN:
        vm_unknown_found(orders, id, copy->generation, node);
        return;
    case COPY_SOUGHT:
        if (is_credible(vm, node)) {
            vm_search_sighted(orders, vm, node, copy);
        }
        return;
    case COPY_KEEP:
        return;
    }
}

/* Those that the node does not have any more, or that the state knows by now. */
static void forget_unknown(struct vm_orders *orders, const struct node *node,
                           const Tccp__VmInventory *inventory)
{
    const struct unknown_vm *unknown;
    size_t cursor = 0;

    while ((unknown = vm_orders_unknown_next(orders, &cursor))) {
        const struct digest vm = unknown->copy.vm;

        if (unknown->copy.node == node->id &&
            (!inventory_has(inventory, &vm) || registry_vm(vm_orders_registry(orders), &vm))) {
            vm_unknown_gone(orders, &vm, node);
        }
    }
}

/* Its agent was started without a launcher, perhaps beside one that runs the VMs on until their
 * leases are over: none of them is started elsewhere by itself. */
static bool lacks_launcher(const Tccp__VmInventory *inventory)
{
    return inventory->host && strcmp(inventory->host->accelerator, "none") == 0;
}

void vm_orders_inventory(struct vm_orders *orders, const struct node *node, struct view message)
{
    const struct registry *registry = vm_orders_registry(orders);
    Tccp__VmInventory *inventory =
        (Tccp__VmInventory *)protobuf_unpack(&tccp__vm_inventory__descriptor, message, 1 << 20);
    const struct vm *vm;
    size_t cursor = 0;

    if (!inventory || inventory->n_copies > COPY_COUNT_MAX) {
        log_event(LOG_NOTICE, "vm-inventory-ignored", "node=%s", node->name.text);
        if (inventory) {
            tccp__vm_inventory__free_unpacked(inventory, NULL);
        }
        return;
    }
    forget_unknown(orders, node, inventory);
    if (inventory->host) {
        vm_hosts_take(orders, node, inventory->host);
    }
    if (!lacks_launcher(inventory)) {
        vm_search_inventory(orders, node);
    }
    for (size_t i = 0; i < inventory->n_copies && !lacks_launcher(inventory); i++) {
        struct digest id;

        if (digest_of_view(protobuf_view(inventory->copies[i]->vm), &id) == STATUS_OK) {
            vm_reports_take_copy(orders, &id, node, inventory->copies[i]);
        }
    }
    vm_labels_take(orders, node, inventory);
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
            vm_orders_propose(orders, vm, node, &command);
        }
    }
    tccp__vm_inventory__free_unpacked(inventory, NULL);
}

/* --- proofs --- */

/* This is decided for each proof, because a node can lose the profile while the VM runs. The
 * statement says nothing about who has the seed of an earlier epoch. */
static bool runs_on_closed_hosts(const struct vm_orders *orders, const struct vm *vm)
{
    const struct registry *registry = vm_orders_registry(orders);
    const struct node *node = registry_node_by_registration(registry, vm->owner.registration);
    const struct in_force *in_force = consensus_in_force(orders->config.consensus);

    return vm->epoch == 0 && guest_format_has(vm->guest_version, FEATURE_HOST_PROFILE) && node &&
           node->standing == NODE_GOOD && (node_traits(node) >> TRAIT_HOST_PROFILE & 1) &&
           in_force &&
           closed_members_check(bytes_view(&registry_perimeter(registry)->closed_members),
                                in_force->bundle, NULL) == STATUS_OK;
}

enum status vm_orders_proof(const struct vm_orders *orders, const struct vm *vm,
                            struct bytes *ret_proof)
{
    const struct order_state *state = table_find(&orders->table, &vm->id);
    struct signer signer = keyring_signer(orders->config.keyring);
    OWN(bytes) struct bytes report = {0};
    struct launch_report content;

    /* It speaks of who runs the VM now. */
    if (!state || !state->has_proof || state->report.fields.generation != vm->generation) {
        return STATUS_NOT_READY;
    }
    content = state->report;
    content.closed_hosts = state->needs_closed_hosts && runs_on_closed_hosts(orders, vm);
    TRY(launch_report_make(&content, authority_scope(orders->config.keyring->authority), &signer,
                           &report));
    return launch_proof_make(
        &(struct launch_proof_content){
            .report = bytes_view(&report),
            .mac = state->launched.proof,
            .measurement = bytes_view(&state->measurement),
            .leaf = bytes_view(&state->leaf),
            .inclusion = state->inclusion,
        },
        ret_proof);
}
