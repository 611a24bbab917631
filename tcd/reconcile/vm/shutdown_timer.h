/* Proposes the beginning or the expiry of an announced shutdown. The state checks both again. */
#ifndef TCCP_TCD_SHUTDOWN_TIMER_H
#define TCCP_TCD_SHUTDOWN_TIMER_H

#include "tcd/reconcile/base/context.h"

/* Returns when the VM has to be visited again. */
uint64_t shutdown_timer_reconcile(struct reconcile_context *context, const struct vm *vm);

#endif
