/*
 * Which VMs and disks may have been set back by a rollback or a recovery of the coordinator
 * (docs/internals/member-state.md). Both events are called a rollback here.
 *
 * Invariants:
 * - The state has a mark that rises with every suspected rollback and every recovery, and never
 *   falls. A recovery can forget a suspicion, but raises the mark by more.
 * - A disk keeps the mark at which it was made. A VM keeps the lowest mark of all the disks that it
 *   has ever had. If that is below the state's mark, all its later proofs say so.
 * - Records from before LEVEL_ROLLBACK_MARKS have the mark 0, so holding the level hides nothing.
 */
#ifndef TCCP_CORE_ROLLBACK_MARKS_H
#define TCCP_CORE_ROLLBACK_MARKS_H

#include "tcd/core/registry.h"

/* Returns the time of the last rollback that may have affected the disk, or 0. For a boot disk,
 * the answer covers the whole VM. */
uint64_t rollback_suspected_s(const struct registry *registry, const struct disk *disk);

/* --- internal to the core --- */

/* Marks a new disk, or the boot disk of a new VM. */
void rollback_mark_new(const struct registry *registry, struct disk *disk);
/* Called when the VM gets a data disk. */
void rollback_mark_attached(struct vm *vm, const struct disk *disk);

#endif
