/*
 * Labels bring back what a recovery has forgotten of disks (docs/internals/disk-protocol.md,
 * "Labels").
 *
 * A label is a copy of a disk's record. The leader signs it, a node stores it with the disk's
 * files, and returns it after a recovery. The leader verifies the signature before it proposes
 * anything, but a label may be old, and may come more than once. Invariants:
 *
 * - Only a label of an earlier era counts, and only for a disk that no VM has used since.
 * - A label never makes a disk smaller, moves its remembered state back, or has files erased.
 * - A data disk goes only to a VM of its customer, and never to a copy that is behind its writer.
 */
#ifndef TCCP_CORE_DISK_LABELS_H
#define TCCP_CORE_DISK_LABELS_H

#include "tcd/core/registry.h"

/* Of a persistent disk that is not deleted. The label points into the record. */
void disk_label_of(const struct disk *disk, struct disk_label *ret_label);
/* Would COMMAND_DISK_FOUND with this label change the state? */
bool disk_label_is_news(const struct registry *registry, const struct disk_label *label);

/* --- internal to the core --- */

enum refusal_code disk_found(struct registry *registry, const struct command *command);
/* The part of VM_LOCATED that gives the VM the hardware of its chosen copy. known_generation is the
 * last one of the VM that the recovered state knows of. */
void vm_hardware_adopt(struct registry *registry, struct vm *vm, const struct vm_hardware *hardware,
                       uint64_t known_generation);

#endif
