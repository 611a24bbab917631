/*
 * Brings a VM's record up to what a node has seen, after the state was rolled back within its era
 * (docs/internals/disk-protocol.md, "After a rollback"). A node ignores every message below the
 * highest generation or number that it has seen, so the state has to move past those.
 *
 * Invariants:
 * - A node gets a VM that the state has stopped or has placed elsewhere only with a run grant that
 *   the state has forgotten, and only after the VM's proofs have begun to show a rollback.
 * - A VM is never taken from a node on which the state still has it running.
 * - No recorded disk state goes back, and no files are erased.
 * - A VM whose end was forgotten is not restarted by itself, because it may run elsewhere.
 */
#ifndef TCCP_CORE_FORGOTTEN_RUNS_H
#define TCCP_CORE_FORGOTTEN_RUNS_H

#include "tcd/core/registry.h"

/* No lost history is longer than this. The bound keeps a node from using up a VM's generations. */
enum { FORGOTTEN_STEP_MAX = 1 << 16 };

/* Whether the state has yet to reach this generation of the VM. */
bool forgotten_generation(const struct registry *registry, const struct vm *vm,
                          uint64_t generation);
/* The same for a run, which also counts if a later start has reused its generation. */
bool forgotten_run(const struct registry *registry, const struct vm *vm,
                   const struct recalled_run *run);
/* Whether a genuine grant of this generation is unknown to the state, and no stop or start has
 * superseded it since. */
bool forgotten_grant(const struct registry *registry, const struct vm *vm, uint64_t generation);
/* Whether the VM's disks can have got to this node. */
bool forgotten_run_fits(const struct vm *vm, const struct node *node);
/* Whether the state has yet to reach this number of a firewall or a reboot. */
bool forgotten_request(const struct registry *registry, uint64_t seen, uint64_t recorded);

/* Internal to the core: VM_RUN_RECALLED and VM_NUMBERS_RECALLED. */
enum refusal_code forgotten_run_recall(struct registry *registry, const struct command *command);
enum refusal_code forgotten_numbers_recall(struct registry *registry,
                                           const struct command *command);

#endif
