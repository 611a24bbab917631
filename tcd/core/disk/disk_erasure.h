/* Which nodes reach the files of a disk that lasts, and who erases those of one that is deleted. */
#ifndef TCCP_CORE_DISK_ERASURE_H
#define TCCP_CORE_DISK_ERASURE_H

#include "tcd/core/registry.h"

/* The node that is to erase a deleted disk's files now; NULL: none can, or nothing is left. */
const struct node *disk_eraser(const struct registry *registry, const struct disk *disk);
/* Are files left of it, and a node that may yet come to erase them? */
bool disk_awaits_erasure(const struct registry *registry, const struct disk *disk);
/* Whether its files could be kept for a rescue, if the disk were deleted now. */
bool disk_can_be_kept(const struct registry *registry, const struct disk *disk);

/* --- internal to the core --- */

/* The node is live and good, knows such disks, and has its files or the folder in which they lie.
 */
bool disk_is_in_reach(const struct disk *disk, const struct node *node);
/* The same for a node that may be away at present. */
bool disk_may_ever_be_reached(const struct disk *disk, const struct node *node);
/* The preferred node if it fits; else, for a shared disk, any that does. NULL: none. */
const struct node *disk_find_node(const struct registry *registry, const struct disk *disk,
                                  uint64_t preferred,
                                  bool (*fits)(const struct disk *, const struct node *));

/* The first disk's part of VM_DELETED, before the VM loses its owner. */
void disk_delete(struct vm *vm, bool keeps_files);
enum refusal_code disk_erased(struct registry *registry, const struct command *command);
enum refusal_code second_disk_erased(struct registry *registry, const struct command *command);

#endif
