/*
 * What a new seed means to the state (docs/internals/rotation.md).
 *
 * Invariants:
 * - The command that ends an epoch also stores its seed, wrapped under the next one.
 * - A VM's epoch is that of its ticket, and never changes. It is 0 while that epoch lasts.
 * - A state that was handed over accepts no change from a user, until RECOVERED continues it.
 * - A restored seed that had been replaced is only used to rotate beyond the lost epochs.
 */
#ifndef TCCP_CORE_ROTATION_H
#define TCCP_CORE_ROTATION_H

#include "tcd/core/cluster/recovery.h"
#include "tcd/core/registry.h"

uint64_t registry_vm_epoch(const struct registry *registry, const struct vm *vm);
bool registry_is_handed_over(const struct registry *registry);
/* Whether the state was restored from before a rotation, and has not been rotated since. */
bool registry_seed_is_replaced(const struct registry *registry);
/* The highest epoch that a node or client may have seen. A rotation has to go beyond it. */
uint64_t registry_last_epoch(const struct registry *registry);
/* A node with VMs whose release cannot run them after a rotation, or NULL. */
const struct node *rotation_outdated_node(const struct registry *registry);
/* Whether a VM or a data disk claims that its key has reached only closed hosts. */
bool rotation_claims_closed_hosts(const struct registry *registry);
/* A handover forgets no grant, so a VM need not wait for silent nodes if it is stopped, or if
 * `chosen`, from recovery_choose(), is where the state expects it. */
bool rotation_knows_place(const struct registry *registry, const struct vm *vm,
                          const struct sighting *chosen);

/* Internal to the core. rotation_end_epoch() comes before the new endorsement is stored. */
void rotation_end_epoch(struct registry *registry, struct view former_seeds);
void rotation_begin_era(struct registry *registry, const struct command *recovered);
enum refusal_code rotation_hand_over(struct registry *registry, const struct command *command);
enum refusal_code rotation_check_command(struct registry *registry, const struct command *command);
void successor_clear(struct successor *successor);

#endif
