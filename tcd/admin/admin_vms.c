/* Requests about one VM that exists. */
#include "tcd/admin/admin_vms.h"

#include "lib/base/message.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/vm/guest_machine.h"
#include "lib/protocol/vm/rescue_boot.h"
#include "tcd/core/cause.h"
#include "tcd/core/net/private_networks.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/vm/cpus.h"
#include "tcd/core/vm/dedication.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/reconcile/disk/blank_disks.h"
#include "tcd/reconcile/host/placer.h"
#include "tcd/reconcile/inventory/unknown_vms.h"
#include "tcd/reconcile/key/key_release.h"
#include "tcd/reconcile/key/launch_proofs.h"
#include "tcd/reconcile/reconciler.h"

#include <stdio.h>
#include <stdlib.h>

const struct node *admin_place(const struct admin_session *session, const char *wanted,
                               const struct placement_demand *demand, uint64_t besides,
                               struct refusal *ret_refusal)
{
    const struct registry *registry = admin_registry(session->admin);
    const struct node *node = wanted[0] ? registry_node_by_name(registry, wanted)
                                        : placement_pick(registry, demand, besides);
    enum refusal_code code = REFUSAL_NO_PLACEMENT;
    const bool hides_node = wanted[0] && session->caller == CALLER_CUSTOMER;

    if (node && !(hides_node && node->id == besides) &&
        (!wanted[0] || placement_objection(registry, node, demand) == OBJECTION_NONE)) {
        return node;
    }
    /* An expired manifest stops all nodes alike, so saying that tells nothing about this one.
     * Missing CPU features are named, because the customer could start a VM there and see them. */
    if (hides_node && !(node && node->id != besides &&
                        placement_objection(registry, node, demand) == OBJECTION_CPU_FEATURES)) {
        *ret_refusal = registry_perimeter(registry)->expired
                           ? refusal_make(REFUSAL_MANIFEST_EXPIRED, "no node takes a VM")
                           : refusal_make(REFUSAL_NO_PLACEMENT, "%s", ADMIN_NAMED_NODE_OBJECTION);
        return NULL;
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

bool admin_may_see(const struct admin_session *session, const struct vm *vm)
{
    return session->caller != CALLER_CUSTOMER || vm_role_of(vm, &session->key_id) != OWNER_NONE;
}

enum status admin_find_customer(const struct registry *registry, const char *name,
                                struct digest *ret_key_id, struct refusal *ret_refusal)
{
    const struct user *user = registry_user(registry, name);

    if (!user) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "no user %s: `tccpctl user list` shows them",
                      typed_is_valid(TYPED_NAME, name, NULL) ? name : "of such a name");
    }
    if (user->role != USER_CUSTOMER) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "%s is an %s, and only customers have VMs",
                      name, user_role_name(user->role));
    }
    *ret_key_id = user->key_id;
    return STATUS_OK;
}

bool admin_has_level(struct admin_call *call, uint32_t needed, const char *what)
{
    const uint32_t level = registry_level(admin_registry(call->session->admin));

    if (!consensus_leads(call->session->admin->consensus)) {
        admin_fail(call, STATUS_NOT_LEADER);
        return false;
    }
    if (level < needed) {
        admin_refuse_with(call, REFUSAL_LEVEL,
                          "%s need command level %u, and the perimeter is at %u", what, needed,
                          level);
        return false;
    }
    return true;
}

bool admin_has_guests(struct admin_call *call, const char *what)
{
    return admin_has_level(call, LEVEL_GUESTS, what);
}

/* --- one VM --- */

/* The state checks the role again for every command. */
static enum owner_role role_needed(Tccp__AdminRequest__KindCase kind)
{
    return kind == TCCP__ADMIN_REQUEST__KIND_VM_START ||
                   kind == TCCP__ADMIN_REQUEST__KIND_VM_STOP ||
                   kind == TCCP__ADMIN_REQUEST__KIND_VM_REBOOT ||
                   kind == TCCP__ADMIN_REQUEST__KIND_VM_SUSPEND
               ? OWNER_POWER
               : OWNER_ADMIN;
}

const struct vm *admin_find_vm(struct admin_call *call, ProtobufCBinaryData name)
{
    const struct admin_session *session = call->session;
    struct refusal refusal = refusal_make(REFUSAL_NOT_FOUND, "no such VM");
    const struct vm *vm = NULL;
    struct digest id;

    if (digest_of_view(protobuf_view(name), &id) == STATUS_OK) {
        vm = registry_vm(admin_registry(session->admin), &id);
    }
    if (vm && session->caller == CALLER_CUSTOMER &&
        (!admin_may_see(session, vm) ||
         vm_check_role(vm, &session->key_id, role_needed(call->request->kind_case), &refusal) !=
             STATUS_OK)) {
        vm = NULL;
    }
    if (!vm && !consensus_leads(session->admin->consensus)) {
        admin_fail(call, STATUS_NOT_LEADER); /* the leader may know of it already */
    } else if (!vm) {
        admin_refuse(call, &refusal);
    }
    return vm;
}

void admin_change_vm(struct admin_call *call, const struct vm *vm, struct command *command)
{
    command->vm.vm = vm->id;
    command->rests.generation = vm->generation;
    call->changed_vm = vm->id;
    admin_propose(call, command);
}

/* False: the call was answered. */
static bool grace_is_possible(struct admin_call *call, uint64_t grace_ms)
{
    if (grace_ms > CORE_GRACE_MAX_MS) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "a guest is given at most 1h to shut down");
    }
    return grace_ms <= CORE_GRACE_MAX_MS;
}

static bool has_disk_waits(const struct admin_call *call)
{
    return registry_level(admin_registry(call->session->admin)) >= LEVEL_DISK_WAITS;
}

void admin_vm_stop(struct admin_call *call)
{
    const Tccp__VmStop *request = call->request->vm_stop;
    const struct vm *vm = admin_find_vm(call, request->vm);
    struct command command = {.kind = COMMAND_VM_STOP_REQUESTED};

    if (vm && grace_is_possible(call, request->grace_ms)) {
        /* Others have no button, and the level in use may have no such field. */
        command.vm.grace_ms = vm_has_setup(vm) ? request->grace_ms : 0;
        command.vm.waits_for_disk = request->waits_for_disk && has_disk_waits(call);
        admin_change_vm(call, vm, &command);
    }
}

void admin_vm_reboot(struct admin_call *call)
{
    const Tccp__VmReboot *request = call->request->vm_reboot;
    const struct vm *vm =
        admin_has_guests(call, "reboots") ? admin_find_vm(call, request->vm) : NULL;
    struct command command = {.kind = COMMAND_VM_REBOOT_REQUESTED,
                              .vm = {.grace_ms = request->grace_ms}};

    if (vm && grace_is_possible(call, request->grace_ms)) {
        command.vm.waits_for_disk = request->waits_for_disk && has_disk_waits(call);
        admin_change_vm(call, vm, &command);
    }
}

void admin_vm_suspend(struct admin_call *call)
{
    const Tccp__VmSuspend *request = call->request->vm_suspend;
    const struct vm *vm = admin_has_level(call, LEVEL_SUSPEND, "suspensions")
                              ? admin_find_vm(call, request->vm)
                              : NULL;
    struct command command = {.kind = COMMAND_VM_SUSPEND_REQUESTED,
                              .vm = {.resumes_by_itself = request->resumes_by_itself}};

    if (vm) {
        admin_change_vm(call, vm, &command);
    }
}

void admin_vm_shutdown_announce(struct admin_call *call)
{
    const Tccp__VmShutdownAnnounce *request = call->request->vm_shutdown_announce;
    const struct vm *vm = admin_has_level(call, LEVEL_SHUTDOWNS, "announced shutdowns")
                              ? admin_find_vm(call, request->vm)
                              : NULL;
    struct command command = {.kind = COMMAND_SHUTDOWN_ANNOUNCED,
                              .vm = {.notice_s = request->notice_s, .grace_ms = request->grace_ms}};

    if (!vm) {
        return;
    }
    if (request->notice_s == 0) {
        admin_change_vm(call, vm, &(struct command){.kind = COMMAND_SHUTDOWN_CANCELLED});
    } else if (request->notice_s > CORE_NOTICE_MAX_S || request->grace_ms == 0) {
        admin_refuse_with(call, REFUSAL_MALFORMED,
                          "a shutdown needs a grace period, and a time within 90 days");
    } else if (grace_is_possible(call, request->grace_ms)) {
        admin_change_vm(call, vm, &command);
    }
}

void admin_vm_allow(struct admin_call *call)
{
    const Tccp__VmAllow *request = call->request->vm_allow;
    const struct vm *vm =
        admin_has_guests(call, "firewalls") ? admin_find_vm(call, request->vm) : NULL;
    struct command command = {.kind = COMMAND_VM_ALLOWED};
    struct firewall firewall;
    struct refusal refusal;

    if (!vm) {
        return;
    }
    if (firewall_parse(request->allow, &firewall, &refusal) != STATUS_OK) {
        admin_refuse(call, &refusal);
        return;
    }
    if (request->team.len > 0 &&
        !admin_has_level(call, LEVEL_TEAM_DOCUMENTS, "shared EC2 records")) {
        return;
    }
    if (request->team.len > 0 &&
        (!message_digest(request->team, &command.vm.team) ||
         !message_digest(request->team_version, &command.vm.team_version))) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "the version of a team's document");
        return;
    }
    command.vm.allow = firewall_show(&firewall);
    admin_change_vm(call, vm, &command);
}

void admin_vm_resize(struct admin_call *call)
{
    const Tccp__VmResize *request = call->request->vm_resize;
    const struct vm *vm =
        admin_has_guests(call, "sizes of VMs") ? admin_find_vm(call, request->vm) : NULL;
    struct command command = {.kind = COMMAND_VM_RESIZED};
    struct refusal refusal;

    if (vm && guest_platform_check_memory(&vm->guest.traits.platform, request->memory_size,
                                          &refusal) != STATUS_OK) {
        admin_refuse(call, &refusal);
    } else if (vm) {
        command.vm.vcpu_count = request->vcpu_count;
        command.vm.memory_size = request->memory_size;
        admin_change_vm(call, vm, &command);
    }
}

void admin_vm_rekey(struct admin_call *call)
{
    const Tccp__VmRekey *request = call->request->vm_rekey;
    const struct vm *vm =
        admin_has_level(call, LEVEL_REKEYS, "rekeys") ? admin_find_vm(call, request->vm) : NULL;
    struct command command = {.kind = COMMAND_VM_REKEYED,
                              .vm = {.rekey_step = request->step,
                                     .grace_ms = request->grace_ms,
                                     .keeps_files = request->keep_files,
                                     .origin = protobuf_view(request->origin),
                                     .heritage = protobuf_view(request->heritage)}};
    const struct registry *registry = admin_registry(call->session->admin);
    const struct digest *caller = &call->session->key_id;
    struct refusal refusal;

    if (vm && request->step == REKEY_BEGIN && vm_is_owned_by(vm, caller) &&
        (private_check_rekey(registry, vm, caller, request->gives_share, &refusal) != STATUS_OK ||
         dedication_check_rekey(registry, vm, caller, request->gives_share, &refusal) !=
             STATUS_OK)) {
        admin_refuse_with(call, refusal.code, "%s", refusal.detail);
        return;
    }
    /* An id of another size counts as none, which the state compares with its own. */
    (void)!digest_of_view(protobuf_view(request->successor), &command.vm.successor);
    if (vm && grace_is_possible(call, request->grace_ms)) {
        admin_change_vm(call, vm, &command);
    }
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
    Tccp__Done done = TCCP__DONE__INIT;

    free(argument);
    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    if (outcome->verdict != REFUSAL_NONE) {
        admin_refuse_with(call, outcome->verdict, "%s", outcome->detail ? outcome->detail : "");
        return;
    }
    unknown_vms_destroy(call->session->admin->reconciler->unknown, &destruction.vm);
    done.revision = outcome->revision;
    done.leaf_index = outcome->leaf_index;
    admin_answer(call, &done.base);
}

/* Whose it is, nobody knows here: who runs the cloud decides, and the audit log says who. */
static void destroy_unknown(struct admin_call *call, const struct digest *vm)
{
    const struct admin *admin = call->session->admin;
    const Tccp__RequestId *id = call->request->id;
    struct command command = {.kind = COMMAND_AUDIT_NOTE, .actor = call->session->key_id};
    struct destruction *destruction = malloc(sizeof *destruction);
    char name[HEX_SIZE(SHA256_SIZE)];

    if (!destruction || !id || id->session == 0 || id->number == 0) {
        free(destruction);
        admin_refuse_with(call, REFUSAL_MALFORMED, "a change without a request id");
        return;
    }
    *destruction = (struct destruction){.call = call, .vm = *vm};
    hex_encode(digest_view(vm), name);
    (void)snprintf(command.audit_note.text, sizeof command.audit_note.text,
                   "destroy the unknown VM %s", name);
    command.session = id->session;
    command.number = id->number;
    registry_rest(admin_registry(admin), &command.rests);
    consensus_propose(admin->consensus, &command, destruction_committed, destruction);
}

void admin_vm_delete(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const struct vm *known;
    struct refusal refusal;
    struct digest vm;

    if (call->session->caller == CALLER_OPERATOR && consensus_leads(admin->consensus) &&
        digest_of_view(protobuf_view(call->request->vm_delete->vm), &vm) == STATUS_OK &&
        !registry_vm(admin_registry(admin), &vm) &&
        unknown_vms_contain(admin->reconciler->unknown, &vm)) {
        destroy_unknown(call, &vm);
        return;
    }
    known = admin_find_vm(call, call->request->vm_delete->vm);
    if (!known) {
        return;
    }
    /* Until the level has risen the state does not check this, so the leader does. */
    if (consensus_leads(admin->consensus) &&
        registry_level(admin_registry(admin)) < LEVEL_OWNER_RIGHTS &&
        ownership_check_deletion(admin_registry(admin), &call->session->key_id,
                                 disk_owner_table(&known->disk), &refusal) != STATUS_OK) {
        admin_refuse(call, &refusal);
        return;
    }
    admin_change_vm(call, known,
                    &(struct command){.kind = COMMAND_VM_DELETED,
                                      .vm.keeps_files = call->request->vm_delete->keep_files});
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
    const struct admin *admin = call->session->admin;
    const struct node *node = registry_node(admin_registry(admin), transfer.destination);
    const struct vm *vm = registry_vm(admin_registry(admin), &transfer.vm);
    Tccp__Done done = TCCP__DONE__INIT;

    free(argument);
    placer_release(admin->reconciler->placer, &transfer.vm);
    if (status == STATUS_OK && outcome->verdict != REFUSAL_NONE) {
        admin_refuse_with(call, outcome->verdict, "%s", outcome->detail ? outcome->detail : "");
        return;
    }
    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    done.revision = outcome->revision;
    done.leaf_index = outcome->leaf_index;
    done.id = outcome->id;
    done.cpu_checked = vm && node && vm_cpu_for_order(vm, node).size > 0;
    if (node && call->session->caller != CALLER_CUSTOMER) {
        done.name = protobuf_string(node->name.text);
    }
    if (!outcome->repeated) {
        key_release_begin(admin->reconciler->keys, &transfer.vm, transfer.purpose);
        reconciler_visit(admin->reconciler, &transfer.vm);
    }
    admin_answer(call, &done.base);
}

/* Rests on the node that gets the VM: of a migration as the peer. */
static void transfer_propose(struct transfer *transfer, const struct vm *vm,
                             const struct node *destination, struct command *command)
{
    const struct admin_call *call = transfer->call;
    const struct registry *registry = admin_registry(call->session->admin);
    const struct placement_demand demand = placement_demand_of(
        vm, transfer->purpose == ORDER_MIGRATE ? registry_node(registry, vm->owner.node) : NULL);

    placer_reserve(call->session->admin->reconciler->placer, &vm->id, destination, &demand);
    command->actor = call->session->key_id;
    command->session = call->request->id->session;
    command->number = call->request->id->number;
    command->rests.generation = vm->generation;
    command->vm.vm = vm->id;
    entropy_fill(command->vm.pseudonym, sizeof command->vm.pseudonym);
    registry_rest(registry, &command->rests);
    transfer->destination = destination->id;
    consensus_propose(call->session->admin->consensus, command, transfer_committed, transfer);
}

static void authorize_migration(struct transfer *transfer, const struct vm *vm,
                                const struct node *destination)
{
    const struct admin_session *session = transfer->call->session;
    const struct registry *registry = admin_registry(session->admin);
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
    const struct vm *vm = admin_find_vm(call, name);
    struct transfer *transfer = NULL;

    if (!vm) {
        return NULL;
    }
    if (!consensus_leads(call->session->admin->consensus)) {
        admin_fail(call, STATUS_NOT_LEADER);
    } else if (!id || id->session == 0 || id->number == 0) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "a change without a request id");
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
    const struct registry *registry = admin_registry(call->session->admin);
    struct outcome outcome;

    return !destination && registry_result(registry, call->request->id->session,
                                           call->request->id->number, &outcome)
               ? registry_node(registry, vm->owner.node)
               : destination;
}

void admin_vm_migrate(struct admin_call *call)
{
    const struct registry *registry = admin_registry(call->session->admin);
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
    if (vm_runs_rescue(vm) && !vm_has_ended(vm)) {
        refusal = refusal_make(REFUSAL_NO_PLACEMENT, PHRASE_RESCUE_STAYS);
    } else if (!vm->policy.may_migrate) {
        refusal = refusal_make(REFUSAL_NO_PLACEMENT, PHRASE_MIGRATION_FORBIDDEN);
    } else {
        demand = placer_inform(call->session->admin->reconciler->placer,
                               placement_demand_of(vm, registry_node(registry, vm->owner.node)));
        destination = admin_place(call->session, call->request->vm_migrate->node, &demand,
                                  vm->owner.node, &refusal);
    }
    destination = place_or_repeat(call, vm, destination);
    if (destination) {
        authorize_migration(transfer, vm, destination);
    } else {
        admin_refuse(call, &refusal);
        free(transfer);
    }
}

_Static_assert((int)RESCUE_BOOT_SIZE_MAX <= CORE_RESCUE_BOOT_SIZE_MAX, "the state keeps one");

static enum status rescue_read(const Tccp__VmStart *request, struct command *command,
                               struct refusal *ret_refusal)
{
    OWN(rescue_boot) struct rescue_boot rescue = {.location = ""};

    command->vm.rescue = protobuf_view(request->rescue);
    TRY(rescue_boot_parse(command->vm.rescue, &rescue, ret_refusal));
    command->vm.rescue_image = rescue.image;
    command->vm.start_generation = rescue.start_generation;
    return STATUS_OK;
}

/* Whoever accepts that saved memory runs a second time also accepts the disks that go with it. */
static bool accepts_rollback(const struct admin_call *call, const struct vm *vm)
{
    const Tccp__VmStart *request = call->request->vm_start;

    return rollback_needs_consent(admin_registry(call->session->admin), vm) &&
           (request->accept_rollback || (request->accept_replay && suspension_is_saved(vm)));
}

static void start_tried(void *argument, enum status status)
{
    struct transfer *transfer = argument;
    struct admin_call *call = transfer->call;
    const struct vm *vm = registry_vm(admin_registry(call->session->admin), &transfer->vm);
    struct command command = {.kind = COMMAND_RESTART_AUTHORIZED};
    const struct node *destination = NULL;
    struct placement_demand demand;
    struct refusal refusal = {0};

    if (!vm || vm->state == VM_DELETED) {
        refusal =
            refusal_make(REFUSAL_WRONG_STATE, "it was deleted; `tccpctl vm disk copies` shows "
                                              "whether a disk can still be rescued");
    } else if (status != STATUS_OK) {
        refusal = refusal_make(REFUSAL_TICKET, "the coordinator cannot open its ticket: if that "
                                               "persists, `tccpctl vm rescue` reads its disk");
    } else if (suspension_is_in_doubt(admin_registry(call->session->admin), vm) &&
               !call->request->vm_start->accept_replay) {
        refusal =
            refusal_make(REFUSAL_WRONG_STATE,
                         "a recovery or a rollback may have forgotten a resume. If the "
                         "VM has not run since its suspension, an owner can use `tccpctl vm "
                         "resume` with --accept-replay; `tccpctl vm stop` discards the memory");
    } else if (blank_disks_check_vm(call->session->admin->reconciler->listings,
                                    admin_registry(call->session->admin), vm,
                                    &refusal) == STATUS_OK &&
               rescue_read(call->request->vm_start, &command, &refusal) == STATUS_OK) {
        demand =
            placer_inform(call->session->admin->reconciler->placer, placement_demand_of(vm, NULL));
        demand.needs |= command.vm.rescue.size > 0 ? CAPABILITY_RESCUE_BOOTS : 0;
        destination =
            admin_place(call->session, call->request->vm_start->node, &demand, 0, &refusal);
        destination = place_or_repeat(call, vm, destination);
    }
    if (destination) {
        command.vm.accepts_rollback = accepts_rollback(call, vm);
        registry_rest_on_node(destination, &command.rests);
        transfer_propose(transfer, vm, destination, &command);
    } else {
        admin_refuse(call, &refusal);
        free(transfer);
    }
}

void admin_vm_start(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const struct vm *vm;
    struct transfer *transfer;

    if (registry_level(admin_registry(admin)) < 2 && consensus_leads(admin->consensus)) {
        admin_refuse_with(call, REFUSAL_LEVEL, "starting a VM again needs command level 2");
        return;
    }
    if (call->request->vm_start->rescue.len > 0 &&
        !admin_has_level(call, LEVEL_RESCUE_BOOTS, "rescue boots")) {
        return;
    }
    transfer = transfer_begin(call, call->request->vm_start->vm, ORDER_LAUNCH, &vm);
    if (transfer) {
        key_release_try_ticket(admin->reconciler->keys, vm, start_tried, transfer);
    }
}

void admin_vm_proof_get(struct admin_call *call)
{
    const struct vm *vm = admin_find_vm(call, call->request->vm_proof_get->vm);
    Tccp__VmProof message = TCCP__VM_PROOF__INIT;
    OWN(bytes) struct bytes proof = {0};
    struct refusal refusal = {0};

    if (!vm) {
        return;
    }
    if (launch_proofs_get(call->session->admin->reconciler->proofs, vm,
                          call->request->vm_proof_get->report_version, &proof) != STATUS_OK) {
        key_release_request_proof(call->session->admin->reconciler->keys, vm);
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
    admin_answer(call, &message.base);
}

void admin_vm_tpm_ca_get(struct admin_call *call)
{
    const struct vm *vm = admin_find_vm(call, call->request->vm_tpm_ca_get->vm);
    Tccp__VmTpmCa message = TCCP__VM_TPM_CA__INIT;
    const struct key_release *keys = call->session->admin->reconciler->keys;
    OWN(bytes) struct bytes legacy = {0};
    OWN(bytes) struct bytes portable = {0};
    enum status status;

    if (!vm) {
        return;
    }
    if (!vm->guest.traits.vtpm || vm->state == VM_DELETED) {
        admin_refuse_with(call, REFUSAL_NOT_FOUND, "the VM has no vTPM");
        return;
    }
    status = key_release_vtpm_ca(keys, vm, VTPM_CA_LEGACY, &legacy);
    if (status == STATUS_OK) {
        status = key_release_vtpm_ca(keys, vm, VTPM_CA_PORTABLE, &portable);
    }
    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    message.certificate = protobuf_data(bytes_view(&legacy));
    message.portable_certificate = protobuf_data(bytes_view(&portable));
    admin_answer(call, &message.base);
}
