/*
 * The health of VMs in the state (docs/internals/health-protocol.md): who watches what, the last
 * verdicts, and the response that they have called for. The leader judges; responses.h carries out.
 */
#ifndef TCCP_CORE_HEALTH_H
#define TCCP_CORE_HEALTH_H

#include "tcd/core/registry.h"

/* NULL where nobody ever asked about it. */
const struct health_watch *health_watch_of(const struct vm *vm, enum health_property property);
/* How often it is looked at, by its owners' subscription or its policy; 0: only when asked. */
uint32_t health_period_s(const struct vm *vm, enum health_property property);
/* Only then is there something to look at. */
bool health_is_measurable(const struct vm *vm);
/* The property with the worst of the last verdicts since the VM's last start, and of equally bad
 * ones a current one; NULL: it has none. */
const struct health_watch *health_worst(const struct vm *vm, uint64_t now_s);
/* Is it too old to describe the VM as it is now? The verdict for which a VM is held never is,
 * because the guest has not run since. */
bool health_is_stale(const struct vm *vm, const struct health_watch *watch, uint64_t now_s);
/* An owner has resumed it with a grace period, which lasts: bad verdicts are not counted. */
bool health_has_grace(const struct vm *vm, uint64_t steady_s);
/* It runs again only by an owner's word. */
bool health_holds(const struct vm *vm);

/* --- for the rest of the core --- */

/* COMMAND_HEALTH_WATCHED, _PROFILED, _JUDGED and _RESUMED. */
enum refusal_code health_watch(struct registry *registry, const struct command *command);
enum refusal_code health_profile(struct registry *registry, const struct command *command);
enum refusal_code health_judge(struct registry *registry, const struct command *command);
enum refusal_code health_resume(struct registry *registry, const struct command *command);

/* No response or grace period is in force any more, and bad verdicts are counted anew. */
void health_begin_anew(struct vm *vm);
/* Suspends it until an owner resumes or starts it, unless it is held already. */
void health_hold(struct vm *vm, enum health_property cause);
/* Its last start resumes the run that began at `former_start`, so an intruder gets no fresh start.
 */
void health_continue_boot(struct vm *vm, uint64_t former_start);
/* A migration that was to answer bad verdicts is not possible: the next stricter response. */
void health_cannot_move(const struct registry *registry, struct vm *vm);
/* Its migration is being decided. */
void health_migration_closed(const struct registry *registry, struct vm *vm, bool is_done);

/* Of a snapshot's record. */
bool health_is_consistent(const struct vm *vm);
/* Frees and empties. */
void health_forget(struct vm *vm);

#endif
