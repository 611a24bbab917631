/*
 * A run of a VM that has booted a rescue image (docs/internals/protocol.md, "Rescue boots"). The
 * state keeps the owner's request for the launch orders of that run. Only the node can verify it.
 *
 * Invariants:
 * - Only an owner begins such a run, and only at the generation that the request names.
 * - The state drops the request when the VM is stopped or started again. A lost VM keeps it,
 * because its node may come back with the running guest.
 * - Such a run never leaves its QEMU: it is not migrated, suspended or restarted automatically.
 */
#ifndef TCCP_CORE_RESCUE_RUN_H
#define TCCP_CORE_RESCUE_RUN_H

#include "tcd/core/registry.h"

#define PHRASE_RESCUE_STAYS "it runs a rescue image, and can be neither migrated nor suspended"

/* Whether its current run, or the one that was lost, has booted a rescue image. */
bool vm_runs_rescue(const struct vm *vm);

/* --- internal to the core --- */

/* These two are the part of RESTART_AUTHORIZED, whether or not that asks for a rescue. */
enum refusal_code rescue_run_check_start(struct registry *registry, const struct vm *vm,
                                         const struct command *command);
void rescue_run_start(struct vm *vm, const struct command *command);
/* Refuses the commands that such a run does not allow. */
enum refusal_code rescue_run_check_command(struct registry *registry, const struct vm *vm,
                                           enum command_kind kind);
/* Adds the rescue image, if any, to the audit entry that was begun. */
void rescue_run_audit(struct registry *registry, const struct vm *vm);
void rescue_run_forget(struct vm *vm);
bool rescue_run_is_consistent(const struct vm *vm);

#endif
