/*
 * Decides which backups read thin snapshots (nodeagent/storage/thin_snapshot.h), and notices when
 * those are lost. A thin snapshot exists only beside the disk's own files, on one node.
 *
 * Invariants:
 * - Only a backup reads a thin snapshot. No label lists it, and no order but a collection's.
 * - The attempt is interrupted before another disk engine may write to the files, or they move.
 * - The attempt after such an interruption takes copies, which nothing of that kind interrupts.
 */
#ifndef TCCP_CORE_THIN_BACKUPS_H
#define TCCP_CORE_THIN_BACKUPS_H

#include "tcd/core/registry.h"

#define THIN_SNAPSHOT_REFUSAL "that snapshot is a part of a running backup, and cannot be restored"

/* Whether the attempt that begins is to use thin snapshots. Call it once for each attempt. */
bool thin_backups_choose(const struct registry *registry, struct vm *vm);
/* Call it before the VM gets a new generation in this state. */
void thin_backups_note_decision(struct vm *vm, enum vm_state state);
/* The VM's files are about to be written by another engine, or to move. */
void thin_backups_interrupt(struct vm *vm);

#endif
