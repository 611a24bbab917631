#include "tcd/core/vms.h"

#include "tcd/core/accounts.h"
#include "tcd/core/audit.h"
#include "tcd/core/digest.h"
#include "tcd/core/disk_moves.h"
#include "tcd/core/disk_snapshots.h"
#include "tcd/core/disks.h"
#include "tcd/core/guests.h"
#include "tcd/core/networks.h"
#include "tcd/core/nodes.h"
#include "tcd/core/pending.h"
#include "tcd/core/placement.h"
#include "tcd/core/quotas.h"
#include "tcd/core/recovery.h"
#include "tcd/core/responses.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define IN(state) (1U << (state))

/* In which states a command is legal. Where it leads is said where the command is applied. */
static const unsigned vm_moves[COMMAND_KIND_COUNT] = {
    [COMMAND_RESTART_AUTHORIZED] = IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_KEY_REISSUED] = IN(VM_LAUNCHING) | IN(VM_RUNNING) | IN(VM_MIGRATING) | IN(VM_RESUMING),
    /* Of one that runs: its proof is made again, for its present generation. */
    [COMMAND_LAUNCHED] = IN(VM_LAUNCHING) | IN(VM_RUNNING),
    [COMMAND_VM_STOP_REQUESTED] =
        IN(VM_LAUNCHING) | IN(VM_RUNNING) | IN(VM_MIGRATING) | IN(VM_PAUSED) | IN(VM_RESUMING),
    [COMMAND_VM_STOPPED] = IN(VM_LAUNCHING) | IN(VM_RUNNING) | IN(VM_PAUSED) | IN(VM_RESUMING),
    [COMMAND_VM_FENCED] = IN(VM_LAUNCHING) | IN(VM_RUNNING) | IN(VM_PAUSED) | IN(VM_RESUMING),
    [COMMAND_VM_DELETED] = IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_VM_READOPTED] =
        IN(VM_LAUNCHING) | IN(VM_RUNNING) | IN(VM_PAUSED) | IN(VM_RESUMING) | IN(VM_LOST),
    [COMMAND_GRANT_ISSUED] = IN(VM_LAUNCHING) | IN(VM_RUNNING) | IN(VM_RESUMING),
    [COMMAND_GRANT_WITHDRAWN] = IN(VM_RUNNING) | IN(VM_RESUMING),
    [COMMAND_VM_LOCATED] = IN(VM_RESUMING) | IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_VM_REBOOT_REQUESTED] = IN(VM_RUNNING),
    [COMMAND_VM_REBOOTED] = IN(VM_RUNNING) | IN(VM_MIGRATING) | IN(VM_PAUSED) | IN(VM_RESUMING),
    [COMMAND_VM_ALLOWED] = ~IN(VM_DELETED),
    [COMMAND_COPY_DESTROYED] =
        IN(VM_LAUNCHING) | IN(VM_RUNNING) | IN(VM_PAUSED) | IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_MIGRATION_AUTHORIZED] = IN(VM_RUNNING),
    [COMMAND_MIGRATION_REPORTED] = IN(VM_MIGRATING),
    [COMMAND_MIGRATION_DONE] = IN(VM_MIGRATING),
    [COMMAND_MIGRATION_ABORTED] = IN(VM_MIGRATING),
    [COMMAND_RESUMED] = IN(VM_RESUMING),
    [COMMAND_OWNERSHIP_REVERTED] = IN(VM_LOST),
    [COMMAND_DISKS_OPENED] = IN(VM_LAUNCHING),
    [COMMAND_DISK_ACCEPTED] = IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_DISK_RESIZED] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_DISK_ERASED] = ~0U,
    [COMMAND_SNAPSHOT_REQUESTED] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_SNAPSHOT_ASSIGNED] = IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_SNAPSHOT_TAKEN] = IN(VM_RUNNING) | IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_SNAPSHOT_FAILED] = IN(VM_RUNNING) | IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_SNAPSHOT_DELETED] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_SNAPSHOT_RESTORED] = IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_RESTORE_CANCELLED] = IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_DISK_TIDIED] = IN(VM_RUNNING) | IN(VM_STOPPED) | IN(VM_LOST),
};

/* ... and from level 2 on (tcd/core/level.h). */
static const unsigned vm_moves_later[COMMAND_KIND_COUNT] = {
    [COMMAND_VM_STOPPED] = IN(VM_LOST),
};

/* ... and where its disk lasts, unless a recovery has lost track of it. */
static const unsigned vm_moves_lasting[COMMAND_KIND_COUNT] = {
    [COMMAND_VM_STOP_REQUESTED] = IN(VM_LOST),
};

const char *vm_state_name(enum vm_state state)
{
    static const char *const names[VM_STATE_COUNT] = {
        [VM_LAUNCHING] = "launching", [VM_RUNNING] = "running",   [VM_MIGRATING] = "migrating",
        [VM_PAUSED] = "paused",       [VM_RESUMING] = "resuming", [VM_STOPPED] = "stopped",
        [VM_LOST] = "lost",           [VM_DELETED] = "deleted",
    };

    ASSERT(state < VM_STATE_COUNT);
    return names[state];
}

static bool by_migration(enum command_kind kind)
{
    return kind == COMMAND_MIGRATION_REPORTED || kind == COMMAND_MIGRATION_DONE ||
           kind == COMMAND_MIGRATION_ABORTED;
}

struct vm *vm_of_command(const struct registry *registry, const struct command *command)
{
    if (by_migration(command->kind)) {
        return table_find(&registry->migrations, &command->migration.migration);
    }
    if (command->kind == COMMAND_LAUNCH_AUTHORIZED || vm_moves[command->kind] != 0) {
        return table_find(&registry->vms, &command->vm.vm);
    }
    return NULL;
}

/* The same where the VM was found when the command was checked. */
static struct vm *checked_vm(const struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    ASSERT(vm);
    return vm;
}

bool vm_is_owned_by(const struct vm *vm, const struct digest *key_id)
{
    return digest_equal(&vm->customer, key_id) ||
           (digest_equal(&vm->guest.traits.second_key, key_id) && !digest_is_zero(key_id));
}

enum refusal_code vm_authorize(struct registry *registry, const struct vm *vm,
                               const struct command *command)
{
    const struct user *user;

    if (digest_is_zero(&command->actor)) {
        return REFUSAL_NONE;
    }
    user = table_find(&registry->users_by_key, &command->actor);
    if (user->role == USER_CUSTOMER && !vm_is_owned_by(vm, &command->actor)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED, "the VM belongs to another customer");
    }
    return REFUSAL_NONE;
}

enum refusal_code vm_check_move(struct registry *registry, const struct vm *vm,
                                enum command_kind kind)
{
    const unsigned later = registry_level(registry) >= 2 ? vm_moves_later[kind] : 0;
    const unsigned lasting =
        vm_disk_lasts(vm) && !recovery_seeks(registry, vm) ? vm_moves_lasting[kind] : 0;

    if (recovery_doubts(registry, vm) && kind != COMMAND_VM_LOCATED &&
        kind != COMMAND_VM_STOP_REQUESTED && kind != COMMAND_VM_ALLOWED) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "the coordinator was recovered, and still looks for the VM");
    }
    if (((vm_moves[kind] | later | lasting) & IN(vm->state)) == 0) {
        return state_refuse(registry,
                            vm->state == VM_DELETED ? REFUSAL_TOMBSTONE : REFUSAL_WRONG_STATE,
                            "the VM is %s", vm_state_name(vm->state));
    }
    return REFUSAL_NONE;
}

enum refusal_code vm_check_release(struct registry *registry, const struct node *node,
                                   const struct launch_policy *policy)
{
    enum refusal_code verdict = registry_node_admits(registry, node);

    if (verdict == REFUSAL_NONE) {
        verdict = placement_allows(node, policy);
    }
    return verdict == REFUSAL_NONE ? REFUSAL_NONE
                                   : state_refuse(registry, verdict, "node %s", node->name.text);
}

enum refusal_code vm_check_placement(struct registry *registry, const struct node *node,
                                     const struct placement_demand *demand)
{
    switch (placement_objection(registry, node, demand)) {
    case OBJECTION_UNFIT:
    case OBJECTION_POLICY:
        return vm_check_release(registry, node, demand->policy);
    case OBJECTION_IDLE:
        return state_refuse(registry, REFUSAL_NO_PLACEMENT, "node %s runs no VMs", node->name.text);
    case OBJECTION_CORDONED:
        return state_refuse(registry, REFUSAL_NO_PLACEMENT, "node %s", node->name.text);
    case OBJECTION_DISK_ELSEWHERE:
    case OBJECTION_STORAGE:
    case OBJECTION_LEFTOVER:
    case OBJECTION_RELEASE:
    case OBJECTION_FIRMWARE:
    case OBJECTION_CPU_LEVEL:
    case OBJECTION_NETWORK:
        return state_refuse(registry, REFUSAL_NO_PLACEMENT, "%s",
                            placement_reasons(registry, demand, node, 0, false).text);
    case OBJECTION_CPU:
        return state_refuse(registry, REFUSAL_NO_PLACEMENT, "node %s has another CPU",
                            node->name.text);
    case OBJECTION_MEMORY:
        return state_refuse(registry, REFUSAL_STALE_VERSION, "node %s has no memory left for it",
                            node->name.text);
    case OBJECTION_DISK_SPACE:
        return state_refuse(registry, REFUSAL_STALE_VERSION,
                            "node %s has no space left for its disk", node->name.text);
    case OBJECTION_NONE:
    case OBJECTION_COUNT:
        break;
    }
    return REFUSAL_NONE;
}

bool vm_has_ended(const struct vm *vm)
{
    return vm->state == VM_STOPPED || vm->state == VM_LOST || vm->state == VM_DELETED;
}

bool vm_was_cut_off(const struct vm *vm)
{
    return vm->state == VM_LOST ||
           (vm->state == VM_STOPPED && vm->disk.state.writer != 0 && !vm->disk.state.closed);
}

enum change { ADDED, REMOVED };

static void count_on(const struct registry *registry, uint64_t node_id, enum change change,
                     uint64_t memory_size)
{
    struct node *node = node_id != 0 ? node_find(registry, node_id) : NULL;

    if (node_id == 0) {
        return;
    }
    ASSERT(node);
    if (change == ADDED) {
        node->vm_count++;
        node->memory_taken += memory_size;
    } else {
        ASSERT(node->vm_count > 0 && node->memory_taken >= memory_size);
        node->vm_count--;
        node->memory_taken -= memory_size;
    }
}

/* A node that has nothing but a leftover may have been forgotten. */
static void count_files(const struct registry *registry, uint64_t node_id, enum change change,
                        uint64_t size)
{
    struct node *node = node_find(registry, node_id);

    if (node) {
        node->disk_taken = change == ADDED ? node->disk_taken + size : node->disk_taken - size;
    }
}

/* A VM has an owner from its launch to its deletion: so long it counts for its customer, too. */
static void count_owner(struct registry *registry, const struct vm *vm, enum change change)
{
    if (vm->owner.node == 0) {
        return;
    }
    count_on(registry, vm->owner.node, change, vm_has_ended(vm) ? 0 : vm->memory_size);
    if (vm_disk_is_local(vm)) {
        count_files(registry, vm->owner.node, change, disk_footprint(vm));
    }
    for (unsigned i = 0; i < vm->disk.leftover_count; i++) {
        count_files(registry, vm->disk.leftovers[i].node, change, vm->disk.leftovers[i].size);
    }
    (change == ADDED ? account_add : account_remove)(registry, vm);
}

void vm_uncount(struct registry *registry, const struct vm *vm)
{
    count_owner(registry, vm, REMOVED);
}

void vm_count(struct registry *registry, const struct vm *vm)
{
    count_owner(registry, vm, ADDED);
}

void vm_set_owner(struct registry *registry, struct vm *vm, struct vm_place place)
{
    count_owner(registry, vm, REMOVED);
    vm->owner = place;
    count_owner(registry, vm, ADDED);
}

void vm_set_peer(struct registry *registry, struct vm *vm, struct vm_place place)
{
    count_on(registry, vm->peer.node, REMOVED, vm->memory_size);
    vm->peer = place;
    count_on(registry, vm->peer.node, ADDED, vm->memory_size);
}

void vm_set_state(struct registry *registry, struct vm *vm, enum vm_state state)
{
    count_owner(registry, vm, REMOVED);
    vm->state = state;
    guest_follow_state(vm);
    disk_follow_state(vm);
    count_owner(registry, vm, ADDED);
    if (state != VM_LOST && state != VM_STOPPED) {
        vm->missed_generation = 0;
    }
}

void vm_audit(struct registry *registry, const struct vm *vm)
{
    audit_digest(registry, "vm", &vm->id);
    audit_number(registry, "generation", vm->generation);
    audit_text(registry, "state", vm_state_name(vm->state));
    audit_bytes(registry, "pseudonym", (struct view){vm->pseudonym, PSEUDONYM_SIZE});
}

void vm_note(struct registry *registry, struct vm *vm, enum vm_state state)
{
    vm_set_state(registry, vm, state);
    vm->changed_at_s = registry->time_s;
    registry->made_generation = vm->generation;
    audit_begin(registry);
    vm_audit(registry, vm);
}

void vm_note_aside(struct registry *registry, const struct vm *vm)
{
    registry->made_generation = vm->generation;
    audit_begin(registry);
    vm_audit(registry, vm);
    digest_touch_vm(registry, vm);
}

void vm_decide(struct registry *registry, struct vm *vm, enum vm_state state)
{
    const uint64_t floor = era_floor(registry->perimeter.era);

    vm->generation = (vm->generation > floor ? vm->generation : floor) + 1;
    snapshot_begin_anew(registry, vm);
    vm_note(registry, vm, state);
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
    TRY(cards_check(registry, &launch->launch_authorized.guest, &launch->launch_authorized.customer,
                    ret_refusal));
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
    enum refusal_code verdict = check_launch(registry, node, command);
    struct vm *vm;

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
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
    guest_launch(registry, vm, &command->launch_authorized.guest);
    disk_launch(vm, node);
    table_insert(&registry->vms, vm);
    vm_set_owner(registry, vm, place_of(node));
    vm_decide(registry, vm, VM_LAUNCHING);
    vm->start_generation = vm->generation;
    audit_digest(registry, "customer", &vm->customer);
    audit_digest(registry, "image", &vm->image);
    guest_audit(registry, vm);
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

    if (vm_was_cut_off(vm) && !vm->policy.may_restart &&
        (registry_level(registry) < 2 || !vm_is_owned_by(vm, &command->actor))) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT,
                            "its policy does not allow a new start after a loss");
    }
    if (registry_level(registry) < 2) {
        return vm_check_placement(registry, node, &demand);
    }
    if (digest_is_zero(&command->actor) && !vm->lost_with_node) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it was not lost with its node");
    }
    /* One that is away destroys what it holds when it comes back and shows its inventory. */
    if (former && former->registration.live) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "an earlier copy is still to be destroyed");
    }
    /* Its node may have come back since that was proposed. */
    if (digest_is_zero(&command->actor) && !pending_is_to_restart(registry, vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its node may still have it");
    }
    if (quota_check_start(registry, vm, &refusal) != STATUS_OK) {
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
    state_text(vm->detail, sizeof vm->detail, detail);
}

enum refusal_code vm_restart(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);
    const struct node *node = resting_node(registry, command);
    enum refusal_code verdict = check_restart(registry, vm, node, command);

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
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
    vm->release_count++;
    restart_note(registry, vm, command);
    disk_restart(vm);
    vm_decide(registry, vm, VM_LAUNCHING);
    vm->start_generation = vm->generation;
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
    enum refusal_code verdict;

    if ((vm->state == VM_MIGRATING) != command->vm.destination) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the VM is %s",
                            vm_state_name(vm->state));
    }
    if (place->registration != command->rests.registration) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the VM is not that registration's");
    }
    verdict = vm_check_release(registry, resting_node(registry, command), &vm->policy);
    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    vm->release_count++;
    vm_note(registry, vm, vm->state);
    audit_text(registry, "to", command->vm.destination ? "destination" : "owner");
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code vm_launched(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);
    enum refusal_code verdict = vm_check_owner(registry, vm, command);

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    if (vm->disk.is_opening) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its disk is not opened yet");
    }
    vm->measurement = command->vm.measurement;
    vm->proof = command->vm.proof;
    vm_note(registry, vm, VM_RUNNING);
    audit_digest(registry, "measurement", &vm->measurement);
    audit_digest(registry, "proof", &vm->proof);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

void vm_decide_stopped(struct registry *registry, struct vm *vm)
{
    vm->peer_complete = false;
    vm->lost_with_node = false;
    vm_decide(registry, vm, VM_STOPPED);
}

enum refusal_code vm_request_stop(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);

    if (vm->state == VM_LOST) {
        vm_decide_stopped(registry, vm);
    } else {
        guest_request_stop(vm, command->vm.grace_ms);
        vm->stop_requested = true;
        vm_note(registry, vm, vm->state);
    }
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

/* To a VM of these states the loss of its node is the end of a run. One that was only being started
 * would be started again and again; but one that has a run behind it on its disk is to outlast a
 * second power cut, too. */
static bool goes_with_node(const struct registry *registry, const struct vm *vm)
{
    return registry_level(registry) >= 2 && !vm->stop_requested &&
           (vm->state != VM_LAUNCHING || (vm_disk_lasts(vm) && !digest_is_zero(&vm->measurement)));
}

/* The end of a run, with its leaf. One whose disk lasts, and that was to stop, has nothing to lose
 * with its node. */
static void decide_end(struct registry *registry, struct vm *vm, enum stop_cause cause)
{
    const bool is_stopped =
        cause == STOP_ENDED || (cause == STOP_LOST && vm->stop_requested && vm_disk_lasts(vm));

    vm->lost_with_node = cause == STOP_LOST && goes_with_node(registry, vm);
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
    if (command->vm.cause == STOP_ENDED && !vm->stop_requested &&
        response_of(registry, vm, node, &destination) == RESPONSE_STOP) {
        state_text(vm->detail, sizeof vm->detail, registry_response_cause(vm, node).text);
    }
    has_closed = disk_stopped(registry, vm, node, command);
    decide_end(registry, vm, command->vm.cause);
    guest_stopped(registry, vm, node, command);
    audit_text(registry, "detail", vm->detail);
    if (has_closed) {
        disk_audit(registry, vm);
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
        state_text(vm->detail, sizeof vm->detail,
                   node->standing == NODE_GOOD ? "its node lost its lease, and was not back in time"
                                               : registry_response_cause(vm, node).text);
    }
    decide_end(registry, vm, STOP_LOST);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code vm_delete(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);

    disk_delete(vm);
    vm_set_owner(registry, vm, (struct vm_place){0});
    vm_set_peer(registry, vm, (struct vm_place){0});
    snapshots_forget(vm);
    vm->peer_complete = false;
    vm->lost_with_node = false;
    bytes_free(&vm->request);
    if (vm->guest.cards_held_until_s <= registry->time_s) {
        cards_take_back(registry, &vm->guest);
    }
    vm_decide(registry, vm, VM_DELETED);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code vm_readopt(struct registry *registry, const struct command *command)
{
    struct vm *vm = checked_vm(registry, command);
    const struct node *node = resting_node(registry, command);
    enum refusal_code verdict;

    if (node->id != vm->owner.node) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the VM's owner is another");
    }
    if (node->registration.id == vm->owner.registration) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "that registration owns it already");
    }
    verdict = vm_check_release(registry, node, &vm->policy);
    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    vm->owner.registration = node->registration.id;
    memcpy(vm->pseudonym, command->vm.pseudonym, PSEUDONYM_SIZE);
    vm->release_count++;
    vm->lost_with_node = false;
    if (vm->state == VM_PAUSED || (vm->state == VM_LOST && registry_level(registry) >= 2)) {
        state_text(vm->detail, sizeof vm->detail, "");
    }
    if (disk_readopt(vm)) {
        vm_decide(registry, vm, VM_LAUNCHING);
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
    enum refusal_code verdict = vm_check_owner(registry, vm, command);

    if (verdict != REFUSAL_NONE) {
        return verdict;
    }
    /* Fail closed: what runs there may go on until its fence, but nothing is started anew. */
    if (node->standing != NODE_GOOD) {
        return state_refuse(registry,
                            node->standing == NODE_REVOKED ? REFUSAL_NODE_REVOKED
                                                           : REFUSAL_NODE_QUARANTINED,
                            "node %s", node->name.text);
    }
    if (vm->granted_generation == vm->generation) {
        return state_refuse(registry, REFUSAL_ALREADY_EXISTS, "granted before");
    }
    if (vm->disk.is_opening) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its disk is not opened yet");
    }
    disk_grant(vm);
    snapshot_grant(vm);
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
    return vm->state == VM_DELETED && vm->ticket_expiry_s <= horizon_s &&
           vm->guest.cards_held_until_s <= horizon_s && !disk_awaits_erasure(registry, vm);
}

enum refusal_code tombstones_purge(struct registry *registry, const struct command *command)
{
    uint64_t horizon_s = command->tombstones_purged.horizon_s;
    struct vm *vm;
    size_t cursor = 0;

    if (horizon_s <= registry->tombstone_horizon_s) {
        return state_refuse(registry, REFUSAL_ALREADY_EXISTS, "purged up to later");
    }
    registry->tombstone_horizon_s = horizon_s;
    while ((vm = table_next(&registry->vms, &cursor))) {
        if (registry_vm_is_purgeable(registry, vm, horizon_s)) {
            cards_take_back(registry, &vm->guest);
            ASSERT(table_remove(&registry->vms, &vm->id) == vm);
            vm_free(vm);
        }
    }
    audit_begin(registry);
    audit_number(registry, "horizon", horizon_s);
    return REFUSAL_NONE;
}

void vm_free(struct vm *vm)
{
    bytes_free(&vm->request);
    bytes_free(&vm->guest.last_words);
    free(vm->guest.cards);
    free(vm->guest.allow);
    free(vm->snapshots.items);
    free(vm);
}

const struct vm *registry_vm_next(const struct registry *registry, size_t *cursor)
{
    return table_next(&registry->vms, cursor);
}

const struct vm *registry_vm(const struct registry *registry, const struct digest *id)
{
    return table_find(&registry->vms, id);
}

const struct vm *registry_vm_by_migration(const struct registry *registry, uint64_t migration)
{
    return table_find(&registry->migrations, &migration);
}
