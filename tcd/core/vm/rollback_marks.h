/*
 * Which VMs and disks may have been set back by a rollback or a recovery of the coordinator
 * (docs/internals/disk-protocol.md). Both events are called a rollback here.
 *
 * Invariants:
 * - The state has a mark that rises with every suspected rollback and every recovery, and never
 *   falls. A recovery can forget a suspicion, but raises the mark by more.
 * - A disk keeps the mark at which it was made. A VM keeps the lowest mark of all the disks that it
 *   has ever had. If that is below the state's mark, all its later proofs say so.
 * - Records from before LEVEL_ROLLBACK_MARKS have the mark 0, so holding the level hides nothing.
 * - In strict mode, no start and no attachment to a running VM is carried out while a disk has not
 *   been accepted at the state's mark. An owner accepts a VM's disks by consenting to its start.
 *   They are also accepted when its node proves that the guest runs, which it then does already.
 */
#ifndef TCCP_CORE_ROLLBACK_MARKS_H
#define TCCP_CORE_ROLLBACK_MARKS_H

#include "tcd/core/registry.h"

uint64_t rollback_present_mark(const struct registry *registry);
/* Returns the time of the last rollback that may have affected the disk, or 0. For a boot disk,
 * the answer covers the whole VM. */
uint64_t rollback_suspected_s(const struct registry *registry, const struct disk *disk);
/* Whether the VM's next start needs an owner's consent. */
bool rollback_needs_consent(const struct registry *registry, const struct vm *vm);

/* --- internal to the core --- */

/* Marks a new disk, or the boot disk of a new VM. */
void rollback_mark_new(const struct registry *registry, struct disk *disk);
/* Called when the VM gets a data disk. */
void rollback_mark_attached(struct vm *vm, const struct disk *disk);

/* These refuse the command that is being applied if it lacks the consent that it needs. */
enum refusal_code rollback_check_start(struct registry *registry, const struct vm *vm);
enum refusal_code rollback_check_attach(struct registry *registry, const struct vm *vm,
                                        const struct disk *disk);
void rollback_accept_disk(const struct registry *registry, struct disk *disk);
void rollback_accept_vm(const struct registry *registry, struct vm *vm);
/* Calls off a start or an attachment that was under way, if it now needs consent. */
void rollback_call_off(struct registry *registry, struct vm *vm);

#endif
