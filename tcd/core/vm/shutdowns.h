/*
 * Announced shutdowns (ADR 213): an operator sets a time from which a VM that cannot leave its node
 * is shut down for the node's maintenance. The coordinator then starts it again.
 *
 * Invariants:
 * - A shutdown begins only within a day after its time by the steady clock, only while the VM's
 *   node is cordoned, and only if that node could start the VM again. So the VM is not ephemeral.
 * - It is a stop and a start, with the rules that apply when an operator asks for them. Only the
 *   quota is not checked. A VM that a user stops meanwhile stays stopped.
 * - An announcement ends when the VM leaves its node.
 */
#ifndef TCCP_CORE_SHUTDOWNS_H
#define TCCP_CORE_SHUTDOWNS_H

#include "tcd/core/registry.h"

enum { SHUTDOWN_WINDOW_S = 86400 };

enum shutdown_phase {
    SHUTDOWN_NONE,
    SHUTDOWN_ANNOUNCED,
    SHUTDOWN_DUE,      /* It begins as soon as the node is cordoned. */
    SHUTDOWN_DEFERRED, /* Its time has come, but the VM does not run, or could not start again. */
    SHUTDOWN_EXPIRED,
    SHUTDOWN_BEGUN,
};
enum shutdown_phase shutdown_phase_of(const struct registry *registry, const struct vm *vm,
                                      uint64_t steady_s);
/* The word for VmStatus.shutdown. It is empty if no shutdown is to be expected. */
const char *shutdown_phase_name(enum shutdown_phase phase);
/* The date to show. It is the announced one, unless the clocks have since moved apart. */
uint64_t shutdown_date_s(const struct vm *vm, struct moment now);
/* Whether the VM has been shut down, and is started as soon as a node takes it. */
bool shutdown_ends_by_itself(const struct registry *registry, const struct vm *vm);

/* --- internal to the core --- */

enum refusal_code shutdown_announce(struct registry *registry, const struct command *command);
enum refusal_code shutdown_cancel(struct registry *registry, const struct command *command);
enum refusal_code shutdown_begin(struct registry *registry, const struct command *command);
/* Called when a user stops the VM. */
void shutdown_stay_down(struct vm *vm);
/* Called when the VM's state has changed. */
void shutdown_follow_state(struct vm *vm);

#endif
