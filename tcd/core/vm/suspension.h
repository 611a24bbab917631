/*
 * Suspension to disk (docs/internals/disk-protocol.md). A suspended VM is a stopped VM whose boot
 * disk also holds its memory, and a resume is a start that loads that memory.
 *
 * Invariants:
 * - Saved memory is labelled with the generation of the grant under which the guest last ran. Only
 *   memory with the VM's granted_generation may be loaded. A guest runs only under a new grant,
 *   which changes that number, so no saved memory is resumed twice.
 * - Until that grant, a resume that fails leaves the VM suspended. The grant is taken back only if
 *   its holder, in good standing, reports that the VM has ended and that the guest never ran.
 * - After a suspected rollback, memory resumes without an owner's consent only if its node has
 *   proved that the guest ran later, and has then reported the suspension.
 * - The CPUs, the memory size and the set of disks do not change while the memory is saved.
 */
#ifndef TCCP_CORE_SUSPENSION_H
#define TCCP_CORE_SUSPENSION_H

#include "tcd/core/registry.h"

/* Whether its format and its boot disk allow a suspension at all. */
bool suspension_is_supported(const struct vm *vm);
/* Whether it is suspended, or is being resumed and has no grant yet. */
bool suspension_is_saved(const struct vm *vm);
/* The label of the memory that its next start may load, or 0 if it has to boot. */
uint64_t suspension_generation(const struct vm *vm);
/* Whether a recovery or a rollback may have forgotten a resume of its saved memory. */
bool suspension_is_in_doubt(const struct registry *registry, const struct vm *vm);
/* Whether the coordinator resumes it as soon as a node takes it. */
bool suspension_ends_by_itself(const struct vm *vm);
/* The id of a node that is shutting down and must not get the VM back, or 0. */
uint64_t suspension_avoided_node(const struct registry *registry, const struct vm *vm);
/* Whether a start that has found memory with this label is to begin again and load it. */
bool suspension_may_be_found(const struct vm *vm, uint64_t saved_generation);

/* --- internal to the core --- */

enum refusal_code suspension_request(struct registry *registry, const struct command *command);
enum refusal_code suspension_fail(struct registry *registry, const struct command *command);
enum refusal_code suspension_find(struct registry *registry, const struct command *command);

/* Refuses the commands that would not fit the saved memory. */
enum refusal_code suspension_check_command(struct registry *registry, const struct vm *vm,
                                           enum command_kind kind);
/* Called before the VM's end is decided. Returns true if the VM is suspended afterwards. */
bool suspension_end_run(struct registry *registry, struct vm *vm, enum stop_cause cause,
                        bool is_retried);
/* Called before a start raises the generation. */
void suspension_start(struct vm *vm);
/* Called when a grant is issued, which uses the saved memory up. */
void suspension_grant(struct registry *registry, struct vm *vm);
/* The next start boots the guest. */
void suspension_discard(struct vm *vm);
/* Called by a recovery, after which the state may have forgotten a resume. */
void suspension_doubt(struct vm *vm);
/* After a recovery, the next start looks for memory that was saved under this forgotten grant. */
void suspension_expect(struct registry *registry, struct vm *vm, uint64_t granted_generation);
/* Applies ROLLBACK_SUSPECTED to one VM, and writes its audit entry. */
void suspension_suspect_rollback(struct registry *registry, struct vm *vm);
/* Called when its node has proved to the present leader that the guest runs. */
void suspension_confirm_run(struct vm *vm);
/* Called when the VM's state has changed, while the VM is not counted. */
void suspension_follow_state(struct vm *vm);
bool suspension_is_consistent(const struct vm *vm);

#endif
