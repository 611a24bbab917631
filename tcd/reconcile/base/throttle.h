/*
 * Limits how often the next step in a VM's life is repeated. The limit is for the VM, whichever
 * part takes the step, so that two parts do not propose competing decisions together.
 *
 * Invariant: it only delays. No safety rule depends on it.
 */
#ifndef TCCP_TCD_THROTTLE_H
#define TCCP_TCD_THROTTLE_H

#include "tcd/reconcile/base/context.h"

enum throttle_timer {
    THROTTLE_PROPOSAL,
    THROTTLE_MESSAGE,     /* a grant, a source's ticket, or a command to pause or destroy */
    THROTTLE_DESTINATION, /* a destination's ticket */
    THROTTLE_COUNT,
};

void throttle_init(struct reconcile_context *context);
/* Returns true, and starts the timer again, if the interval has passed. */
bool throttle_allows(struct reconcile_context *context, const struct vm *vm,
                     enum throttle_timer timer, uint64_t interval_ms);
/* With a time of 0, the next step is allowed at once. */
void throttle_set(struct reconcile_context *context, const struct vm *vm, enum throttle_timer timer,
                  uint64_t last_ms);

#endif
