/*
 * Follows a VM from a failure until it runs again (ADR 212). `failure_count` is 1 after the failure
 * itself, and rises with each start that fails afterwards.
 *
 * Invariants:
 * - The count is 0 below LEVEL_RETRIES, and for a VM that runs, is deleted, or was stopped.
 * - A start is tried again only if the registration that had the VM has ended it, or if its node is
 *   lost. So a retry never runs beside an earlier attempt.
 * - A start that has refused a disk is not tried again, because somebody has to look at the files.
 */
#ifndef TCCP_CORE_RESTARTS_H
#define TCCP_CORE_RESTARTS_H

#include "tcd/core/state.h"

/* The VM is down although nobody has stopped it, and it does not wait for an owner's decision. */
bool restarts_vm_is_down(const struct registry *registry, const struct vm *vm);
/* At least one start has failed since the VM went down. */
bool restarts_have_failed(const struct vm *vm);

/* The rest is internal to the core. This one is called once a start has been accepted. */
void restarts_note_start(const struct registry *registry, struct vm *vm);
/* Called before the end of a run or of a start is decided. Returns true if that was a start which
 * is to be tried again. */
bool restarts_note_end(const struct registry *registry, struct vm *vm, enum stop_cause cause);

#endif
