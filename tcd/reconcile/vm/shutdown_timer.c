#include "tcd/reconcile/vm/shutdown_timer.h"

#include "tcd/core/vm/shutdowns.h"
#include "tcd/reconcile/base/throttle.h"

/* Cordoning a node does not change its VMs' records, so a due shutdown has to poll for that. */
enum { POLL_MS = 1000 };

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
    if (phase == SHUTDOWN_DUE && registry_node(registry, vm->owner.node)->cordoned) {
        command.kind = COMMAND_SHUTDOWN_BEGUN;
    } else if (phase != SHUTDOWN_EXPIRED) {
        return context->now_ms + POLL_MS;
    }
    if (throttle_allows(context, vm, THROTTLE_PROPOSAL, POLL_MS)) {
        context_propose(context, vm, NULL, &command);
    }
    return context->now_ms + POLL_MS;
}
