#include "tcd/core/operations.h"

#include "tcd/core/audit.h"
#include "tcd/core/cause.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/live_detach.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/health/health.h"
#include "tcd/core/health/responses.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/vm/vms.h"

#include <string.h>

static void migration_close(struct registry *registry, struct vm *vm, bool is_done)
{
    ASSERT(table_remove(&registry->migrations, &vm->migration) == vm);
    health_migration_closed(registry, vm, is_done);
    vm->last_migration = vm->migration;
    vm->last_migration_done = is_done;
    vm->migration = 0;
    vm->lifetime_ms = 0;
}

static enum refusal_code check_source(struct registry *registry, const struct vm *vm,
                                      const struct command *command)
{
    const struct node *source = node_find_registration(registry, command->rests.registration);
    enum refusal_code verdict = response_may_leave(vm, source);

    if (vm->owner.registration != command->rests.registration) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the VM's owner is another");
    }
    if (health_holds(vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is held for its health");
    }
    if (verdict != REFUSAL_NONE) {
        return state_refuse_node(registry, verdict, source, "");
    }
    if (!source->registration.live) {
        return state_refuse_node(registry, REFUSAL_NO_LEASE, source, "");
    }
    return REFUSAL_NONE;
}

/* A VM that flees its node does not wait for what its disks have begun. */
static void interrupt_disks(struct registry *registry, struct vm *vm)
{
    static const char why[] = "the VM had to leave its node";

    vm_backups_give_way(registry, vm);
    second_disks_give_up_attaching(registry, vm, why);
    for (unsigned i = 0; i < vm->disk_count; i++) {
        snapshot_give_up(registry, vm->disks[i], why);
    }
}

static enum refusal_code check_authorize(struct registry *registry, const struct vm *vm,
                                         const struct command *command)
{
    const struct node *destination =
        node_find_registration(registry, command->rests.peer_registration);
    const struct node *former = vm->peer.node != 0 ? node_find(registry, vm->peer.node) : NULL;
    struct placement_demand demand;

    TRY_VERDICT(check_source(registry, vm, command));
    if (!vm->policy.may_migrate) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT, PHRASE_MIGRATION_FORBIDDEN);
    }
    if (!digest_is_zero(&command->actor)) {
        TRY_VERDICT(disks_check_at_rest(registry, vm));
    }
    /* Even an evacuation waits for this, because only the node knows which disks the guest has. */
    TRY_VERDICT(live_detach_check_none(registry, vm));
    if (vm->stop_requested) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is to be stopped");
    }
    /* Only its node knows how far the reboot is. From a bad node the VM is saved all the same, and
     * the destination reboots it. */
    if (vm->guest.reboot_requested && !digest_is_zero(&command->actor)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is being rebooted");
    }
    /* Its node was to be granted it, and would not be any more: nobody could say that it runs. */
    if (vm->granted_generation != vm->generation) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, PHRASE_GRANT_PENDING);
    }
    if (destination->id == vm->owner.node) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is there already");
    }
    /* A node that is away destroys what it holds when it comes back and shows its inventory. */
    if (former && (former->registration.live || former->id == destination->id)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, PHRASE_COPY_REMAINS);
    }
    if (command->vm.lifetime_ms == 0 ||
        command->vm.lifetime_ms > (uint64_t)registry->perimeter.lease_s * 1000) {
        return state_refuse(registry, REFUSAL_MALFORMED, "the ticket would outlive the lease");
    }
    demand = placement_demand_of(vm, node_find(registry, vm->owner.node));
    TRY_VERDICT(vm_check_placement(registry, destination, &demand));
    return disk_move_check(registry, vm);
}

enum refusal_code migration_authorize(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct node *destination =
        node_find_registration(registry, command->rests.peer_registration);

    TRY_VERDICT(check_authorize(registry, vm, command));
    ownership_note_action(registry, vm, ACTION_MIGRATE);
    interrupt_disks(registry, vm);
    disk_move_begin(registry, vm, destination);
    vm_set_peer(registry, vm, (struct vm_place){destination->id, destination->registration.id});
    vm->peer_complete = false;
    memcpy(vm->peer_pseudonym, command->vm.pseudonym, PSEUDONYM_SIZE);
    vm->migration = registry->next_migration++;
    table_insert(&registry->migrations, vm);
    vm->reported[SIDE_SOURCE] = false;
    vm->reported[SIDE_DESTINATION] = false;
    vm->session = (struct digest){{0}};
    vm->configuration = (struct digest){{0}};
    vm->source_nonce = command->vm.source_nonce;
    vm->destination_nonce = command->vm.destination_nonce;
    vm->lifetime_ms = command->vm.lifetime_ms;
    /* Why it moves where nobody asked for it, for as long as nothing else is to be said of it. */
    vm_explain(vm, digest_is_zero(&command->actor) ? command->vm.detail : "");
    /* The destination gets the key: this is a release, whatever comes of the migration. */
    vm_note_release(registry, vm, vm->peer.node);
    registry->made_id = vm->migration;
    vm_decide(registry, vm, VM_MIGRATING);
    audit_number(registry, "migration", vm->migration);
    audit_bytes(registry, "destination", (struct view){vm->peer_pseudonym, PSEUDONYM_SIZE});
    audit_text(registry, "source-standing",
               node_find(registry, vm->owner.node)->standing == NODE_GOOD ? "good" : "quarantined");
    audit_text(registry, "cause", command->vm.detail);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code migration_report(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    enum migration_side side = command->migration.side;
    const struct vm_place *place = side == SIDE_SOURCE ? &vm->owner : &vm->peer;
    const struct node *node = node_find_registration(registry, command->rests.registration);

    if (place->registration != command->rests.registration) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the ticket is another's");
    }
    if (!node->registration.live) {
        return state_refuse(registry, REFUSAL_NO_LEASE, "node %s", node->name.text);
    }
    if (vm->reported[side]) {
        return state_refuse(registry, REFUSAL_ALREADY_EXISTS, "reported before");
    }
    /* Both sides speak of one session and one configuration, or of nothing. */
    if (vm->reported[SIDE_SOURCE] || vm->reported[SIDE_DESTINATION]) {
        if (!digest_equal(&vm->session, &command->migration.session) ||
            !digest_equal(&vm->configuration, &command->migration.configuration)) {
            return state_refuse(registry, REFUSAL_WRONG_STATE,
                                "the other side reported another session");
        }
    }
    if (side == SIDE_SOURCE) {
        TRY_VERDICT(disk_release(registry, vm, command));
    }
    vm->session = command->migration.session;
    vm->configuration = command->migration.configuration;
    vm->reported[side] = true;
    vm_note(registry, vm, VM_MIGRATING);
    audit_number(registry, "migration", vm->migration);
    audit_text(registry, "role", side == SIDE_SOURCE ? "source" : "destination");
    audit_digest(registry, "session", &vm->session);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

/* Rule (f), and that no VM moves away from a node that it may not leave any more. */
static enum refusal_code check_finish(struct registry *registry, const struct vm *vm,
                                      const struct command *command)
{
    const struct node *destination =
        node_find_registration(registry, command->rests.peer_registration);
    const struct node *source = node_find(registry, vm->owner.node);
    enum refusal_code verdict = response_may_leave(vm, source);

    if (vm->peer.registration != command->rests.peer_registration) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the destination is another");
    }
    if (!vm->reported[SIDE_SOURCE] || !vm->reported[SIDE_DESTINATION]) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "not both sides have reported");
    }
    if (verdict != REFUSAL_NONE) {
        return state_refuse(registry, verdict, "node %s", source->name.text);
    }
    return vm_check_release(registry, destination, &vm->policy);
}

static void swap_places(struct registry *registry, struct vm *vm)
{
    struct vm_place owner = vm->owner, peer = vm->peer;
    uint8_t pseudonym[PSEUDONYM_SIZE];

    vm_set_owner(registry, vm, peer);
    vm_set_peer(registry, vm, owner);
    disk_move_to_owner(registry, vm);
    memcpy(pseudonym, vm->pseudonym, PSEUDONYM_SIZE);
    memcpy(vm->pseudonym, vm->peer_pseudonym, PSEUDONYM_SIZE);
    memcpy(vm->peer_pseudonym, pseudonym, PSEUDONYM_SIZE);
}

enum refusal_code migration_finish(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    uint64_t migration = vm->migration;

    TRY_VERDICT(check_finish(registry, vm, command));
    migration_close(registry, vm, true);
    swap_places(registry, vm);
    vm->peer_complete = true; /* The source is frozen, and could run if the destination is lost. */
    registry->made_id = migration;
    vm_decide(registry, vm, VM_RESUMING);
    audit_number(registry, "migration", migration);
    audit_digest(registry, "session", &vm->session);
    disk_hand_over(registry, vm);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

static void abort_now(struct registry *registry, struct vm *vm, const char *reason)
{
    migration_close(registry, vm, false);
    vm_explain(vm, reason);
    vm->peer_complete = vm->reported[SIDE_DESTINATION];
    disk_migration_aborted(vm);
    vm->generation++;
    vm_set_state(registry, vm, VM_RESUMING);
    vm->changed_at_s = registry_now(registry).date_s;
}

enum refusal_code migration_abort(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    uint64_t migration = vm->migration;

    abort_now(registry, vm, command->migration.reason);
    registry->made_id = migration;
    vm_note(registry, vm, VM_RESUMING);
    audit_number(registry, "migration", migration);
    audit_text(registry, "reason", command->migration.reason);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

void operations_abort_for(struct registry *registry, const struct node *node, const char *reason)
{
    struct vm *vm;
    size_t cursor = 0;

    while ((vm = table_next(&registry->migrations, &cursor))) {
        uint64_t migration = vm->migration;

        if (vm->owner.node != node->id && vm->peer.node != node->id) {
            continue;
        }
        abort_now(registry, vm, reason);
        audit_begin_effect(registry, command_kind_name(COMMAND_MIGRATION_ABORTED));
        vm_audit(registry, vm);
        audit_number(registry, "migration", migration);
        audit_text(registry, "reason", reason);
        digest_touch_vm(registry, vm);
    }
}

void operations_forget(struct registry *registry, struct vm *vm)
{
    if (vm->migration != 0) {
        migration_close(registry, vm, false);
    }
    vm->last_migration = 0;
    vm->last_migration_done = false;
    vm->peer_complete = false;
    vm_set_peer(registry, vm, (struct vm_place){0});
}

enum refusal_code vm_resumed(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct node *node = node_find_registration(registry, command->rests.registration);

    if (vm->owner.registration != command->rests.registration) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the VM's owner is another");
    }
    if (!node->registration.live) {
        return state_refuse(registry, REFUSAL_NO_LEASE, "node %s", node->name.text);
    }
    if (vm->granted_generation != vm->generation) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "no grant was issued for it");
    }
    /* Rule (c): from here on the losing copy is worthless, and is destroyed. */
    vm->peer_complete = false;
    vm_note(registry, vm, VM_RUNNING);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

/* The other copy of a VM was received from a node that is revoked now, and the migration was not
 * done: it never runs (docs/internals/protocol.md, section 3). */
static bool came_from_revoked(const struct registry *registry, const struct vm *vm)
{
    return !vm->last_migration_done && vm->owner.node != 0 &&
           node_find(registry, vm->owner.node)->standing == NODE_REVOKED;
}

enum refusal_code ownership_revert(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct node *node = node_find_registration(registry, command->rests.peer_registration);

    if (!vm->peer_complete) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "no other copy could run");
    }
    if (vm->peer.node != node->id) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the other copy is not there");
    }
    if (came_from_revoked(registry, vm)) {
        return state_refuse(registry, REFUSAL_NODE_REVOKED, "the state came from a revoked node");
    }
    if (!vm->policy.may_revert) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT,
                            "its policy forbids going back to a copy that may be behind");
    }
    TRY_VERDICT(vm_check_release(registry, node, &vm->policy));
    swap_places(registry, vm);
    vm->owner.registration = node->registration.id;
    memcpy(vm->pseudonym, command->vm.pseudonym, PSEUDONYM_SIZE);
    vm->peer_complete = false;
    vm->lost_with_node = false;
    vm->last_migration_done = false;
    vm_note_release(registry, vm, node->id);
    vm_decide(registry, vm, VM_RESUMING);
    disk_hand_over(registry, vm);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}
