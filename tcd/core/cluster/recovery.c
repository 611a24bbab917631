#include "tcd/core/cluster/recovery.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disk_labels.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/snapshot_restores.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/operations.h"
#include "tcd/core/tenant/sessions.h"
#include "tcd/core/vm/guests.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vms.h"

#include <stdlib.h>
#include <string.h>

bool recovery_doubts(const struct registry *registry, const struct vm *vm)
{
    return vm->state != VM_DELETED && era_of(vm->generation) < registry->perimeter.era;
}

bool recovery_seeks(const struct registry *registry, const struct vm *vm)
{
    return recovery_doubts(registry, vm) || vm->missed_generation != 0;
}

/* The last one at which the state knew where the VM is. */
static uint64_t known_generation(const struct vm *vm)
{
    return vm->missed_generation != 0 ? vm->missed_generation : vm->generation;
}

/* --- which copy --- */

bool recovery_binds_elsewhere(const struct vm *vm, uint64_t node)
{
    return vm_disk_is_local(vm) && !vm->policy.may_migrate && vm->forgotten_policy_number == 0 &&
           node != vm->disk.node;
}

/* Both ends of a migration hear of its generations, but only one is granted each. */
static uint64_t claim_of(const struct sighting *sighting)
{
    return sighting->is_exact ? sighting->grant_generation : sighting->generation;
}

/* 0: the state knows that this copy is worthless. */
static uint64_t rank_of(const struct vm *vm, const struct sighting *sighting)
{
    const uint64_t claim = claim_of(sighting);

    /* A copy would ruin a shared disk that a later start has written to. */
    if (recovery_binds_elsewhere(vm, sighting->node) ||
        sighting->disk_writer > sighting->generation) {
        return 0;
    }
    if (claim > known_generation(vm) && era_of(claim) <= ERA_MAX) {
        return 2 * claim + sighting->is_exact;
    }
    return sighting->node == vm->owner.node && vm->state != VM_STOPPED;
}

/* Its destination may have run, and written to the disk: unless the state knows how that migration
 * ended, or the destination is there and was never granted. */
static bool may_be_behind(const struct vm *vm, const struct sighting *source,
                          const struct sighting *sightings, size_t count)
{
    if (!source->was_handed_on || source->grant_generation + 1 < known_generation(vm)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (sightings[i].is_exact && sightings[i].grant_generation == 0 &&
            sightings[i].generation > source->grant_generation) {
            return false;
        }
    }
    return true;
}

const struct sighting *recovery_choose(const struct vm *vm, const struct sighting *sightings,
                                       size_t count)
{
    /* Memory that is behind a disk that lasts would ruin it. */
    const bool may_revert = vm->policy.may_revert && !vm_disk_lasts(vm);
    const struct sighting *best = NULL;
    uint64_t best_rank = 0;

    for (size_t i = 0; i < count; i++) {
        uint64_t rank = rank_of(vm, &sightings[i]);

        if (rank >= best_rank) {
            best = rank > best_rank ? &sightings[i] : NULL; /* Between equals nobody guesses. */
            best_rank = rank;
        }
    }
    return best && (may_revert || !may_be_behind(vm, best, sightings, count)) ? best : NULL;
}

/* --- BACKUP_FETCHED --- */

enum refusal_code recovery_note_backup(struct registry *registry, const struct command *command)
{
    struct perimeter *perimeter = &registry->perimeter;

    if (!perimeter->adopted) {
        return state_refuse(registry, REFUSAL_NOT_READY, "no perimeter was adopted");
    }
    perimeter->backup.fetched_s = registry_now(registry).date_s;
    perimeter->backup.epoch = command->backup_fetched.epoch;
    perimeter->backup.succession = command->backup_fetched.succession;
    digest_touch_perimeter(registry);
    audit_begin(registry);
    audit_digest(registry, "backup", &command->backup_fetched.id);
    return REFUSAL_NONE;
}

/* --- ROLLBACK_SUSPECTED --- */

enum refusal_code recovery_suspect_rollback(struct registry *registry,
                                            const struct command *command)
{
    struct perimeter *perimeter = &registry->perimeter;
    struct vm *vm;
    size_t cursor = 0;

    if (!perimeter->adopted) {
        return state_refuse(registry, REFUSAL_NOT_READY, "no perimeter was adopted");
    }
    /* Clients tell suspicions apart by this time, and the operator can stop the clock. */
    perimeter->rollback_suspected_s =
        max_u64(registry->time_s, perimeter->rollback_suspected_s + 1);
    /* A node would take a new migration for the forgotten one of the same number. */
    if (registry_level(registry) >= LEVEL_FORGOTTEN_RUNS) {
        registry->next_migration = state_request_number_after(registry, registry->next_migration);
    }
    digest_touch_perimeter(registry);
    /* Customers can read only the entries about their own VMs, so each VM gets one. */
    while ((vm = table_next(&registry->vms, &cursor))) {
        if (vm->state != VM_DELETED) {
            vm_backups_doubt(registry, vm);
            rollback_call_off(registry, vm);
            suspension_suspect_rollback(registry, vm);
        }
    }
    audit_begin(registry);
    audit_number(registry, "term", command->rollback_suspected.term);
    return REFUSAL_NONE;
}

/* --- RECOVERED --- */

static void members_leave(struct registry *registry, const struct member *survivor)
{
    struct member *member, *successor = state_alloc(1, sizeof *successor);

    *successor = *survivor;
    successor->raft_id = era_floor(registry->perimeter.era);
    while ((member = table_first(&registry->members))) {
        free(table_remove(&registry->members, &member->raft_id));
    }
    table_insert(&registry->members, successor);
    digest_touch_member(registry, successor);
}

/* So that nothing prolongs a grant of the era before. */
static void leases_end(struct registry *registry)
{
    struct node *node;
    size_t cursor = 0;

    while ((node = table_next(&registry->nodes, &cursor))) {
        node->registration.live = false;
        digest_touch_node(registry, node);
    }
}

static void disk_doubt(struct registry *registry, struct disk *disk)
{
    snapshots_doubt(registry, disk);
    leftovers_forget(registry, disk);
}

/* Attached or not: any of them may have had writers that are forgotten. */
static void second_disks_doubt(struct registry *registry)
{
    struct disk *disk;
    size_t cursor = 0;

    while ((disk = table_next(&registry->second_disks, &cursor))) {
        if (!disk_is_deleted(disk)) {
            disk_doubt(registry, disk);
            disk_decide(registry, disk);
            digest_touch_second_disk(registry, disk);
        }
    }
}

/* Its generation stays: that is what copies are measured by. */
static void vm_doubt(struct registry *registry, struct vm *vm)
{
    operations_forget(registry, vm);
    guest_doubt(registry, vm);
    suspension_doubt(vm);
    vm_backups_doubt(registry, vm);
    second_disks_give_up_attaching(registry, vm, "the coordinator was recovered");
    disk_doubt(registry, &vm->disk);
    vm->lost_with_node = false;
    if (vm->state != VM_STOPPED && vm->state != VM_LOST) {
        vm_set_state(registry, vm, VM_RESUMING);
        vm->changed_at_s = registry_now(registry).date_s;
        vm_explain(vm, "the coordinator was recovered, and waits for all nodes to say where it is");
    }
    digest_touch_vm(registry, vm);
}

enum refusal_code recovery_apply(struct registry *registry, const struct command *command)
{
    const struct member *survivor =
        registry_member_by_name(registry, command->recovered.member.text);
    struct perimeter *perimeter = &registry->perimeter;
    const uint64_t first = era_floor(command->recovered.era) + 1;
    struct vm *vm;
    size_t cursor = 0;

    if (command->recovered.era <= perimeter->era) {
        return state_refuse(registry, REFUSAL_STALE_VERSION, "the era is %llu",
                            (unsigned long long)perimeter->era);
    }
    if (!survivor) {
        return state_refuse(registry, REFUSAL_NOT_FOUND, "no member %s has joined",
                            command->recovered.member.text);
    }
    perimeter->era = command->recovered.era;
    rotation_begin_era(registry, command);
    perimeter->manifest_version_min = command->recovered.manifest_version;
    perimeter->expired |= perimeter->manifest_version < perimeter->manifest_version_min;
    registry->next_raft_id = registry->next_session = first;
    registry->next_registration = registry->next_migration = first;
    digest_touch_perimeter(registry);
    members_leave(registry, survivor);
    leases_end(registry);
    sessions_forget(registry);
    while ((vm = table_next(&registry->vms, &cursor))) {
        if (vm->state != VM_DELETED) {
            vm_doubt(registry, vm);
        }
    }
    second_disks_doubt(registry);
    audit_begin(registry);
    audit_number(registry, "era", perimeter->era);
    audit_text(registry, "member", command->recovered.member.text);
    audit_digest(registry, "order", &command->recovered.order);
    if (command->recovered.lost_epoch != 0) {
        audit_number(registry, "lost-epoch", command->recovered.lost_epoch);
    }
    lost_history_begin(registry, command);
    return REFUSAL_NONE;
}

/* --- VM_LOCATED --- */

static enum vm_state vm_miss(struct vm *vm)
{
    vm->missed_generation = known_generation(vm);
    vm->stop_requested = false;
    if (vm->state != VM_RESUMING) {
        return vm->state;
    }
    vm_explain(vm, "after the coordinator's recovery no node has shown a copy that may go on");
    return VM_LOST;
}

/* Under a registration of an earlier era, so that VM_READOPTED follows, with all of its checks. */
static enum vm_state vm_find(struct registry *registry, struct vm *vm,
                             const struct command *command)
{
    if (vm->owner.node != command->vm.node) {
        vm_set_owner(registry, vm, (struct vm_place){command->vm.node, vm->owner.registration});
        memcpy(vm->pseudonym, command->vm.pseudonym, PSEUDONYM_SIZE);
    }
    if (command->vm.start_generation > vm->start_generation &&
        era_of(command->vm.start_generation) < registry->perimeter.era) {
        vm->start_generation = command->vm.start_generation;
        rescue_run_forget(vm);
    }
    vm_hardware_adopt(registry, vm, &command->vm.hardware, known_generation(vm));
    disk_locate(registry, vm);
    suspension_discard(vm);
    vm_explain(vm, "");
    return VM_RESUMING;
}

enum refusal_code recovery_locate(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const bool is_found = command->vm.node != 0;
    enum vm_state state;

    if (!(is_found ? recovery_seeks(registry, vm) : recovery_doubts(registry, vm))) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the VM is not sought");
    }
    if (is_found && !node_find(registry, command->vm.node)) {
        return state_refuse(registry, REFUSAL_NOT_FOUND, "no such node");
    }
    if (is_found && recovery_binds_elsewhere(vm, command->vm.node)) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT, "its disk lies on another node");
    }
    state = is_found ? vm_find(registry, vm, command) : vm_miss(vm);
    vm_decide(registry, vm, state);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}
