#include "tcd/core/vm/forgotten_runs.h"

#include "lib/base/arithmetic.h"
#include "lib/perimeter/era.h"
#include "lib/protocol/vm/guest_machine.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/snapshot_restores.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/operations.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vms.h"

#include <string.h>

#define PHRASE_ROLLED_BACK "the coordinator was rolled back"

/* Skipping ends in the middle of an era, so that no node can push a number into the next one. */
static bool may_skip_to(uint64_t generation)
{
    return generation % ERA_SPAN < ERA_SPAN / 2;
}

/* After a recovery, the search for the VM decides instead. */
static bool is_within_reach(const struct registry *registry, const struct vm *vm,
                            uint64_t generation)
{
    return registry_level(registry) >= LEVEL_FORGOTTEN_RUNS && vm->state != VM_DELETED &&
           !recovery_seeks(registry, vm) && era_of(generation) == era_of(vm->generation) &&
           generation <= vm->generation + FORGOTTEN_STEP_MAX && may_skip_to(generation);
}

bool forgotten_generation(const struct registry *registry, const struct vm *vm, uint64_t generation)
{
    return generation > vm->generation && is_within_reach(registry, vm, generation);
}

bool forgotten_run(const struct registry *registry, const struct vm *vm,
                   const struct recalled_run *run)
{
    const bool is_reused = !run->runs && run->precedes_start && vm->state == VM_LAUNCHING &&
                           run->generation == vm->generation;

    return (run->generation > vm->generation || is_reused) &&
           is_within_reach(registry, vm, run->generation);
}

/* A lost VM may have been moved past the grant by the report of the node that it had left. */
bool forgotten_grant(const struct registry *registry, const struct vm *vm, uint64_t generation)
{
    return generation > vm->granted_generation && generation >= vm->start_generation &&
           (generation >= vm->generation || vm->state == VM_LOST) &&
           is_within_reach(registry, vm, generation);
}

/* A recovery restores the numbers of earlier eras. A suspicion skips up to half of an era. */
bool forgotten_request(const struct registry *registry, uint64_t seen, uint64_t recorded)
{
    const uint64_t floor = era_floor(registry->perimeter.era);

    return registry_level(registry) >= LEVEL_FORGOTTEN_RUNS && seen > recorded && seen > floor &&
           seen <= floor + ERA_SPAN / 2;
}

bool forgotten_run_fits(const struct vm *vm, const struct node *node)
{
    if (vm_disk_is_local(vm)) {
        return !recovery_binds_elsewhere(vm, node->id);
    }
    return !vm_disk_lasts(vm) || strcmp(node->host.storage, vm->disk.storage) == 0;
}

/* --- VM_RUN_RECALLED --- */

static bool is_recallable(const struct registry *registry, const struct vm *vm,
                          const struct node *node, const struct recalled_run *run)
{
    const bool is_home = vm->owner.node == node->id;

    if (run->grant_generation != 0) {
        return run->runs && forgotten_grant(registry, vm, run->grant_generation) &&
               is_within_reach(registry, vm, run->generation) &&
               rollback_suspected_s(registry, &vm->disk) != 0 &&
               (is_home || (vm_has_ended(vm) && forgotten_run_fits(vm, node)));
    }
    return is_home && forgotten_run(registry, vm, run) &&
           (run->runs ? vm->state != VM_STOPPED : !vm_has_ended(vm));
}

/* The lost history may have finished whatever is under way, so any stale copy may be the disk. */
static void history_skip(struct registry *registry, struct vm *vm, const struct recalled_run *run)
{
    operations_forget(registry, vm);
    vm_backups_doubt(registry, vm);
    second_disks_give_up_attaching(registry, vm, PHRASE_ROLLED_BACK);
    for (unsigned i = 0; i < vm->disk_count; i++) {
        leftovers_forget(registry, vm->disks[i]);
        /* The writers of a data disk have numbers of their own, which the node does not list. */
        if (vm->disks[i]->is_data && may_skip_to(vm->disks[i]->generation)) {
            vm->disks[i]->generation += FORGOTTEN_STEP_MAX;
        }
    }
    vm->generation = max_u64(vm->generation, max_u64(run->generation, run->grant_generation));
    vm->lost_with_node = false;
}

static void run_adopt(struct registry *registry, struct vm *vm, const struct node *node,
                      const struct recalled_run *run)
{
    if (vm->owner.node != node->id) {
        memcpy(vm->pseudonym, registry->command->vm.pseudonym, PSEUDONYM_SIZE);
    }
    vm_set_owner(registry, vm, (struct vm_place){node->id, node->registration.id});
    if (run->start_generation > vm->start_generation && run->start_generation <= vm->generation) {
        vm->start_generation = run->start_generation;
        rescue_run_forget(vm);
    }
    if (run->grant_generation != 0 && vm_has_setup(vm) &&
        guest_size_is_served(run->vcpu_count, run->memory_size)) {
        vm_set_size(registry, vm, run->vcpu_count, run->memory_size);
    }
    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (vm->disks[i]->snapshots.restore != 0) {
            snapshots_doubt(registry, vm->disks[i]);
        }
    }
    disk_locate(registry, vm);
    suspension_discard(vm);
    vm->granted_generation = max_u64(vm->granted_generation, run->grant_generation);
    vm_explain(vm, "");
    vm_decide(registry, vm, VM_RESUMING);
}

static void run_end(struct registry *registry, struct vm *vm)
{
    const bool was_to_stop = TAKE(vm->stop_requested);

    vm_explain(vm, PHRASE_ROLLED_BACK ", and has forgotten how the VM ended or left its node");
    if (suspension_is_saved(vm)) {
        vm->suspension.wake = WAKE_ON_REQUEST;
        vm_decide_stopped(registry, vm);
    } else if (was_to_stop) {
        suspension_discard(vm);
        vm_decide_stopped(registry, vm);
    } else {
        suspension_discard(vm);
        vm_decide(registry, vm, VM_LOST);
    }
    audit_text(registry, "detail", vm->detail);
}

enum refusal_code forgotten_run_recall(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct node *node = node_find_registration(registry, command->rests.registration);
    const struct recalled_run *run = &command->vm.run;

    if (!node->registration.live) {
        return state_refuse(registry, REFUSAL_NO_LEASE, "node %s", node->name.text);
    }
    if (!is_recallable(registry, vm, node, run)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the state has not forgotten that run");
    }
    if (run->runs) {
        TRY_VERDICT(vm_check_continuation(registry, node, &vm->policy));
    }
    history_skip(registry, vm, run);
    if (run->runs) {
        run_adopt(registry, vm, node, run);
    } else if (run->precedes_start && vm->state == VM_LAUNCHING && !vm->stop_requested &&
               !vm_runs_rescue(vm)) {
        /* The node has ignored the order, and gets it again with a generation that it accepts. */
        disk_restart(registry, vm);
        vm_decide(registry, vm, VM_LAUNCHING);
        vm->start_generation = vm->generation;
    } else {
        run_end(registry, vm);
    }
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

/* --- VM_NUMBERS_RECALLED --- */

enum refusal_code forgotten_numbers_recall(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_guest *guest = &vm->guest;
    const uint64_t allow_number = command->vm.allow_number;
    const uint64_t reboot_number = command->vm.reboot_number;

    TRY_VERDICT(vm_check_owner(registry, vm, command));
    if (!vm_has_setup(vm) || !(forgotten_request(registry, allow_number, guest->allow_number) ||
                               forgotten_request(registry, reboot_number, guest->reboot_number))) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the state has not forgotten those");
    }
    /* The node keeps its rules, which are the owner's last ones, and the owner is asked to act. */
    if (forgotten_request(registry, allow_number, guest->allow_number)) {
        guest->allow_number = allow_number;
        vm->recall.is_firewall_partial = true;
    }
    /* A reboot that is still wanted needs a number that the node has not carried out. */
    if (forgotten_request(registry, reboot_number, guest->reboot_number)) {
        guest->reboot_number = reboot_number + guest->reboot_requested;
    }
    vm_note_aside(registry, vm);
    return REFUSAL_NONE;
}
