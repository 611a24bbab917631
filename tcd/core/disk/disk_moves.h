/*
 * Local disks that move with their VMs (docs/internals/disk-protocol.md, "Migration of a local
 * disk").
 *
 * The disk is the files on the owner's node. Every other node that may have files of it has a
 * leftover: a destination from the authorisation on, a source from the decision on. A leftover
 * takes its space, keeps the VM from moving there, and is erased when nothing can go back to it.
 * All disks of a VM move together, and go back together.
 */
#ifndef TCCP_CORE_DISK_MOVES_H
#define TCCP_CORE_DISK_MOVES_H

#include "tcd/core/registry.h"

/* NULL: the node has none of this disk. */
const struct disk_leftover *leftover_on(const struct disk *disk, uint64_t node);
/* Its node, if that is to erase it now; else NULL. */
const struct node *leftover_eraser(const struct registry *registry, const struct disk *disk,
                                   const struct disk_leftover *leftover);
/* Is there one whose node may yet come to erase it? */
bool leftovers_await_erasure(const struct registry *registry, const struct disk *disk);
/* Is there a spare, on a node that may yet run the VM? */
bool disk_spare_is_in_reach(const struct registry *registry, const struct vm *vm);

/* --- internal to the core; for a VM whose disk is not local all of it does nothing --- */

/* The steps of a move for one disk. The destination gets a stale copy, which later becomes the
 * disk, and then the source has one. */
bool leftover_has_room(const struct registry *registry, const struct disk *disk);
enum refusal_code leftover_check_room(struct registry *registry, const struct disk *disk);
void leftover_begin(struct registry *registry, struct disk *disk, uint64_t destination);
void leftover_promote(struct registry *registry, struct disk *disk, uint64_t destination);

/* MIGRATION_AUTHORIZED: is there room for one more leftover; and the destination gets it. */
enum refusal_code disk_move_check(struct registry *registry, const struct vm *vm);
void disk_move_begin(struct registry *registry, struct vm *vm, const struct node *destination);
/* The VM's owner has become a node that has a leftover, which is the disk from now on. What was the
 * disk is the spare. */
void disk_move_to_owner(struct registry *registry, struct vm *vm);
/* A store on the owner's node has opened the disk: no spare is needed. */
void disk_move_settle(struct vm *vm);
/* The VM has ended: its owners may accept the spare. */
void disk_offer_spare(struct vm *vm);
/* Their DISK_ACCEPTED, which names it. */
enum refusal_code disk_accept_spare(struct registry *registry, struct vm *vm);
/* DISK_ERASED from a node that has a leftover. */
enum refusal_code leftover_erased(struct registry *registry, struct disk *disk,
                                  const struct node *node);
/* The leftover lies on this node from now on, and stays the spare if it was. node 0: it is
 * forgotten without being erased. */
void leftover_relocate(struct registry *registry, struct disk *disk, struct disk_leftover *leftover,
                       uint64_t node);
/* A recovery: any of them may have become the disk since. */
void leftovers_forget(struct registry *registry, struct disk *disk);

/* Of a record that is being restored, whose other copy is on that node. */
bool leftovers_are_consistent(const struct registry *registry, const struct disk *disk,
                              uint64_t peer);

#endif
