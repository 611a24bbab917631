/* Requests about one VM. A customer's ticket is opened here for placing the VM; its key goes
 * nowhere before the commit. */
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/net/timer.h"
#include "lib/protocol/guest_machine.h"
#include "lib/protocol/launch_request.h"
#include "tcd/admin/admin_call.h"
#include "tcd/core/level.h"
#include "tcd/core/placement.h"
#include "tcd/state/proposals.h"
#include "tcd/vms/vm_orders.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* --- launch --- */

struct launch {
    struct admin_call *call;
    struct launch_request request;
    struct digest vm;
    struct command command; /* that was proposed last */
    unsigned placements;
};

/* Other launches may have taken the memory that was seen: so often another place is sought. */
enum { PLACEMENT_COUNT_MAX = 32 };

static void launch_free(struct launch *launch)
{
    launch_request_free(&launch->request);
    free(launch);
}

static void launch_refuse(struct launch *launch, enum status status, const struct refusal *refusal)
{
    if (status == STATUS_REFUSED) {
        admin_refuse(launch->call, refusal);
    } else {
        admin_fail(launch->call, status);
    }
    launch_free(launch);
}

/* The node that an outside scheduler asks for is appraised like any other. besides: where it is
 * (node id), or 0. */
static const struct node *place(const struct admin_session *session, const char *wanted,
                                const struct placement_demand *demand, uint64_t besides,
                                struct refusal *ret_refusal)
{
    const struct registry *registry = tcd_registry(session->tcd);
    const struct node *node = wanted[0] ? registry_node_by_name(registry, wanted)
                                        : placement_pick(registry, demand, besides);
    enum refusal_code code = REFUSAL_NO_PLACEMENT;

    if (node && (!wanted[0] || placement_objection(registry, node, demand) == OBJECTION_NONE)) {
        return node;
    }
    if (wanted[0]) {
        code = node ? registry_node_admits(registry, node) : REFUSAL_NOT_FOUND;
    }
    if (wanted[0] && code != REFUSAL_NONE) {
        *ret_refusal = refusal_make(code, "node %s", wanted);
        return NULL;
    }
    *ret_refusal = refusal_make(
        REFUSAL_NO_PLACEMENT, "%s",
        placement_reasons(registry, demand, node, besides, session->caller != CALLER_CUSTOMER)
            .text);
    return NULL;
}

static void launch_committed(void *argument, enum status status, const struct outcome *outcome);

static enum status launch_place(struct launch *launch, struct refusal *ret_refusal)
{
    const struct admin_session *session = launch->call->session;
    const struct registry *registry = tcd_registry(session->tcd);
    struct command *command = &launch->command;
    const struct placement_demand demand = {.policy = &command->launch_authorized.policy,
                                            .memory_size = command->launch_authorized.memory_size,
                                            .vcpu_count = command->launch_authorized.vcpu_count};
    const struct node *node =
        place(session, launch->call->request->vm_launch->node, &demand, 0, ret_refusal);

    if (!node) {
        return STATUS_REFUSED;
    }
    launch->placements++;
    registry_rest(registry, &command->rests);
    registry_rest_on_node(node, &command->rests);
    propose(session->tcd->replica, command, launch_committed, launch);
    return STATUS_OK;
}

static void launch_committed(void *argument, enum status status, const struct outcome *outcome)
{
    struct launch *launch = argument;
    struct admin_call *call = launch->call;
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__Done done = TCCP__DONE__INIT;
    struct refusal refusal = {0};
    char vm[HEX_SIZE(SHA256_SIZE)];

    if (status == STATUS_OK && outcome->verdict == REFUSAL_STALE_VERSION &&
        launch->placements < PLACEMENT_COUNT_MAX) {
        status = launch_place(launch, &refusal);
        if (status == STATUS_OK) {
            return;
        }
    } else if (status == STATUS_OK && outcome->verdict != REFUSAL_NONE) {
        status = refuse(&refusal, outcome->verdict, "%s", outcome->detail ? outcome->detail : "");
    }
    if (status != STATUS_OK) {
        launch_refuse(launch, status, &refusal);
        return;
    }
    if (!outcome->repeated) {
        vm_orders_release(call->session->tcd->vm_orders, &launch->vm, ORDER_LAUNCH);
        vm_orders_look(call->session->tcd->vm_orders, &launch->vm);
    }
    hex_encode(digest_view(&launch->vm), vm);
    done.revision = outcome->revision;
    done.leaf_index = outcome->leaf_index;
    done.name = vm;
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_DONE;
    response.done = &done;
    launch_free(launch);
    admin_answer(call, &response);
}

/* A request and its ticket can hold more than the state takes. */
static enum status words_check(const struct registry *registry, const char *name,
                               const struct launch_policy *policy, struct refusal *ret_refusal)
{
    uint32_t level = level_of_after(policy->after_ms);
    struct typed_fault fault;

    if (!typed_is_valid(TYPED_NAME, name, &fault)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the VM's name: %s", fault.text);
    }
    if (level > registry_level(registry)) {
        return refuse(ret_refusal, REFUSAL_LEVEL,
                      "--after of more than 24h needs command level %u, and the perimeter is at %u",
                      level, registry_level(registry));
    }
    return STATUS_OK;
}

static enum status authorize_launch(struct launch *launch, const struct ticket *ticket,
                                    struct refusal *ret_refusal)
{
    const struct guest_machine machine = guest_machine_of(&launch->request.manifest);
    struct admin_call *call = launch->call;
    const struct tcd *tcd = call->session->tcd;
    const Tccp__RequestId *id = call->request->id;
    struct launch_request_context context = {
        .scope = *authority_scope(tcd->authority),
        .customer = call->session->key_id,
        .now_s = time_wall_s(),
        .tombstone_horizon_s = registry_tombstone_horizon_s(tcd_registry(tcd)),
    };
    struct command *command = &launch->command;

    TRY(launch_request_check(&launch->request, ticket, &context, &launch->vm, ret_refusal));
    TRY(words_check(tcd_registry(tcd), launch->request.name, &ticket->policy, ret_refusal));
    /* The manifest's word for it is no proof, and applying the command goes by nothing else. */
    if (ticket->policy.needs_host_profile) {
        return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                      "this version cannot tell which nodes have the hardened host profile: launch "
                      "without needs-host-profile where their root is trusted");
    }
    if (vm_orders_has_unknown(call->session->tcd->vm_orders, &launch->vm)) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS,
                      "a node holds it, frozen, from before the coordinator's recovery: an "
                      "operator can delete it");
    }
    command->kind = COMMAND_LAUNCH_AUTHORIZED;
    command->actor = call->session->key_id;
    command->session = id->session;
    command->number = id->number;
    command->launch_authorized.vm = launch->vm;
    (void)snprintf(command->launch_authorized.name.text,
                   sizeof command->launch_authorized.name.text, "%s", launch->request.name);
    command->launch_authorized.customer = call->session->key_id;
    command->launch_authorized.request = protobuf_view(call->request->vm_launch->request);
    command->launch_authorized.image = launch->request.image;
    command->launch_authorized.policy = ticket->policy;
    entropy_fill(command->launch_authorized.pseudonym, sizeof command->launch_authorized.pseudonym);
    command->launch_authorized.ticket_expiry_s = ticket->expiry_s;
    command->launch_authorized.vcpu_count = machine.vcpus;
    command->launch_authorized.memory_size = machine.memory_mib * IMAGE_MEMORY_UNIT;
    return launch_place(launch, ret_refusal);
}

static void ticket_was_opened(void *argument, enum status status, struct secret *plaintext)
{
    struct launch *launch = argument;
    OWN(ticket) struct ticket ticket = {0};
    struct refusal refusal = {0};

    if (status != STATUS_OK) {
        status = refuse(&refusal, REFUSAL_TICKET, "%s", status_text(status));
    } else {
        status = ticket_parse(plaintext, &ticket, &refusal);
    }
    if (status == STATUS_OK) {
        status = authorize_launch(launch, &ticket, &refusal);
    }
    if (status != STATUS_OK) {
        launch_refuse(launch, status, &refusal);
    }
}

void admin_vm_launch(struct admin_call *call)
{
    const struct tcd *tcd = call->session->tcd;
    const Tccp__RequestId *id = call->request->id;
    struct launch *launch = calloc(1, sizeof *launch);
    struct refusal refusal = {0};
    enum status status = launch ? STATUS_OK : STATUS_NO_MEMORY;

    if (status == STATUS_OK && !tcd_leads(tcd)) {
        status = STATUS_NOT_LEADER;
    }
    if (status == STATUS_OK && (!id || id->session == 0 || id->number == 0)) {
        status = refuse(&refusal, REFUSAL_MALFORMED, "a change without a request id");
    }
    if (status == STATUS_OK) {
        launch->call = call;
        status = launch_request_parse(protobuf_view(call->request->vm_launch->request),
                                      &launch->request, &refusal);
    }
    if (status == STATUS_OK) {
        authority_open_ticket(tcd->authority, bytes_view(&launch->request.ticket),
                              &launch->request.image, ticket_was_opened, launch);
    } else if (launch) {
        launch->call = call;
        launch_refuse(launch, status, &refusal);
    } else {
        admin_fail(call, status);
    }
}

/* --- one VM --- */

/* The VM that is named, if the caller may know of it: a customer's own, anybody's for those who run
 * the cloud. */
static const struct vm *find_vm(struct admin_call *call, ProtobufCBinaryData name)
{
    const struct admin_session *session = call->session;
    struct refusal refusal = {0};
    const struct vm *vm = NULL;
    struct digest id;

    if (digest_of_view(protobuf_view(name), &id) == STATUS_OK) {
        vm = registry_vm(tcd_registry(session->tcd), &id);
    }
    if (vm && session->caller == CALLER_CUSTOMER &&
        !digest_equal(&vm->customer, &session->key_id)) {
        vm = NULL;
    }
    if (!vm && !tcd_leads(session->tcd)) {
        admin_fail(call, STATUS_NOT_LEADER); /* the leader may know of it already */
    } else if (!vm) {
        refusal = refusal_make(REFUSAL_NOT_FOUND, "no such VM");
        admin_refuse(call, &refusal);
    }
    return vm;
}

static void change_vm(struct admin_call *call, ProtobufCBinaryData name, enum command_kind kind)
{
    const struct vm *vm = find_vm(call, name);
    struct command command = {.kind = kind};

    if (vm) {
        command.vm.vm = vm->id;
        command.rests.generation = vm->generation;
        admin_propose(call, &command);
    }
}

void admin_vm_stop(struct admin_call *call)
{
    change_vm(call, call->request->vm_stop->vm, COMMAND_VM_STOP_REQUESTED);
}

/* --- one that the state does not know --- */

struct destruction {
    struct admin_call *call;
    struct digest vm;
};

static void destruction_committed(void *argument, enum status status, const struct outcome *outcome)
{
    struct destruction destruction = *(struct destruction *)argument;
    struct admin_call *call = destruction.call;
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__Done done = TCCP__DONE__INIT;
    struct refusal refusal = {0};

    free(argument);
    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    if (outcome->verdict != REFUSAL_NONE) {
        refusal = refusal_make(outcome->verdict, "%s", outcome->detail ? outcome->detail : "");
        admin_refuse(call, &refusal);
        return;
    }
    vm_orders_destroy_unknown(call->session->tcd->vm_orders, &destruction.vm);
    done.revision = outcome->revision;
    done.leaf_index = outcome->leaf_index;
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_DONE;
    response.done = &done;
    admin_answer(call, &response);
}

/* Whose it is, nobody knows here: who runs the cloud decides, and the audit log says who. */
static void destroy_unknown(struct admin_call *call, const struct digest *vm)
{
    const struct tcd *tcd = call->session->tcd;
    const Tccp__RequestId *id = call->request->id;
    struct command command = {.kind = COMMAND_AUDIT_NOTE, .actor = call->session->key_id};
    struct destruction *destruction = malloc(sizeof *destruction);
    char name[HEX_SIZE(SHA256_SIZE)];
    struct refusal refusal;

    if (!destruction || !id || id->session == 0 || id->number == 0) {
        free(destruction);
        refusal = refusal_make(REFUSAL_MALFORMED, "a change without a request id");
        admin_refuse(call, &refusal);
        return;
    }
    *destruction = (struct destruction){.call = call, .vm = *vm};
    hex_encode(digest_view(vm), name);
    (void)snprintf(command.audit_note.text, sizeof command.audit_note.text,
                   "destroy the unknown VM %s", name);
    command.session = id->session;
    command.number = id->number;
    registry_rest(tcd_registry(tcd), &command.rests);
    propose(tcd->replica, &command, destruction_committed, destruction);
}

void admin_vm_delete(struct admin_call *call)
{
    const struct tcd *tcd = call->session->tcd;
    struct digest vm;

    if (call->session->caller == CALLER_OPERATOR && tcd_leads(tcd) &&
        digest_of_view(protobuf_view(call->request->vm_delete->vm), &vm) == STATUS_OK &&
        !registry_vm(tcd_registry(tcd), &vm) && vm_orders_has_unknown(tcd->vm_orders, &vm)) {
        destroy_unknown(call, &vm);
        return;
    }
    change_vm(call, call->request->vm_delete->vm, COMMAND_VM_DELETED);
}

/* --- migrate, start --- */

/* A VM goes to a node, as somebody asked. */
struct transfer {
    struct admin_call *call;
    struct digest vm;
    uint64_t destination; /* node id */
    enum order_purpose purpose;
};

static void transfer_committed(void *argument, enum status status, const struct outcome *outcome)
{
    struct transfer transfer = *(struct transfer *)argument;
    struct admin_call *call = transfer.call;
    const struct tcd *tcd = call->session->tcd;
    const struct node *node = registry_node(tcd_registry(tcd), transfer.destination);
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__Done done = TCCP__DONE__INIT;
    struct refusal refusal = {0};

    free(argument);
    if (status == STATUS_OK && outcome->verdict != REFUSAL_NONE) {
        refusal = refusal_make(outcome->verdict, "%s", outcome->detail ? outcome->detail : "");
        admin_refuse(call, &refusal);
        return;
    }
    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    done.revision = outcome->revision;
    done.leaf_index = outcome->leaf_index;
    done.id = outcome->id;
    if (node && call->session->caller != CALLER_CUSTOMER) {
        done.name = protobuf_string(node->name.text);
    }
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_DONE;
    response.done = &done;
    if (!outcome->repeated) {
        vm_orders_release(tcd->vm_orders, &transfer.vm, transfer.purpose);
        vm_orders_look(tcd->vm_orders, &transfer.vm);
    }
    admin_answer(call, &response);
}

/* Rests on the node that gets the VM: of a migration as the peer. */
static void transfer_propose(struct transfer *transfer, const struct vm *vm,
                             const struct node *destination, struct command *command)
{
    const struct admin_call *call = transfer->call;
    const struct registry *registry = tcd_registry(call->session->tcd);

    command->actor = call->session->key_id;
    command->session = call->request->id->session;
    command->number = call->request->id->number;
    command->rests.generation = vm->generation;
    command->vm.vm = vm->id;
    entropy_fill(command->vm.pseudonym, sizeof command->vm.pseudonym);
    registry_rest(registry, &command->rests);
    transfer->destination = destination->id;
    propose(call->session->tcd->replica, command, transfer_committed, transfer);
}

static void authorize_migration(struct transfer *transfer, const struct vm *vm,
                                const struct node *destination)
{
    const struct admin_session *session = transfer->call->session;
    const struct registry *registry = tcd_registry(session->tcd);
    struct command command = {.kind = COMMAND_MIGRATION_AUTHORIZED};

    registry_rest_on_node(registry_node(registry, vm->owner.node), &command.rests);
    registry_rest_on_peer(destination, &command.rests);
    command.vm.lifetime_ms = (uint64_t)registry_perimeter(registry)->lease_s * 1000;
    entropy_fill(command.vm.source_nonce.bytes, sizeof command.vm.source_nonce.bytes);
    entropy_fill(command.vm.destination_nonce.bytes, sizeof command.vm.destination_nonce.bytes);
    (void)snprintf(command.vm.detail, sizeof command.vm.detail, "asked for by %s",
                   session->caller == CALLER_CUSTOMER ? "its customer" : "an operator");
    transfer_propose(transfer, vm, destination, &command);
}

/* The VM that is named, where this member may decide about it, and what the decision needs. NULL:
 * the call was answered. */
static struct transfer *transfer_begin(struct admin_call *call, ProtobufCBinaryData name,
                                       enum order_purpose purpose, const struct vm **ret_vm)
{
    const Tccp__RequestId *id = call->request->id;
    const struct vm *vm = find_vm(call, name);
    struct transfer *transfer = NULL;
    struct refusal refusal;

    if (!vm) {
        return NULL;
    }
    if (!tcd_leads(call->session->tcd)) {
        admin_fail(call, STATUS_NOT_LEADER);
    } else if (!id || id->session == 0 || id->number == 0) {
        refusal = refusal_make(REFUSAL_MALFORMED, "a change without a request id");
        admin_refuse(call, &refusal);
    } else if (!(transfer = calloc(1, sizeof *transfer))) {
        admin_fail(call, STATUS_NO_MEMORY);
    } else {
        *transfer = (struct transfer){call, vm->id, 0, purpose};
        *ret_vm = vm;
    }
    return transfer;
}

/* Where there is no place for it any more, but the same was asked before: what came of that is
 * remembered. */
static const struct node *place_or_repeat(const struct admin_call *call, const struct vm *vm,
                                          const struct node *destination)
{
    const struct registry *registry = tcd_registry(call->session->tcd);
    struct outcome outcome;

    return !destination && registry_result(registry, call->request->id->session,
                                           call->request->id->number, &outcome)
               ? registry_node(registry, vm->owner.node)
               : destination;
}

void admin_vm_migrate(struct admin_call *call)
{
    const struct registry *registry = tcd_registry(call->session->tcd);
    const struct vm *vm;
    struct transfer *transfer =
        transfer_begin(call, call->request->vm_migrate->vm, ORDER_MIGRATE, &vm);
    const struct node *destination = NULL;
    struct placement_demand demand;
    struct refusal refusal = {0};

    if (!transfer) {
        return;
    }
    /* Where the VM must not move, that is said rather than that there is no place for it. */
    if (!vm->policy.may_migrate) {
        refusal = refusal_make(REFUSAL_NO_PLACEMENT, "its policy forbids migration");
    } else {
        demand = placement_demand_of(vm, registry_node(registry, vm->owner.node));
        destination = place(call->session, call->request->vm_migrate->node, &demand, vm->owner.node,
                            &refusal);
    }
    destination = place_or_repeat(call, vm, destination);
    if (destination) {
        authorize_migration(transfer, vm, destination);
    } else {
        admin_refuse(call, &refusal);
        free(transfer);
    }
}

static void start_tried(void *argument, enum status status)
{
    struct transfer *transfer = argument;
    struct admin_call *call = transfer->call;
    const struct vm *vm = registry_vm(tcd_registry(call->session->tcd), &transfer->vm);
    struct command command = {.kind = COMMAND_RESTART_AUTHORIZED};
    const struct node *destination = NULL;
    struct placement_demand demand;
    struct refusal refusal = {0};

    if (status != STATUS_OK || !vm) {
        refusal = refusal_make(REFUSAL_TICKET, "it was sealed to the keys of another epoch: launch "
                                               "the VM anew from its image");
    } else {
        demand = placement_demand_of(vm, NULL);
        destination = place(call->session, call->request->vm_start->node, &demand, 0, &refusal);
        destination = place_or_repeat(call, vm, destination);
    }
    if (destination) {
        registry_rest_on_node(destination, &command.rests);
        transfer_propose(transfer, vm, destination, &command);
    } else {
        admin_refuse(call, &refusal);
        free(transfer);
    }
}

void admin_vm_start(struct admin_call *call)
{
    const struct tcd *tcd = call->session->tcd;
    const struct vm *vm;
    struct transfer *transfer;
    struct refusal refusal;

    if (registry_level(tcd_registry(tcd)) < 2 && tcd_leads(tcd)) {
        refusal = refusal_make(REFUSAL_LEVEL, "a VM is started anew from level 2 on");
        admin_refuse(call, &refusal);
        return;
    }
    transfer = transfer_begin(call, call->request->vm_start->vm, ORDER_LAUNCH, &vm);
    if (transfer) {
        vm_orders_try_ticket(tcd->vm_orders, vm, start_tried, transfer);
    }
}

void admin_vm_proof_get(struct admin_call *call)
{
    const struct vm *vm = find_vm(call, call->request->vm_proof_get->vm);
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__VmProof message = TCCP__VM_PROOF__INIT;
    OWN(bytes) struct bytes proof = {0};
    struct refusal refusal = {0};

    if (!vm) {
        return;
    }
    if (vm_orders_proof(call->session->tcd->vm_orders, vm, &proof) != STATUS_OK) {
        vm_orders_prove(call->session->tcd->vm_orders, vm);
        refusal =
            vm->state == VM_STOPPED || vm->state == VM_DELETED
                ? refusal_make(REFUSAL_WRONG_STATE, "the VM is %s: only one that runs is proved",
                               vm_state_name(vm->state))
                : refusal_make(REFUSAL_NOT_READY, "the VM is %s: its node has not proved it yet",
                               vm_state_name(vm->state));
        admin_refuse(call, &refusal);
        return;
    }
    message.proof = protobuf_data(bytes_view(&proof));
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_VM_PROOF;
    response.vm_proof = &message;
    admin_answer(call, &response);
}
