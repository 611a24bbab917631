#include "tcd/core/vm/suspension.h"

#include "lib/base/arithmetic.h"
#include "lib/perimeter/era.h"
#include "tcd/core/audit.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/health/health.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/vm/vms.h"

bool suspension_is_supported(const struct vm *vm)
{
    return guest_format_has(vm->guest_version, FEATURE_SUSPEND) && vm_disk_lasts(vm);
}

bool suspension_is_saved(const struct vm *vm)
{
    return vm->suspension.phase == SUSPENSION_SAVED;
}

uint64_t suspension_generation(const struct vm *vm)
{
    return suspension_is_supported(vm) && vm->suspension.phase != SUSPENSION_DISCARDED
               ? vm->granted_generation
               : 0;
}

bool suspension_is_in_doubt(const struct registry *registry, const struct vm *vm)
{
    return suspension_is_saved(vm) && (vm->suspension.doubt == DOUBT_LAST_RUN ||
                                       era_of(vm->granted_generation) < registry->perimeter.era);
}

bool suspension_ends_by_itself(const struct vm *vm)
{
    return vm->state == VM_STOPPED && suspension_is_saved(vm) &&
           vm->suspension.wake != WAKE_ON_REQUEST && !health_holds(vm);
}

uint64_t suspension_avoided_node(const struct registry *registry, const struct vm *vm)
{
    const struct node *owner = registry_node(registry, vm->owner.node);

    return vm->suspension.wake == WAKE_AFTER_SHUTDOWN &&
                   owner->registration.id == vm->owner.registration
               ? owner->id
               : 0;
}

static bool has_been_granted(const struct vm *vm)
{
    return vm->granted_generation >= vm->start_generation;
}

static bool is_current(const struct vm *vm, uint64_t saved_generation)
{
    return saved_generation != 0 && saved_generation == suspension_generation(vm) &&
           !vm->stop_requested;
}

bool suspension_may_be_found(const struct vm *vm, uint64_t saved_generation)
{
    return vm->state == VM_LAUNCHING && !has_been_granted(vm) && is_current(vm, saved_generation);
}

/* The memory counts as disk space in every phase that is entered here, except the idle one. */
static void phase_enter(struct registry *registry, struct vm *vm, enum suspension_phase phase,
                        enum suspension_wake wake)
{
    struct vm_suspension *suspension = &vm->suspension;

    vm_uncount(registry, vm);
    suspension->phase = phase;
    suspension->wake = wake;
    suspension->size = phase == SUSPENSION_NONE ? 0 : vm->memory_size;
    suspension->largest_size = max_u64(suspension->largest_size, suspension->size);
    vm_count(registry, vm);
}

static void await_consent(struct vm *vm)
{
    vm->suspension.doubt = DOUBT_LAST_RUN;
    vm->suspension.wake = WAKE_ON_REQUEST;
    vm_explain(
        vm, "the coordinator may have been rolled back, and may have forgotten a resume: only an "
            "owner can resume it, with --accept-replay");
}

/* --- commands --- */

static enum refusal_code check_request(struct registry *registry, const struct vm *vm,
                                       const struct command *command)
{
    if (!suspension_is_supported(vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "%s",
                            vm_disk_lasts(vm) ? "it has the VM format of an earlier release: "
                                                "export it, and import it as a new VM"
                                              : "it has no persistent disk to hold its memory");
    }
    if (!vm->policy.may_suspend && !vm_is_owned_by(vm, &command->actor)) {
        return state_refuse(
            registry, REFUSAL_NOT_AUTHORIZED,
            "its policy lacks may-suspend, so only %s can suspend it",
            registry_wording(registry, LEVEL_OWNER_LISTS, "an owner", "its administrator"));
    }
    if (vm->stop_requested || vm->guest.reboot_requested) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is being %s",
                            vm->stop_requested ? "stopped" : "rebooted");
    }
    if (vm->health.response != HEALTH_IGNORE ||
        registry_node(registry, vm->owner.node)->standing != NODE_GOOD) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its node is not trusted, or its health policy is responding");
    }
    TRY_VERDICT(disks_check_at_rest(registry, vm));
    return disk_check_space(registry, vm, vm->memory_size);
}

enum refusal_code suspension_request(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    TRY_VERDICT(check_request(registry, vm, command));
    vm_backups_give_way(registry, vm);
    phase_enter(registry, vm, SUSPENSION_REQUESTED,
                command->vm.resumes_by_itself ? WAKE_WHEN_PLACED : WAKE_ON_REQUEST);
    ownership_note_action(registry, vm, ACTION_SUSPEND);
    vm_explain(vm, "");
    vm_note_aside(registry, vm);
    return REFUSAL_NONE;
}

/* The node has given up its grant and may have saved the memory, so the guest needs a new one. */
enum refusal_code suspension_fail(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    TRY_VERDICT(vm_check_owner(registry, vm, command));
    if (!suspension_is_supported(vm) || vm->granted_generation != vm->generation) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it cannot have been saved");
    }
    phase_enter(registry, vm, SUSPENSION_NONE, WAKE_ON_REQUEST);
    vm_explain(vm, command->vm.detail);
    vm_decide(registry, vm, VM_RESUMING);
    audit_text(registry, "detail", vm->detail);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

/* QEMU has to know at its start whether it will load memory, so the start begins again. */
enum refusal_code suspension_find(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const bool needs_consent = vm->suspension.doubt != DOUBT_NONE && !suspension_is_saved(vm);
    const bool was_forgotten = registry_level(registry) >= LEVEL_DISK_LOCATION &&
                               era_of(vm->granted_generation) < registry->perimeter.era &&
                               !suspension_is_saved(vm);

    TRY_VERDICT(vm_check_owner(registry, vm, command));
    if (!suspension_may_be_found(vm, command->vm.saved_generation)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "that memory may not be resumed");
    }
    phase_enter(registry, vm, SUSPENSION_SAVED, WAKE_WHEN_PLACED);
    if (needs_consent) {
        await_consent(vm);
        vm_decide_stopped(registry, vm);
    } else if (was_forgotten) {
        vm_decide_stopped(registry, vm);
        suspension_doubt(vm);
    } else {
        vm_explain(vm, "");
        disk_restart(registry, vm);
        vm_decide(registry, vm, VM_LAUNCHING);
        vm->start_generation = vm->generation;
    }
    audit_number(registry, "saved-generation", command->vm.saved_generation);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

/* --- the part of other commands --- */

enum refusal_code suspension_check_command(struct registry *registry, const struct vm *vm,
                                           enum command_kind kind)
{
    static const bool conflicts[COMMAND_KIND_COUNT] = {
        [COMMAND_VM_SUSPEND_REQUESTED] = true, [COMMAND_VM_REBOOT_REQUESTED] = true,
        [COMMAND_MIGRATION_AUTHORIZED] = true, [COMMAND_VM_RESIZED] = true,
        [COMMAND_SNAPSHOT_REQUESTED] = true,   [COMMAND_SNAPSHOTS_REQUESTED] = true,
        [COMMAND_SNAPSHOT_RESTORED] = true,    [COMMAND_DISK_ACCEPTED] = true,
        [COMMAND_DISK_ADDED] = true,           [COMMAND_DISK_ATTACHED] = true,
        [COMMAND_DISK_DETACHED] = true,        [COMMAND_POLICY_CHANGED] = true,
        [COMMAND_DISK_MOVE_REQUESTED] = true,  [COMMAND_DETACH_REQUESTED] = true,
        [COMMAND_IN_PLACE_REQUESTED] = true,
    };
    const struct digest *actor = &registry->command->actor;

    if (kind == COMMAND_RESTART_AUTHORIZED && suspension_is_in_doubt(registry, vm) &&
        !vm_is_owned_by(vm, actor)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED,
                            "it was suspended before %s, so only an owner can resume it",
                            vm->suspension.doubt == DOUBT_LAST_RUN ? "a suspected rollback"
                                                                   : "a recovery");
    }
    if (suspension_is_saved(vm) && conflicts[kind]) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is %s",
                            vm->state == VM_STOPPED ? "suspended to disk" : "being resumed");
    }
    if (vm->suspension.former_grant != 0 && conflicts[kind]) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is being resumed");
    }
    /* An evacuation has no actor, and does not wait. */
    if (vm->suspension.phase == SUSPENSION_REQUESTED && conflicts[kind] && !digest_is_zero(actor)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is being suspended");
    }
    return REFUSAL_NONE;
}

static bool grant_was_unused(const struct registry *registry, const struct vm *vm,
                             enum stop_cause cause)
{
    return cause == STOP_ENDED && vm->suspension.former_grant != 0 &&
           registry->command->vm.saved_generation == vm->suspension.former_grant &&
           registry_node(registry, vm->owner.node)->standing == NODE_GOOD;
}

bool suspension_end_run(struct registry *registry, struct vm *vm, enum stop_cause cause,
                        bool is_retried)
{
    const struct command *command = registry->command;
    struct vm_suspension *suspension = &vm->suspension;

    if (grant_was_unused(registry, vm, cause)) {
        vm->granted_generation = suspension->former_grant;
        suspension->former_start = vm->start_generation;
        phase_enter(registry, vm, SUSPENSION_SAVED, WAKE_ON_REQUEST);
    }
    if (suspension_is_saved(vm)) {
        /* A resume that an owner has asked for is repeated only after the loss of the node. */
        if ((cause != STOP_LOST && !is_retried) || suspension_is_in_doubt(registry, vm)) {
            suspension->wake = WAKE_ON_REQUEST;
        }
        return true;
    }
    if (!is_current(vm, command->vm.saved_generation)) {
        if (command->vm.saved_generation != 0 && vm->stop_requested) {
            vm_explain(vm, "its saved memory was discarded");
        }
        return false;
    }
    /* A host that shuts down saves the VM unasked, and the memory fits only the disks it had. */
    if (registry_level(registry) >= LEVEL_LATE_ATTACH) {
        second_disks_give_up_attaching(registry, vm, "the VM was suspended before it got the disk");
    }
    if (suspension->phase != SUSPENSION_REQUESTED) {
        ownership_note_action(registry, vm, ACTION_SUSPEND);
        suspension->wake = WAKE_AFTER_SHUTDOWN;
    }
    if (suspension->wake != WAKE_ON_REQUEST) {
        vm_explain(vm,
                   "its host is under maintenance; it resumes by itself when a node is available");
    }
    if (suspension->doubt == DOUBT_LAST_RUN) {
        await_consent(vm);
    }
    phase_enter(registry, vm, SUSPENSION_SAVED, suspension->wake);
    return true;
}

void suspension_start(struct vm *vm)
{
    if (suspension_is_supported(vm) && has_been_granted(vm)) {
        vm->suspension.former_start = vm->start_generation;
    }
    if (suspension_is_saved(vm)) {
        vm->suspension.wake = WAKE_WHEN_PLACED;
        vm_explain(vm, "");
    }
}

void suspension_grant(struct registry *registry, struct vm *vm)
{
    if (suspension_is_saved(vm)) {
        health_continue_boot(vm, vm->suspension.former_start);
        vm->suspension.former_grant = vm->granted_generation;
    }
    if (vm->suspension.phase != SUSPENSION_REQUESTED) {
        phase_enter(registry, vm, SUSPENSION_NONE, WAKE_ON_REQUEST);
    }
    vm->suspension.former_start = 0;
}

/* The size still counts, because only the next run frees the space. */
void suspension_discard(struct vm *vm)
{
    if (suspension_is_saved(vm)) {
        vm_explain(vm, "its saved memory was discarded");
    }
    if (suspension_is_supported(vm)) {
        vm->suspension.phase = SUSPENSION_DISCARDED;
        vm->suspension.former_grant = 0;
        vm->suspension.wake = WAKE_ON_REQUEST;
    }
}

void suspension_doubt(struct vm *vm)
{
    if (suspension_is_saved(vm) && vm->state == VM_STOPPED) {
        vm->suspension.wake = WAKE_ON_REQUEST;
        vm_explain(vm,
                   "the coordinator was recovered, and may have forgotten a resume: only an owner "
                   "can resume it, with --accept-replay");
    } else {
        suspension_discard(vm);
    }
}

void suspension_expect(struct registry *registry, struct vm *vm, uint64_t granted_generation)
{
    if (suspension_is_supported(vm)) {
        phase_enter(registry, vm, SUSPENSION_NONE, WAKE_ON_REQUEST);
        vm->granted_generation = granted_generation;
    }
}

void suspension_suspect_rollback(struct registry *registry, struct vm *vm)
{
    if (suspension_is_saved(vm)) {
        await_consent(vm);
    } else if (suspension_is_supported(vm)) {
        vm->suspension.doubt = DOUBT_LAST_RUN;
    }
    /* The lost history may have granted this very resume, and used up any consent with it. */
    if (suspension_is_saved(vm) && vm->state == VM_LAUNCHING) {
        vm_decide_stopped(registry, vm);
        digest_touch_vm(registry, vm);
    } else {
        vm_note_aside(registry, vm);
    }
}

void suspension_confirm_run(struct vm *vm)
{
    if (vm->suspension.doubt == DOUBT_LAST_RUN) {
        vm->suspension.doubt = DOUBT_FOUND_MEMORY;
    }
}

static bool phase_fits_state(const struct vm *vm)
{
    switch (vm->suspension.phase) {
    case SUSPENSION_REQUESTED:
        return vm->state == VM_RUNNING;
    case SUSPENSION_SAVED:
        return vm->state == VM_STOPPED || vm->state == VM_LAUNCHING;
    case SUSPENSION_NONE:
    case SUSPENSION_DISCARDED:
        break;
    }
    return true;
}

void suspension_follow_state(struct vm *vm)
{
    if (vm->state != VM_LAUNCHING) {
        vm->suspension.former_grant = 0;
    }
    if (!phase_fits_state(vm)) {
        vm->suspension = (struct vm_suspension){.doubt = vm->suspension.doubt,
                                                .largest_size = vm->suspension.largest_size};
    }
}

bool suspension_is_consistent(const struct vm *vm)
{
    const struct vm_suspension *suspension = &vm->suspension;

    return phase_fits_state(vm) && suspension->size <= suspension->largest_size &&
           (suspension->former_grant == 0 ||
            (vm->state == VM_LAUNCHING && suspension->former_grant < vm->granted_generation)) &&
           (suspension_is_supported(vm) ||
            (suspension->phase == SUSPENSION_NONE && suspension->largest_size == 0));
}
