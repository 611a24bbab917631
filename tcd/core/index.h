/*
 * Two indexes that spare the registry's readers a walk over all VMs: what is on each node, and what
 * has changed lately. Both list disks, and a boot disk stands for its VM (ADR 173).
 *
 * Invariants:
 * - They follow the records that a command adds to the state digest (codec/digest.h), so they are
 *   exact between commands.
 * - They are neither stored nor hashed, and their order differs between members. The code that
 *   applies a command must not read them.
 */
#ifndef TCCP_CORE_INDEX_H
#define TCCP_CORE_INDEX_H

#include "tcd/core/registry.h"

/* The disks whose `node` is this one, and the boot disks of the VMs that have it as their owner or
 * peer. Start with *cursor = 0. */
const struct disk *registry_node_disk_next(const struct registry *registry, uint64_t node,
                                           size_t *cursor);
/* The VMs that have the node as their owner or peer. */
const struct vm *registry_node_vm_next(const struct registry *registry, uint64_t node,
                                       size_t *cursor);

/* These set the cursor of the matching registry_..._next() behind that id. They return false if
 * there is no such record. */
bool registry_disk_seek(const struct registry *registry, struct view id, size_t *ret_cursor);
bool registry_vm_seek(const struct registry *registry, struct view id, size_t *ret_cursor);
bool registry_second_disk_seek(const struct registry *registry, struct view id, size_t *ret_cursor);

enum { RECORD_CHANGE_COUNT_MAX = 32768 }; /* Older changes are forgotten. */

struct record_change {
    uint64_t revision; /* after the command */
    uint64_t node;     /* 0: the change concerns `disk`, which may have been purged */
    struct digest disk;
};

/* Sets the cursor to the first change after that revision. Returns false if anything may have
 * changed: the revision is too old, or the perimeter's own record has changed since. */
bool registry_changes_since(const struct registry *registry, uint64_t revision,
                            uint64_t *ret_cursor);
const struct record_change *registry_change_next(const struct registry *registry, uint64_t *cursor);

/* --- for the core --- */

struct registry_index *index_new(void);
void index_free(struct registry_index *index);
/* Call it once all records of a snapshot are in place. */
void index_restore(struct registry *registry);
void index_touch_perimeter(struct registry *registry);
void index_touch_node(struct registry *registry, const struct node *node);
void index_touch_disk(struct registry *registry, const struct disk *disk);
void index_remove_disk(struct registry *registry, const struct disk *disk);

#endif
