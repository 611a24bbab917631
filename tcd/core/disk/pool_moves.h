/*
 * Moves the local disks of a stopped VM into its node's Ceph pool (docs/internals/disk-protocol.md,
 * "Disks in a Ceph pool"). The state knows nothing of a move until its last step.
 *
 * Invariants:
 * - All disks of the VM move at once, and only if their states and snapshots are still those that
 *   the node has copied.
 * - A move orders no erasure. The local files stay as a stale copy until an owner discards them.
 */
#ifndef TCCP_CORE_POOL_MOVES_H
#define TCCP_CORE_POOL_MOVES_H

#include "tcd/core/registry.h"

/* Why the VM's local disks cannot move now, as a sentence for its owner; or NULL. */
const char *pool_move_obstacle(const struct registry *registry, const struct vm *vm);
/* Names what there is to copy, and where to. It is never 0. */
uint64_t pool_move_number(const struct registry *registry, const struct vm *vm);

/* --- internal to the core --- */

enum refusal_code pool_move_apply(struct registry *registry, const struct command *command);

/* Whether a label shows a move that a recovery has forgotten. */
bool pool_move_is_forgotten(const struct registry *registry, const struct disk *disk,
                            const struct disk_label *label);
void pool_move_recall(struct registry *registry, struct disk *disk, const struct disk_label *label);

#endif
