#include "tcd/core/vm/vms.h"

#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/in_place.h"
#include "tcd/core/disk/thin_backups.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/health/health.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/vm/dedication.h"
#include "tcd/core/vm/guests.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/rekeys.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/restarts.h"
#include "tcd/core/vm/shutdowns.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vm_groups.h"

#include <stdlib.h>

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
    [COMMAND_VM_RUN_RECALLED] = ~IN(VM_DELETED),
    [COMMAND_VM_NUMBERS_RECALLED] = IN(VM_RUNNING) | IN(VM_PAUSED) | IN(VM_RESUMING),
    [COMMAND_VM_REBOOT_REQUESTED] = IN(VM_RUNNING),
    [COMMAND_VM_REBOOTED] = IN(VM_RUNNING) | IN(VM_MIGRATING) | IN(VM_PAUSED) | IN(VM_RESUMING),
    [COMMAND_VM_ALLOWED] = ~IN(VM_DELETED),
    [COMMAND_VM_LABELED] = ~IN(VM_DELETED),
    [COMMAND_VM_REKEYED] = IN(VM_RUNNING) | IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_VM_RESIZED] = IN(VM_STOPPED),
    [COMMAND_POLICY_CHANGED] = IN(VM_STOPPED),
    [COMMAND_VM_SUSPEND_REQUESTED] = IN(VM_RUNNING),
    [COMMAND_VM_SUSPEND_FAILED] = IN(VM_RUNNING),
    [COMMAND_VM_MEMORY_FOUND] = IN(VM_LAUNCHING),
    [COMMAND_SHUTDOWN_ANNOUNCED] = IN(VM_RUNNING),
    [COMMAND_SHUTDOWN_CANCELLED] = ~IN(VM_DELETED),
    [COMMAND_SHUTDOWN_BEGUN] = IN(VM_RUNNING),
    [COMMAND_VM_CPU_REPORTED] = IN(VM_LAUNCHING) | IN(VM_RUNNING) | IN(VM_RESUMING),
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
    [COMMAND_DISKS_MOVED_TO_POOL] = IN(VM_STOPPED),
    [COMMAND_DISK_RESIZED] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_DISK_ERASED] = ~0U,
    [COMMAND_SNAPSHOT_REQUESTED] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_SNAPSHOTS_REQUESTED] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_VM_BACKUP_SCHEDULED] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_VM_BACKUP_REQUESTED] = ~IN(VM_DELETED),
    [COMMAND_VM_BACKUP_BEGUN] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_VM_BACKUP_KEYS_RELEASED] = ~IN(VM_DELETED),
    [COMMAND_VM_BACKUP_MADE] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_VM_BACKUP_FAILED] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_VM_BACKUPS_REVIEWED] = ~IN(VM_DELETED),
    [COMMAND_VM_BACKUP_REMOVED] = ~IN(VM_DELETED),
    [COMMAND_IN_PLACE_REQUESTED] = IN(VM_RUNNING) | IN(VM_PAUSED) | IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_IN_PLACE_ENDED] = ~IN(VM_DELETED),
    [COMMAND_SNAPSHOTS_EXPIRED] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_SNAPSHOT_ASSIGNED] = IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_SNAPSHOT_TAKEN] = IN(VM_RUNNING) | IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_SNAPSHOT_FAILED] = IN(VM_RUNNING) | IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_SNAPSHOT_DELETED] = ~(IN(VM_MIGRATING) | IN(VM_DELETED)),
    [COMMAND_SNAPSHOT_RESTORED] = IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_RESTORE_CANCELLED] = IN(VM_STOPPED) | IN(VM_LOST),
    [COMMAND_DISK_TIDIED] = IN(VM_RUNNING) | IN(VM_STOPPED) | IN(VM_LOST),
    /* Where these four cannot be, they say what to do first. */
    [COMMAND_DISK_ADDED] = ~IN(VM_DELETED),
    [COMMAND_DISK_ATTACHED] = ~IN(VM_DELETED),
    [COMMAND_DISK_DETACHED] = ~IN(VM_DELETED),
    [COMMAND_DISK_MOVE_REQUESTED] = ~IN(VM_DELETED),
    [COMMAND_ATTACH_FAILED] = IN(VM_RUNNING),
    [COMMAND_DETACH_REQUESTED] = IN(VM_RUNNING),
    [COMMAND_DISK_RELEASED] = IN(VM_RUNNING),
    [COMMAND_DETACH_FAILED] = IN(VM_RUNNING),
    [COMMAND_HEALTH_WATCHED] = ~IN(VM_DELETED),
    [COMMAND_HEALTH_PROFILED] = ~IN(VM_DELETED),
    [COMMAND_HEALTH_JUDGED] = IN(VM_RUNNING) | IN(VM_MIGRATING) | IN(VM_RESUMING),
    [COMMAND_HEALTH_RESUMED] = IN(VM_RUNNING) | IN(VM_MIGRATING) | IN(VM_PAUSED) | IN(VM_RESUMING),
};

/* ... and from level 2 on (tcd/core/codec/level.h). */
static const unsigned vm_moves_later[COMMAND_KIND_COUNT] = {
    [COMMAND_VM_STOPPED] = IN(VM_LOST),
};

/* ... and where its disk lasts or its start has failed, unless a recovery still awaits it. */
static const unsigned vm_moves_lasting[COMMAND_KIND_COUNT] = {
    [COMMAND_VM_STOP_REQUESTED] = IN(VM_LOST),
};

/* ... and where it has second disks. */
static const unsigned vm_moves_seconds[COMMAND_KIND_COUNT] = {
    [COMMAND_DISKS_OPENED] = IN(VM_RUNNING),
};

/* ... and from LEVEL_EXAMINATION on. */
static const unsigned vm_moves_examined[COMMAND_KIND_COUNT] = {
    [COMMAND_SNAPSHOT_TAKEN] = IN(VM_PAUSED),
    [COMMAND_SNAPSHOT_FAILED] = IN(VM_PAUSED),
    [COMMAND_DISK_TIDIED] = IN(VM_PAUSED),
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

bool vm_is_owned_by(const struct vm *vm, const struct digest *key_id)
{
    return vm_role_of(vm, key_id) == OWNER_ADMIN;
}

static enum owner_role role_needed(enum command_kind kind)
{
    return kind == COMMAND_RESTART_AUTHORIZED || kind == COMMAND_VM_STOP_REQUESTED ||
                   kind == COMMAND_VM_REBOOT_REQUESTED || kind == COMMAND_VM_SUSPEND_REQUESTED
               ? OWNER_POWER
               : OWNER_ADMIN;
}

enum refusal_code vm_authorize(struct registry *registry, const struct vm *vm,
                               const struct command *command)
{
    const struct user *user;
    struct refusal refusal;

    if (digest_is_zero(&command->actor)) {
        return REFUSAL_NONE;
    }
    user = table_find(&registry->users_by_key, &command->actor);
    if (user->role == USER_CUSTOMER &&
        vm_check_role(vm, &command->actor, role_needed(command->kind), &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    if (command->kind == COMMAND_VM_DELETED && registry_level(registry) >= LEVEL_OWNER_RIGHTS &&
        ownership_check_deletion(registry, &command->actor, disk_owner_table(&vm->disk),
                                 &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    return REFUSAL_NONE;
}

enum refusal_code vm_check_move(struct registry *registry, const struct vm *vm,
                                enum command_kind kind)
{
    const unsigned later = registry_level(registry) >= 2 ? vm_moves_later[kind] : 0;
    const bool is_awaited = registry_level(registry) >= LEVEL_DISK_LOCATION
                                ? recovery_doubts(registry, vm)
                                : recovery_seeks(registry, vm);
    /* Only a stopped VM can get back the settings with which it did start. */
    const bool has_failed = registry_level(registry) >= LEVEL_FAILED_STARTS && vm_has_setup(vm) &&
                            (restarts_have_failed(vm) ||
                             (!vm->lost_with_node && vm->generation == vm->start_generation + 1));
    const unsigned lasting =
        (vm_disk_lasts(vm) || has_failed) && !is_awaited ? vm_moves_lasting[kind] : 0;
    const unsigned seconds = vm_data_disk_count(vm) > 0 ? vm_moves_seconds[kind] : 0;
    const unsigned examined =
        registry_level(registry) >= LEVEL_EXAMINATION ? vm_moves_examined[kind] : 0;

    if (recovery_doubts(registry, vm) && kind != COMMAND_VM_LOCATED &&
        kind != COMMAND_VM_STOP_REQUESTED && kind != COMMAND_VM_ALLOWED) {
        return state_refuse(
            registry, REFUSAL_WRONG_STATE,
            "the coordinator was recovered, and still looks for the VM%s",
            registry_wording(
                registry, LEVEL_DISK_LOCATION, "",
                ": try again when every node has reported, or when the leases of absent "
                "nodes, even revoked ones, and the VM's --after time have run out"));
    }
    TRY_VERDICT(rekey_check_command(registry, vm, kind));
    TRY_VERDICT(suspension_check_command(registry, vm, kind));
    TRY_VERDICT(rescue_run_check_command(registry, vm, kind));
    TRY_VERDICT(in_place_check_command(registry, vm, kind));
    if (kind == COMMAND_VM_STOP_REQUESTED && (suspension_is_saved(vm) || vm->shutdown.has_begun) &&
        !recovery_doubts(registry, vm)) {
        return REFUSAL_NONE;
    }
    /* It cannot start before its policy is set again, which needs a stopped VM. */
    if (kind == COMMAND_VM_STOP_REQUESTED && vm->state == VM_LOST &&
        vm->forgotten_policy_number != 0 && !recovery_doubts(registry, vm) &&
        registry_level(registry) >= LEVEL_LOST_HISTORY) {
        return REFUSAL_NONE;
    }
    if (((vm_moves[kind] | later | lasting | seconds | examined) & IN(vm->state)) == 0) {
        return state_refuse(registry,
                            vm->state == VM_DELETED ? REFUSAL_TOMBSTONE : REFUSAL_WRONG_STATE,
                            "the VM is %s", vm_state_name(vm->state));
    }
    return REFUSAL_NONE;
}

static enum refusal_code check_release(struct registry *registry, const struct node *node,
                                       const struct launch_policy *policy,
                                       enum refusal_code verdict)
{
    if (verdict == REFUSAL_NONE) {
        verdict = placement_allows(node, policy);
    }
    return verdict == REFUSAL_NONE ? REFUSAL_NONE : state_refuse_node(registry, verdict, node, "");
}

enum refusal_code vm_check_release(struct registry *registry, const struct node *node,
                                   const struct launch_policy *policy)
{
    return check_release(registry, node, policy, registry_node_admits(registry, node));
}

enum refusal_code vm_check_continuation(struct registry *registry, const struct node *node,
                                        const struct launch_policy *policy)
{
    return check_release(registry, node, policy, registry_node_keeps_vms(registry, node));
}

enum refusal_code vm_check_placement(struct registry *registry, const struct node *node,
                                     const struct placement_demand *demand)
{
    switch (placement_objection(registry, node, demand)) {
    case OBJECTION_UNFIT:
    case OBJECTION_POLICY:
        return vm_check_release(registry, node, demand->policy);
    case OBJECTION_IDLE:
        return state_refuse_node(registry, REFUSAL_NO_PLACEMENT, node, " runs no VMs");
    case OBJECTION_CORDONED:
        return state_refuse_node(registry, REFUSAL_NO_PLACEMENT, node, "");
    case OBJECTION_DISK_ELSEWHERE:
    case OBJECTION_STORAGE:
    case OBJECTION_DRIVE:
    case OBJECTION_DISK_FULL:
    case OBJECTION_UNMARKED:
    case OBJECTION_LEFTOVER:
    case OBJECTION_RELEASE:
    case OBJECTION_SECOND_DISKS:
    case OBJECTION_DISK_BACKUPS:
    case OBJECTION_HEALTH:
    case OBJECTION_NO_RECORD:
    case OBJECTION_FIRMWARE:
    case OBJECTION_VTPM:
    case OBJECTION_CPU_LEVEL:
    case OBJECTION_CPU_FEATURES:
    case OBJECTION_NETWORK:
        return state_refuse(registry, REFUSAL_NO_PLACEMENT, "%s",
                            placement_reasons(registry, demand, node, 0, false).text);
    case OBJECTION_CPU:
        return state_refuse_node(registry, REFUSAL_NO_PLACEMENT, node, " has another CPU");
    case OBJECTION_SPREAD:
        return state_refuse_node(registry, REFUSAL_STALE_VERSION, node,
                                 " has another VM of its spread group");
    case OBJECTION_RESERVED:
    case OBJECTION_NOT_FRESH:
        return state_refuse(registry, REFUSAL_STALE_VERSION, "%s",
                            placement_reasons(registry, demand, node, 0, false).text);
    case OBJECTION_MEMORY:
        return state_refuse_node(registry, REFUSAL_STALE_VERSION, node,
                                 " has no memory left for it");
    case OBJECTION_DISK_SPACE:
        return state_refuse_node(registry, REFUSAL_STALE_VERSION, node,
                                 " has no space left for its disk");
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
    return vm->state == VM_LOST || (vm->state == VM_STOPPED && !suspension_is_saved(vm) &&
                                    vm->disk.state.writer != 0 && !vm->disk.state.closed);
}

bool vm_holds_node(const struct vm *vm, uint64_t node)
{
    const bool is_moving = vm->state == VM_MIGRATING || vm->state == VM_RESUMING;

    return (vm->owner.node == node && !vm_has_ended(vm)) || (vm->peer.node == node && is_moving) ||
           (vm_disk_is_local(vm) && vm->disk.node == node);
}

void vm_note_release(struct registry *registry, struct vm *vm, uint64_t node)
{
    vm->release_count++;
    dedication_note_release(registry, vm, node);
}

static void node_add_vm(struct node *node, const struct vm *vm)
{
    node->vms = reallocarray(node->vms, node->vm_count + 1, sizeof(const struct vm *));
    ASSERT(node->vms);
    node->vms[node->vm_count++] = vm;
    node->dedicated_count += vm->policy.dedicated;
}

/* A VM that changes often is near the end, because each change adds it again. */
static void node_remove_vm(struct node *node, const struct vm *vm)
{
    unsigned index = node->vm_count;

    do {
        ASSERT(index > 0);
    } while (node->vms[--index] != vm);
    node->vms[index] = node->vms[--node->vm_count];
    node->dedicated_count -= vm->policy.dedicated;
}

static void count_on(const struct registry *registry, const struct vm *vm, uint64_t node_id,
                     enum counting change, uint64_t memory_size)
{
    struct node *node = node_id != 0 ? node_find(registry, node_id) : NULL;

    if (node_id == 0) {
        return;
    }
    ASSERT(node);
    if (change == ADDED) {
        node_add_vm(node, vm);
        node->memory_taken += memory_size;
    } else {
        ASSERT(node->memory_taken >= memory_size);
        node_remove_vm(node, vm);
        node->memory_taken -= memory_size;
    }
}

/* A VM has an owner from its launch to its deletion: so long it counts for its customer, too. */
static void count_owner(struct registry *registry, const struct vm *vm, enum counting change)
{
    if (vm->owner.node == 0) {
        return;
    }
    count_on(registry, vm, vm->owner.node, change, vm_has_ended(vm) ? 0 : vm->memory_size);
    disk_count_files(registry, &vm->disk, vm->owner.node, change);
    (change == ADDED ? account_add : account_remove)(registry, vm);
    (change == ADDED ? vm_groups_add : vm_groups_remove)(registry, vm);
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
    if (vm->owner.node != 0 && place.node != vm->owner.node) {
        vm->shutdown = (struct vm_shutdown){0};
    }
    vm->owner = place;
    count_owner(registry, vm, ADDED);
}

void vm_set_peer(struct registry *registry, struct vm *vm, struct vm_place place)
{
    count_on(registry, vm, vm->peer.node, REMOVED, vm->memory_size);
    vm->peer = place;
    count_on(registry, vm, vm->peer.node, ADDED, vm->memory_size);
}

void vm_set_size(struct registry *registry, struct vm *vm, uint32_t vcpu_count,
                 uint64_t memory_size)
{
    count_on(registry, vm, vm->peer.node, REMOVED, vm->memory_size);
    count_owner(registry, vm, REMOVED);
    vm->vcpu_count = vcpu_count;
    vm->memory_size = memory_size;
    count_owner(registry, vm, ADDED);
    count_on(registry, vm, vm->peer.node, ADDED, vm->memory_size);
}

void vm_set_state(struct registry *registry, struct vm *vm, enum vm_state state)
{
    if (state == VM_DELETED && vm->state != VM_DELETED && registry->level >= LEVEL_FORMER_OWNERS) {
        vm->deletion_rank = registry->audit.size;
    }
    count_owner(registry, vm, REMOVED);
    vm->state = state;
    guest_follow_state(vm);
    suspension_follow_state(vm);
    shutdown_follow_state(vm);
    disk_follow_state(vm);
    count_owner(registry, vm, ADDED);
    if (state == VM_STOPPED || state == VM_DELETED) {
        rescue_run_forget(vm);
    }
    if (state == VM_RUNNING || state == VM_DELETED ||
        (state == VM_STOPPED && !suspension_is_saved(vm))) {
        vm->failure_count = 0;
    }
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
    if (registry->level >= LEVEL_AUDIT_LINKS) {
        struct vm *record = table_find(&registry->vms, &vm->id);

        audit_number(registry, "previous", vm->last_entry);
        record->last_entry = registry->audit.size;
    }
}

void vm_note(struct registry *registry, struct vm *vm, enum vm_state state)
{
    vm_set_state(registry, vm, state);
    vm->changed_at_s = registry_now(registry).date_s;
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
    thin_backups_note_decision(vm, state);
    vm->generation = state_number_after(registry, vm->generation);
    snapshots_begin_anew(registry, vm);
    vm_note(registry, vm, state);
}

void vm_decide_stopped(struct registry *registry, struct vm *vm)
{
    vm->peer_complete = false;
    vm->lost_with_node = false;
    vm_decide(registry, vm, VM_STOPPED);
}

void vm_insert(struct registry *registry, struct vm *vm)
{
    table_insert(&registry->vms, vm);
    table_insert(&registry->disks, &vm->disk);
}

void vm_free(struct vm *vm)
{
    bytes_free(&vm->request);
    bytes_free(&vm->policy_change);
    disk_owners_free(&vm->disk.owners);
    bytes_free(&vm->rescue);
    bytes_free(&vm->guest.last_words);
    bytes_free(&vm->labels);
    bytes_free(&vm->origin);
    free(vm->guest.cards);
    free(vm->guest.allow);
    free(vm->disk.snapshots.items);
    free(vm->actions);
    health_forget(vm);
    vm_backups_forget(vm);
    in_place_close(vm, "");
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
