/* The commands of a VM's life, from its launch to its tombstone. What all commands about VMs share
 * is in vms.c. */
#include "tcd/core/disk/in_place.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/vms.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/audit.h"
#include "tcd/core/cause.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/health/health.h"
#include "tcd/core/health/responses.h"
#include "tcd/core/index.h"
#include "tcd/core/net/networks.h"
#include "tcd/core/net/private_networks.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/tenant/quotas.h"
#include "tcd/core/vm/cpus.h"
#include "tcd/core/vm/dedication.h"
#include "tcd/core/vm/guests.h"
#include "tcd/core/vm/labels.h"
#include "tcd/core/vm/pending.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/rekeys.h"
#include "tcd/core/vm/restarts.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/shutdowns.h"
#include "tcd/core/vm/spread.h"
#include "tcd/core/vm/suspension.h"

#include <stdio.h>
#include <string.h>

/* The same where the VM was found when the command was checked. */
static struct vm *checked_vm(const struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    ASSERT(vm);
    return vm;
}

/* The node of the registration that the command rests on: it was found when that was checked. */
static struct node *resting_node(const struct registry *registry, const struct command *command)
{
    struct node *node = node_find_registration(registry, command->rests.registration);

    ASSERT(node);
    return node;
}

enum refusal_code vm_check_owner(struct registry *registry, const struct vm *vm,
                                 const struct command *command)
{
    const struct node *node = resting_node(registry, command);

    if (vm->owner.registration != command->rests.registration) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the VM's owner is another");
    }
    if (!node->registration.live) {
        return state_refuse(registry, REFUSAL_NO_LEASE, "node %s", node->name.text);
    }
    return REFUSAL_NONE;
}

static struct vm_place place_of(const struct node *node)
{
    return (struct vm_place){.node = node->id, .registration = node->registration.id};
}

enum status vm_check_admission(const struct registry *registry, const struct command *launch,
                               struct refusal *ret_refusal)
{
    if (registry_level(registry) < LEVEL_GUESTS) {
        return STATUS_OK;
    }
    TRY(account_check_launch(registry, launch, ret_refusal));
    TRY(spread_check_room(registry, &launch->launch_authorized.customer,
                          launch->launch_authorized.policy.spread, ret_refusal));
    if (digest_is_zero(&launch->launch_authorized.predecessor)) {
        TRY(cards_check(registry, &launch->launch_authorized.guest,
                        &launch->launch_authorized.customer, ret_refusal));
    } else {
        TRY(rekey_check_launch(registry, launch, ret_refusal));
    }
    TRY(private_check_launch(registry, launch, ret_refusal));
    TRY(second_disks_check_launch(registry, launch, ret_refusal));
    return quota_check_launch(registry, launch, ret_refusal);
}

static enum refusal_code check_launch(struct registry *registry, const struct node *node,
                                      const struct command *command)
{
    const struct vm *former = vm_of_command(registry, command);
    const struct placement_demand demand = placement_demand_of_launch(command);
    struct refusal refusal;

    if (!digest_is_zero(&command->actor) &&
        !digest_equal(&command->actor, &command->launch_authorized.customer)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED, "the request is another customer's");
    }
    if (former) {
        return state_refuse(
            registry, former->state == VM_DELETED ? REFUSAL_TOMBSTONE : REFUSAL_ALREADY_EXISTS,
            "the VM is %s", vm_state_name(former->state));
    }
    if (registry_disk(registry, &command->launch_authorized.vm)) {
        return state_refuse(registry, REFUSAL_ALREADY_EXISTS, "a disk has that id");
    }
    if (command->launch_authorized.ticket_expiry_s <= registry->tombstone_horizon_s) {
        return state_refuse(registry, REFUSAL_TICKET_EXPIRED, "tombstones are kept since then");
    }
    if (registry->vms.count >= CORE_VM_COUNT_MAX) {
        return state_refuse(registry, REFUSAL_LIMIT, "%u VMs", (unsigned)CORE_VM_COUNT_MAX);
    }
    if (vm_check_admission(registry, command, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    return vm_check_placement(registry, node, &demand);
}

enum refusal_code vm_launch(struct registry *registry, const struct command *command)
{
    const struct node *node = resting_node(registry, command);
    struct vm *vm;

    TRY_VERDICT(check_launch(registry, node, command));
    vm = state_alloc(1, sizeof *vm);
    vm->id = command->launch_authorized.vm;
    vm->name = command->launch_authorized.name;
    vm->customer = command->launch_authorized.customer;
    vm->image = command->launch_authorized.image;
    vm->request = state_copy(command->launch_authorized.request);
    vm->policy = command->launch_authorized.policy;
    memcpy(vm->pseudonym, command->launch_authorized.pseudonym, PSEUDONYM_SIZE);
    vm->ticket_expiry_s = command->launch_authorized.ticket_expiry_s;
    vm->vcpu_count = command->launch_authorized.vcpu_count;
    vm->memory_size = command->launch_authorized.memory_size;
    vm->release_count = 1;
    rekey_launch(registry, vm, command);
    guest_launch(registry, vm, &command->launch_authorized.guest);
    disk_launch(vm, node, command->launch_authorized.has_local_disk);
    vm->disk.is_strict = command->launch_authorized.is_strict;
    rollback_mark_new(registry, &vm->disk);
    ownership_note_action(registry, vm, ACTION_START);
    vm_insert(registry, vm);
    vm_set_owner(registry, vm, place_of(node));
    if (!command->launch_authorized.stays_stopped) {
        dedication_note_release(registry, vm, node->id);
    }
    vm_decide(registry, vm, command->launch_authorized.stays_stopped ? VM_STOPPED : VM_LAUNCHING);
    vm->start_generation = vm->generation;
    audit_digest(registry, "customer", &vm->customer);
    audit_digest(registry, "image", &vm->image);
    guest_audit(registry, vm);
    second_disks_launch(registry, vm, command);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

/* By itself a VM is started anew only where it went with its node, and its policy says so. Its
 * customer may always have it started, an operator as far as the policy does not forbid it. */
static enum refusal_code check_restart(struct registry *registry, const struct vm *vm,
                                       const struct node *node, const struct command *command)
{
    const struct node *former = vm->peer.node != 0 ? node_find(registry, vm->peer.node) : NULL;
    struct placement_demand demand = placement_demand_of(vm, NULL);
    struct refusal refusal;

    TRY_VERDICT(rescue_run_check_start(registry, vm, command));
    TRY_VERDICT(rollback_check_start(registry, vm));
    demand.needs |= command->vm.rescue.size > 0 ? CAPABILITY_RESCUE_BOOTS : 0;
    if (vm->forgotten_policy_number != 0) {
        return state_refuse(registry, REFUSAL_POLICY_OUTDATED,
                            "the coordinator's recovery has forgotten it");
    }
    if (health_holds(vm) && !vm_is_owned_by(vm, &command->actor)) {
        return state_refuse(
            registry, REFUSAL_NOT_AUTHORIZED, "it is held for its health: only %s starts it",
            registry_wording(registry, LEVEL_OWNER_LISTS, "an owner", "its administrator"));
    }
    if (vm_was_cut_off(vm) && !vm->policy.may_restart &&
        (registry_level(registry) < 2 || !vm_is_owned_by(vm, &command->actor))) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT, PHRASE_RESTART_FORBIDDEN);
    }
    if (registry_level(registry) < 2) {
        return vm_check_placement(registry, node, &demand);
    }
    if (digest_is_zero(&command->actor) && !vm->lost_with_node && !suspension_is_saved(vm) &&
        !vm->shutdown.has_begun) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it was not lost with its node");
    }
    /* One that is away destroys what it holds when it comes back and shows its inventory. */
    if (former && former->registration.live) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, PHRASE_COPY_REMAINS);
    }
    /* Its node may have come back since that was proposed. */
    if (digest_is_zero(&command->actor) && !pending_is_to_restart(registry, vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its node may still have it");
    }
    /* It would still run but for the operator, so a quota must not keep it down. */
    if (!vm->shutdown.has_begun && quota_check_start(registry, vm, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    return vm_check_placement(registry, node, &demand);
}

/* Why it was started anew where nobody had asked for it, for as long as nothing else is to be said
 * of it. */
static void restart_note(const struct registry *registry, struct vm *vm,
                         const struct command *command)
{
    char detail[sizeof vm->detail] = "";

    if (digest_is_zero(&command->actor) && registry_level(registry) >= 2) {
        (void)snprintf(detail, sizeof detail, "%s: %.*s",
                       vm_disk_lasts(vm) ? "started again from its disk"
                                         : "started anew from its image",
                       (int)sizeof detail - 32, vm->detail);
    }
    vm_explain(vm, detail);
}

enum refusal_code vm_restart(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);
    const struct node *node = resting_node(registry, command);

    TRY_VERDICT(check_restart(registry, vm, node, command));
    if (vm->owner.node != node->id) {
        /* What may still lie there is worthless from now on. */
        vm_set_peer(registry, vm, vm->owner);
        memcpy(vm->peer_pseudonym, vm->pseudonym, PSEUDONYM_SIZE);
    }
    vm->peer_complete = false;
    vm->stop_requested = false;
    vm->lost_with_node = false;
    vm_set_owner(registry, vm, place_of(node));
    memcpy(vm->pseudonym, command->vm.pseudonym, PSEUDONYM_SIZE);
    vm_note_release(registry, vm, node->id);
    restart_note(registry, vm, command);
    rollback_accept_vm(registry, vm);
    ownership_note_action(registry, vm, ACTION_START);
    disk_restart(registry, vm);
    suspension_start(vm);
    rescue_run_start(vm, command);
    restarts_note_start(registry, vm);
    if (!suspension_is_saved(vm) || vm->health.response != HEALTH_IGNORE) {
        health_begin_anew(vm);
    }
    vm_decide(registry, vm, VM_LAUNCHING);
    vm->start_generation = vm->generation;
    if (suspension_is_saved(vm)) {
        audit_number(registry, "saved-generation", suspension_generation(vm));
    }
    rescue_run_audit(registry, vm);
    if (command->vm.accepts_rollback) {
        audit_number(registry, "accepts-rollback", 1);
    }
    if (vm->detail[0]) {
        audit_text(registry, "detail", vm->detail);
    }
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code vm_reissue_key(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);
    const struct vm_place *place = command->vm.destination ? &vm->peer : &vm->owner;

    if ((vm->state == VM_MIGRATING) != command->vm.destination) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the VM is %s",
                            vm_state_name(vm->state));
    }
    if (place->registration != command->rests.registration) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the VM is not that registration's");
    }
    TRY_VERDICT(vm->state == VM_RUNNING || vm->state == VM_RESUMING
                    ? vm_check_continuation(registry, resting_node(registry, command), &vm->policy)
                    : vm_check_release(registry, resting_node(registry, command), &vm->policy));
    vm_note_release(registry, vm, place->node);
    vm_note(registry, vm, vm->state);
    audit_text(registry, "to", command->vm.destination ? "destination" : "owner");
    if (command->vm.destination && registry->level >= LEVEL_AUDIT_LINKS) {
        audit_bytes(registry, "destination", VIEW_OF_ARRAY(vm->peer_pseudonym));
    }
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code vm_launched(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);

    TRY_VERDICT(vm_check_owner(registry, vm, command));
    if (vm->disk.is_opening) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its disk is not opened yet");
    }
    vm->measurement = command->vm.measurement;
    vm->proof = command->vm.proof;
    suspension_confirm_run(vm);
    /* A start that was called off may still get this far. */
    if (!vm->stop_requested) {
        rollback_accept_vm(registry, vm);
    }
    vm_note(registry, vm, VM_RUNNING);
    audit_digest(registry, "measurement", &vm->measurement);
    audit_digest(registry, "proof", &vm->proof);
    rescue_run_audit(registry, vm);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code vm_request_stop(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);

    /* An operator could otherwise get around a policy that forbids a restart. */
    if (vm->state == VM_LOST && !vm_disk_lasts(vm) && !vm_is_owned_by(vm, &command->actor)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the VM is lost");
    }
    ownership_note_action(registry, vm, ACTION_STOP);
    suspension_discard(vm);
    shutdown_stay_down(vm);
    /* A running copy that turns up later must not undo the stop. */
    if (vm->state == VM_LOST) {
        vm->missed_generation = 0;
    }
    if (vm_has_ended(vm)) {
        vm_decide_stopped(registry, vm);
    } else {
        guest_request_stop(vm, command->vm.grace_ms, command->vm.waits_for_disk);
        vm->stop_requested = true;
        vm_note(registry, vm, vm->state);
    }
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

/* To a VM of these states the loss of its node is the end of a run. One that was only being started
 * would be started again and again; but one that has a run behind it on its disk is to outlast a
 * second power cut, too. After a rescue boot, its disks may be half repaired. */
static bool goes_with_node(const struct registry *registry, const struct vm *vm)
{
    return registry_level(registry) >= 2 && !vm->stop_requested && !vm_runs_rescue(vm) &&
           (vm->state != VM_LAUNCHING || (vm_disk_lasts(vm) && !digest_is_zero(&vm->measurement)));
}

/* The agent that held the VM saw its QEMU or its disk engine die. A start that fails is no crash;
 * see restarts.h. A later registration cannot know that the VM has really ended. */
static bool has_crashed(const struct registry *registry, const struct vm *vm, enum stop_cause cause)
{
    return registry_level(registry) >= LEVEL_CRASH_RESTART && cause == STOP_FAILED &&
           vm->state != VM_LAUNCHING &&
           node_find(registry, vm->owner.node)->registration.id == vm->owner.registration;
}

/* The end of a run, with its leaf. One whose disk lasts, and that was to stop, has nothing to lose
 * with its node. */
static void decide_end(struct registry *registry, struct vm *vm, enum stop_cause cause)
{
    const bool is_stopped =
        cause == STOP_ENDED || (cause == STOP_LOST && vm->stop_requested && vm_disk_lasts(vm));
    const bool is_retried = restarts_note_end(registry, vm, cause);

    if (suspension_end_run(registry, vm, cause, is_retried)) {
        vm_decide_stopped(registry, vm);
        audit_number(registry, "saved-generation", suspension_generation(vm));
        return;
    }
    /* Otherwise the owners would blame whoever had asked for an earlier stop. */
    if (!vm->stop_requested) {
        ownership_note_action(registry, vm, ACTION_STOP);
    }
    vm->lost_with_node = is_retried || ((cause == STOP_LOST || has_crashed(registry, vm, cause)) &&
                                        goes_with_node(registry, vm));
    if (vm->stop_requested && registry_level(registry) >= LEVEL_FINAL_STOPS) {
        vm->peer_complete = false;
    }
    vm->stop_requested = false;
    if (is_stopped) {
        vm_decide_stopped(registry, vm);
    } else {
        vm_decide(registry, vm, VM_LOST);
    }
    disk_offer_spare(vm);
}

/* Its node was away for so long that the VM was lost, and is back without it: nothing of it will be
 * found any more. */
static enum refusal_code vm_missed(struct registry *registry, struct vm *vm,
                                   const struct node *node, const struct command *command)
{
    if (command->vm.cause != STOP_LOST || node->registration.id == vm->owner.registration) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the VM is lost");
    }
    vm->owner.registration = node->registration.id;
    vm_decide(registry, vm, VM_LOST);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code vm_stopped(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);
    const struct node *node = resting_node(registry, command), *destination;
    bool has_closed;

    /* A registration later than the VM's speaks for the node too: its inventory has no such VM. */
    if (node->id != vm->owner.node) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the VM's owner is another");
    }
    if (!node->registration.live) {
        return state_refuse(registry, REFUSAL_NO_LEASE, "node %s", node->name.text);
    }
    if (vm->state == VM_LOST) {
        return vm_missed(registry, vm, node, command);
    }
    memcpy(vm->detail, command->vm.detail, sizeof vm->detail);
    vm->refused = command->vm.refused;
    if (vm->shutdown.has_begun && command->vm.cause == STOP_ENDED) {
        char detail[sizeof vm->detail];

        /* The node's text may go on to say that the guest had to be forced off. */
        (void)snprintf(detail, sizeof detail, "it was shut down for maintenance%.60s",
                       strchr(command->vm.detail, ';') ?: "");
        vm_explain(vm, detail);
    }
    if (command->vm.cause == STOP_ENDED && !vm->stop_requested &&
        response_of(registry, vm, node, &destination) == RESPONSE_STOP) {
        vm_explain(vm, registry_response_cause(vm, node).text);
    }
    has_closed = disk_stopped(registry, vm, node, command);
    /* This registration has shown its inventory, so a restart need not wait for another. */
    if (command->vm.cause == STOP_LOST &&
        (vm_disk_lasts(vm) || registry_level(registry) >= LEVEL_CRASH_RESTART)) {
        vm->owner.registration = node->registration.id;
    }
    decide_end(registry, vm, command->vm.cause);
    guest_stopped(registry, vm, node, command);
    audit_text(registry, "detail", vm->detail);
    if (has_closed) {
        disks_audit(registry, vm);
    }
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code vm_fence(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);
    const struct node *node = resting_node(registry, command);

    if (node->id != vm->owner.node) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the VM's owner is another");
    }
    if (node->registration.live) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "node %s has a lease", node->name.text);
    }
    if (registry_level(registry) >= 2) {
        vm_explain(vm, node->standing == NODE_GOOD
                           ? "its node lost its lease, and was not back in time"
                           : registry_response_cause(vm, node).text);
    }
    decide_end(registry, vm, STOP_LOST);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

void vm_bury(struct registry *registry, struct vm *vm, bool keeps_files)
{
    rekey_forget(registry, vm);
    ownership_note_action(registry, vm, ACTION_DELETE);
    account_add_tombstone(registry, &vm->customer, TOMBSTONE_VM);
    in_place_close(vm, "the VM was deleted");
    second_disks_outlive(registry, vm);
    disk_delete(vm, keeps_files);
    vm_set_owner(registry, vm, (struct vm_place){0});
    vm_set_peer(registry, vm, (struct vm_place){0});
    snapshots_forget(&vm->disk);
    vm->peer_complete = false;
    vm->lost_with_node = false;
    bytes_free(&vm->request);
    bytes_free(&vm->policy_change);
    bytes_free(&vm->disk.owners.list);
    cpu_reference_clear(registry, &vm->cpu);
    health_forget(vm);
    labels_forget(vm);
    vm_backups_forget(vm);
    if (vm->guest.cards_held_until_s <= registry_now(registry).steady_s) {
        cards_take_back(registry, &vm->guest);
    }
    vm_decide(registry, vm, VM_DELETED);
    digest_touch_vm(registry, vm);
}

enum refusal_code vm_delete(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);

    TRY_VERDICT(second_disks_check_parting(registry, vm));
    vm_bury(registry, vm, command->vm.keeps_files);
    return REFUSAL_NONE;
}

enum refusal_code vm_readopt(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);
    const struct node *node = resting_node(registry, command);

    if (node->id != vm->owner.node) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the VM's owner is another");
    }
    if (node->registration.id == vm->owner.registration) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "that registration owns it already");
    }
    TRY_VERDICT(vm_check_continuation(registry, node, &vm->policy));
    vm->owner.registration = node->registration.id;
    memcpy(vm->pseudonym, command->vm.pseudonym, PSEUDONYM_SIZE);
    vm_note_release(registry, vm, node->id);
    vm->lost_with_node = false;
    if (vm->state == VM_PAUSED || (vm->state == VM_LOST && registry_level(registry) >= 2)) {
        vm_explain(vm, "");
    }
    /* A resume that was not granted begins again, because its copy may have lost its agent. */
    if (suspension_is_saved(vm)) {
        disk_restart(registry, vm);
    }
    if (disk_readopt(registry, vm)) {
        vm_decide(registry, vm, VM_LAUNCHING);
        rollback_call_off(registry, vm);
    } else {
        vm_decide(registry, vm,
                  vm->state == VM_LOST || vm->state == VM_PAUSED ? VM_RESUMING : vm->state);
    }
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code vm_grant(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);
    const struct node *node = resting_node(registry, command);

    TRY_VERDICT(vm_check_owner(registry, vm, command));
    /* Fail closed: what runs there may go on until its fence, but nothing is started anew. */
    if (node->standing != NODE_GOOD) {
        return state_refuse(registry,
                            node->standing == NODE_REVOKED ? REFUSAL_NODE_REVOKED
                                                           : REFUSAL_NODE_QUARANTINED,
                            "node %s", node->name.text);
    }
    if (health_holds(vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is held for its health");
    }
    if (vm->granted_generation == vm->generation) {
        return state_refuse(registry, REFUSAL_ALREADY_EXISTS, "granted before");
    }
    if (vm->disk.is_opening) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its disk is not opened yet");
    }
    vm_cpu_grant(registry, vm, node);
    disk_grant(vm);
    snapshots_grant(vm);
    suspension_grant(registry, vm);
    vm->granted_generation = vm->generation;
    vm_note(registry, vm, vm->state);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code vm_copy_destroyed(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);
    const struct node *node = resting_node(registry, command);

    if (vm->peer.node == 0 || node->id != vm->peer.node) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "no copy is known there");
    }
    vm_set_peer(registry, vm, (struct vm_place){0});
    vm->peer_complete = false;
    memset(vm->peer_pseudonym, 0, sizeof vm->peer_pseudonym);
    vm_note(registry, vm, vm->state);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

bool registry_vm_is_purgeable(const struct registry *registry, const struct vm *vm,
                              uint64_t horizon_s)
{
    const uint64_t steady_s =
        registry->level >= LEVEL_STEADY_CLOCK ? registry_now(registry).steady_s : horizon_s;

    return vm->state == VM_DELETED && vm->ticket_expiry_s <= horizon_s &&
           ownership_notice_until_s(vm) <= horizon_s && vm->guest.cards_held_until_s <= steady_s &&
           disk_owners_needed_until_s(&vm->disk, vm->changed_at_s) <= horizon_s &&
           !disk_awaits_erasure(registry, &vm->disk);
}

/* This entry takes the place of the record, so that the owners can still find the VM's history. */
static void purge_note(struct registry *registry, const struct vm *vm)
{
    if (registry->level < LEVEL_AUDIT_LINKS) {
        return;
    }
    audit_begin_effect(registry, "vm-purged");
    vm_audit(registry, vm);
    audit_text(registry, "name", vm->name.text);
    audit_digest(registry, "customer", &vm->customer);
    if (!digest_is_zero(&vm->guest.traits.second_key)) {
        audit_digest(registry, "second-key", &vm->guest.traits.second_key);
    }
    owners_audit(registry, &vm->disk);
    audit_number(registry, "releases", vm->release_count);
    audit_number(registry, "previous-purge", registry->audit_last_purge);
    registry->audit_last_purge = vm->last_entry;
}

enum refusal_code tombstones_purge(struct registry *registry, const struct command *command)
{
    uint64_t horizon_s = command->tombstones_purged.horizon_s;
    struct vm *vm;
    size_t cursor = 0;

    if (horizon_s <= registry->tombstone_horizon_s) {
        return state_refuse(registry, REFUSAL_ALREADY_EXISTS, "purged up to later");
    }
    /* Only the purged tickets have to be refused. A horizon from a wrong date would refuse all. */
    if (registry->level < LEVEL_STEADY_CLOCK) {
        registry->tombstone_horizon_s = horizon_s;
    }
    while ((vm = table_next(&registry->vms, &cursor))) {
        if (registry_vm_is_purgeable(registry, vm, horizon_s)) {
            registry->tombstone_horizon_s =
                max_u64(registry->tombstone_horizon_s, vm->ticket_expiry_s);
            purge_note(registry, vm);
            cards_take_back(registry, &vm->guest);
            account_remove_tombstone(registry, &vm->customer, TOMBSTONE_VM);
            ASSERT(table_remove(&registry->vms, &vm->id) == vm);
            (void)table_remove(&registry->disks, &vm->id);
            index_remove_disk(registry, &vm->disk);
            vm_free(vm);
        }
    }
    second_disks_purge(registry, horizon_s);
    audit_begin(registry);
    audit_number(registry, "horizon", horizon_s);
    return REFUSAL_NONE;
}
