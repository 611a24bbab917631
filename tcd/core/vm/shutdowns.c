#include "tcd/core/vm/shutdowns.h"

#include "lib/base/time_text.h"
#include "tcd/core/audit.h"
#include "tcd/core/disk/in_place.h"
#include "tcd/core/health/health.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/vm/guests.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vms.h"

/* Two clocks that agree can still differ by this much, because both are rounded. */
enum { ROUNDING_S = 5 };

/* Returns why the VM would not come back as it is without an owner's help, or NULL. */
static const char *start_obstacle(const struct registry *registry, const struct vm *vm)
{
    if (!vm_disk_lasts(vm)) {
        return "its disk is ephemeral, and would be lost";
    }
    if (vm_runs_rescue(vm)) {
        return "it runs a rescue image";
    }
    if (vm->rekey.phase != REKEY_NONE || in_place_is_under_way(vm)) {
        return "a rekey or a restore is unfinished";
    }
    if (rollback_needs_consent(registry, vm) || vm->forgotten_policy_number != 0 ||
        vm->recall.was_deleted) {
        return "after a recovery or a rollback, only an owner could start it again";
    }
    if (health_holds(vm)) {
        return "it is held for its health";
    }
    return NULL;
}

/* The same for a VM that runs, which also needs its node to take it back. */
static const char *stop_obstacle(const struct registry *registry, const struct vm *vm)
{
    const struct placement_demand demand = placement_demand_of(vm, NULL);
    struct node afterwards = *registry_node(registry, vm->owner.node);

    if (vm->state != VM_RUNNING || vm->stop_requested ||
        vm->suspension.phase == SUSPENSION_REQUESTED) {
        return "it is being stopped or suspended";
    }
    afterwards.cordoned = false;
    afterwards.memory_taken -= vm->memory_size;
    if (placement_objection(registry, &afterwards, &demand) != OBJECTION_NONE) {
        return "its node could not start it again";
    }
    return start_obstacle(registry, vm);
}

enum shutdown_phase shutdown_phase_of(const struct registry *registry, const struct vm *vm,
                                      uint64_t steady_s)
{
    const uint64_t at_s = vm->shutdown.at.steady_s;

    if (at_s == 0) {
        return SHUTDOWN_NONE;
    }
    if (vm->shutdown.has_begun) {
        return SHUTDOWN_BEGUN;
    }
    if (steady_s < at_s) {
        return SHUTDOWN_ANNOUNCED;
    }
    if (steady_s - at_s >= SHUTDOWN_WINDOW_S) {
        return SHUTDOWN_EXPIRED;
    }
    return stop_obstacle(registry, vm) ? SHUTDOWN_DEFERRED : SHUTDOWN_DUE;
}

const char *shutdown_phase_name(enum shutdown_phase phase)
{
    static const char *const names[] = {
        [SHUTDOWN_NONE] = "",    [SHUTDOWN_ANNOUNCED] = "announced",
        [SHUTDOWN_DUE] = "due",  [SHUTDOWN_DEFERRED] = "deferred",
        [SHUTDOWN_EXPIRED] = "", [SHUTDOWN_BEGUN] = "begun",
    };

    return names[phase];
}

uint64_t shutdown_date_s(const struct vm *vm, struct moment now)
{
    const uint64_t announced_s = vm->shutdown.at.date_s;
    const uint64_t date_s = moment_date_of(now, vm->shutdown.at.steady_s);

    return date_s + ROUNDING_S >= announced_s && date_s <= announced_s + ROUNDING_S ? announced_s
                                                                                    : date_s;
}

bool shutdown_ends_by_itself(const struct registry *registry, const struct vm *vm)
{
    return vm->shutdown.has_begun && vm->state == VM_STOPPED && !start_obstacle(registry, vm);
}

/* --- commands --- */

enum refusal_code shutdown_announce(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const char *obstacle = stop_obstacle(registry, vm);
    const struct moment now = registry_now(registry);
    const uint64_t notice_s = command->vm.notice_s;

    if (obstacle) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "%s", obstacle);
    }
    vm->shutdown = (struct vm_shutdown){.at = {now.date_s + notice_s, now.steady_s + notice_s},
                                        .grace_ms = command->vm.grace_ms};
    vm_note_aside(registry, vm);
    audit_number(registry, "notice", notice_s);
    audit_text(registry, "detail", time_show(vm->shutdown.at.date_s).text);
    return REFUSAL_NONE;
}

enum refusal_code shutdown_cancel(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const enum shutdown_phase phase =
        shutdown_phase_of(registry, vm, registry_now(registry).steady_s);

    /* The leader's proposal must not remove an announcement that has replaced the expired one. */
    if (phase == SHUTDOWN_NONE || phase == SHUTDOWN_BEGUN ||
        (digest_is_zero(&command->actor) && phase != SHUTDOWN_EXPIRED)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it has no shutdown to cancel");
    }
    vm->shutdown = (struct vm_shutdown){0};
    vm_note_aside(registry, vm);
    if (phase == SHUTDOWN_EXPIRED) {
        audit_text(registry, "detail", "it has not begun within a day");
    }
    return REFUSAL_NONE;
}

enum refusal_code shutdown_begin(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    if (shutdown_phase_of(registry, vm, registry_now(registry).steady_s) != SHUTDOWN_DUE ||
        !registry_node(registry, vm->owner.node)->cordoned) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its shutdown is not due");
    }
    ownership_note_action(registry, vm, ACTION_STOP);
    suspension_discard(vm);
    guest_request_stop(vm, vm->shutdown.grace_ms, false);
    vm->stop_requested = true;
    vm->shutdown.has_begun = true;
    vm_note_aside(registry, vm);
    return REFUSAL_NONE;
}

/* --- the part of other commands --- */

void shutdown_stay_down(struct vm *vm)
{
    if (vm->shutdown.has_begun) {
        vm->shutdown = (struct vm_shutdown){0};
    }
}

void shutdown_follow_state(struct vm *vm)
{
    /* Without may-restart, only an owner decides about a disk that may have lost writes. */
    const bool is_under_way = vm->state == VM_STOPPED
                                  ? vm->policy.may_restart || !vm_was_cut_off(vm)
                                  : vm->stop_requested;

    if (!is_under_way) {
        shutdown_stay_down(vm);
    }
}
