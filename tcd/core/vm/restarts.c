#include "tcd/core/vm/restarts.h"

#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/level.h"
#include "tcd/core/health/health.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/suspension.h"

#include <string.h>

bool restarts_have_failed(const struct vm *vm)
{
    return vm->failure_count > 1;
}

/* A VM stays down during its retries, so that the alert does not begin again with each. */
bool restarts_vm_is_down(const struct registry *registry, const struct vm *vm)
{
    return (restarts_have_failed(vm) || (vm->failure_count > 0 && vm->state == VM_LOST)) &&
           !health_holds(vm) && !rollback_needs_consent(registry, vm);
}

void restarts_note_start(const struct registry *registry, struct vm *vm)
{
    if (vm_runs_rescue(vm)) {
        vm->failure_count = 0;
    } else if (registry_level(registry) >= LEVEL_RETRIES && vm->failure_count == 0 &&
               digest_is_zero(&registry->command->actor)) {
        vm->failure_count = 1;
    }
}

static bool refuses_disk(const struct command *command)
{
    static const enum refusal_code codes[] = {REFUSAL_DISK_OLDER, REFUSAL_DISK_NEWER,
                                              REFUSAL_DISK_CHANGED, REFUSAL_DISK_MISSING};

    for (size_t i = 0; i < ARRAY_SIZE(codes); i++) {
        if (strcmp(command->vm.refused.name, refusal_name(codes[i])) == 0) {
            return true;
        }
    }
    return command->vm.found.closed;
}

bool restarts_note_end(const struct registry *registry, struct vm *vm, enum stop_cause cause)
{
    /* A node reports a resume that has failed as an ordinary end, because the memory is kept. */
    const bool has_failed = cause != STOP_ENDED || suspension_is_saved(vm);

    if (registry_level(registry) < LEVEL_RETRIES || !has_failed || vm->stop_requested ||
        vm_runs_rescue(vm)) {
        vm->failure_count = 0;
        return false;
    }
    if (vm->state != VM_LAUNCHING) {
        vm->failure_count = vm->policy.may_restart ? 1 : 0;
        return false;
    }
    /* Whoever has asked for this start sees it fail, and nothing shows that the VM can run. But a
     * start may wait for its key share for days, and must outlast its node's restarts meanwhile. */
    if (vm->failure_count == 0) {
        vm->failure_count = cause == STOP_LOST && vm_has_share(vm) && vm->policy.may_restart;
        return vm->failure_count > 0;
    }
    vm->failure_count += vm->failure_count < UINT32_MAX;
    return cause == STOP_LOST ||
           (node_find(registry, vm->owner.node)->registration.id == vm->owner.registration &&
            !refuses_disk(registry->command));
}
