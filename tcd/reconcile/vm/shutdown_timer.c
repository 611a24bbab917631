#include "tcd/reconcile/vm/shutdown_timer.h"

#include "tcd/core/index.h"
#include "tcd/core/vm/shutdowns.h"
#include "tcd/reconcile/base/throttle.h"

/* Cordoning a node does not change its VMs' records, so a due shutdown has to poll for that. */
enum { POLL_MS = 1000 };

/* While another VM keeps the node busy, a shutdown would cost its owner an outage for nothing. */
static bool shutdowns_empty(const struct registry *registry, uint64_t node, uint64_t now_s)
{
    const struct vm *vm;
    size_t cursor = 0;

    while ((vm = registry_node_vm_next(registry, node, &cursor))) {
        const enum shutdown_phase phase = shutdown_phase_of(registry, vm, now_s);

        if (vm->owner.node == node && !vm_has_ended(vm) && phase != SHUTDOWN_DUE &&
            phase != SHUTDOWN_BEGUN) {
            return false;
        }
    }
    return true;
}

uint64_t shutdown_timer_reconcile(struct reconcile_context *context, const struct vm *vm)
{
    const struct registry *registry = context_registry(context);
    struct command command = {.kind = COMMAND_SHUTDOWN_CANCELLED};
    enum shutdown_phase phase;
    uint64_t now_s;

    if (vm->shutdown.at.steady_s == 0 || vm->shutdown.has_begun) {
        return AGENDA_NEVER;
    }
    now_s = consensus_now(context->consensus).steady_s;
    phase = shutdown_phase_of(registry, vm, now_s);
    if (phase == SHUTDOWN_ANNOUNCED) {
        return context->now_ms + 1000 * (vm->shutdown.at.steady_s - now_s);
    }
    if (phase == SHUTDOWN_DUE && registry_node(registry, vm->owner.node)->cordoned &&
        shutdowns_empty(registry, vm->owner.node, now_s)) {
        command.kind = COMMAND_SHUTDOWN_BEGUN;
    } else if (phase != SHUTDOWN_EXPIRED) {
        return context->now_ms + POLL_MS;
    }
    if (throttle_allows(context, vm, THROTTLE_PROPOSAL, POLL_MS)) {
        context_propose(context, vm, NULL, &command);
    }
    return context->now_ms + POLL_MS;
}
