/*
 * Moves a detached local disk to the node of a VM that is to get it
 * (docs/internals/disk-protocol.md, "Moving a detached disk").
 *
 * Invariants:
 * - The disk stays on its node until the destination has reported a complete copy. Until then the
 *   destination has a stale copy (disk_moves.h), and afterwards the source has one.
 * - Nothing writes a disk that moves: attaching it, removing it and a recovery all end the move.
 * - A disk of protected VMs moves only to a closed node.
 */
#ifndef TCCP_CORE_DETACHED_MOVES_H
#define TCCP_CORE_DETACHED_MOVES_H

#include "tcd/core/registry.h"

/* Why the disk cannot move to this node now, as a sentence for its owner; or NULL. */
const char *detached_move_obstacle(const struct registry *registry, const struct disk *disk,
                                   uint64_t destination);

/* --- internal to the core --- */

enum refusal_code detached_move_request(struct registry *registry, const struct command *command);
enum refusal_code detached_move_end(struct registry *registry, const struct command *command);

#endif
