/*
 * After a recovery, a disk that is not in use follows its newest files
 * (docs/internals/disk-protocol.md, "Labels").
 *
 * Invariants:
 * - Only a disk that nothing has opened or moved in this era is affected, and nothing is erased.
 * - The remembered state changes only to a later writer's, and only by a label that the leader has
 *   verified. Without a label only the node changes, and the next start verifies the files.
 * - An ordinary node is never believed about a disk that needs closed hosts.
 * - A VM's disks lie together, so a data disk that was found elsewhere is detached.
 */
#ifndef TCCP_CORE_DISK_LOCATION_H
#define TCCP_CORE_DISK_LOCATION_H

#include "tcd/core/registry.h"

bool disk_needs_closed_hosts(const struct disk *disk);
/* Whether what this node says about a disk with this need counts. */
bool node_is_credible(const struct node *node, bool needs_closed_hosts);

/* Whether a recovery may have forgotten a later use of the disk, elsewhere or not. */
bool disk_may_be_behind(const struct registry *registry, const struct disk *disk);
/* Whether its VM, if it has one, has ended and is not waiting for VM_LOCATED. */
bool disk_is_at_rest(const struct registry *registry, const struct disk *disk);
/* Whether this COMMAND_DISK_LOCATED would change the state once the disk is at rest. */
bool disk_location_is_news(const struct registry *registry, const struct disk *disk,
                           const struct node *node, const struct disk_location *location);

/* --- internal to the core --- */

enum refusal_code disk_location_apply(struct registry *registry, const struct command *command);
/* Detaches a data disk that a label has shown to lie apart from its VM. */
void disk_leave_vm(struct registry *registry, struct disk *disk);

#endif
