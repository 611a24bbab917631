/*
 * Detaches a data disk from a running VM (docs/internals/disk-protocol.md, "Detaching from a
 * running VM").
 *
 * Invariants:
 * - The disk stays attached, and so cannot be opened elsewhere, until the VM's node has released
 * it.
 * - Only that node's report or the end of the run ends an attempt. The coordinator cannot take it
 *   back, because the node may have closed the disk already.
 * - Meanwhile the VM is neither migrated nor suspended, and no snapshot of the disk is taken.
 * - Each attempt has a new generation of the disk, so a late report cannot end another one.
 */
#ifndef TCCP_CORE_LIVE_DETACH_H
#define TCCP_CORE_LIVE_DETACH_H

#include "tcd/core/registry.h"

/* Whether the attempt of this generation of the disk is open. */
bool live_detach_awaits(const struct disk *disk, uint64_t generation);

/* --- internal to the core --- */

enum refusal_code live_detach_request(struct registry *registry, const struct command *command);
enum refusal_code live_detach_finish(struct registry *registry, const struct command *command);
enum refusal_code live_detach_fail(struct registry *registry, const struct command *command);

/* Refuses while any disk of the VM is being detached. */
enum refusal_code live_detach_check_none(struct registry *registry, const struct vm *vm);
/* The run has ended for good. A disk that was being detached stays attached. */
void live_detach_abandon(struct disk *disk);

#endif
