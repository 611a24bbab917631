/*
 * Persistent disks: what the state remembers of them, and when that may change
 * (docs/internals/disk-protocol.md). The files are in anybody's hands; what is remembered here
 * decides which of them are the disk.
 *
 * It moves only forward, by what the node that holds the VM says; back only by an owner's
 * DISK_ACCEPTED or SNAPSHOT_RESTORED. For a VM whose disk does not last the commands are refused,
 * and the other functions do nothing. What takes a VM is about all of its disks.
 */
#ifndef TCCP_CORE_DISKS_H
#define TCCP_CORE_DISKS_H

#include "lib/base/table.h"
#include "tcd/core/registry.h"

/* Boot disks and data disks, including deleted ones that are not yet forgotten. */
const struct disk *registry_disk_next(const struct registry *registry, size_t *cursor);
const struct disk *registry_disk(const struct registry *registry, const struct digest *id);

/* What a node is told of a disk that lasts. */
struct disk_order disk_order_of(const struct disk *disk);
/* The same with its thin snapshots, for a node that is to remove all that is not listed. */
struct disk_order disk_order_for_collection(const struct disk *disk);
/* Would a store that was told the remembered state have opened this one? */
bool disk_may_open_as(const struct disk *disk, const struct disk_state *opened);
/* Does this DISKS_OPENED of a start name each of the VM's disks, and so? */
bool disks_may_open_as(const struct vm *vm, const struct command *command);
/* Would it move the remembered state? REFUSAL_NONE, or why not. */
enum refusal_code disk_check_note(const struct registry *registry, const struct disk_note *note);

/* What a stopped or lost VM whose disk lasts waits for, and who can do what about it: a sentence
 * for people. "" for any other VM. Customers know no nodes. May look at all nodes. */
struct disk_wait {
    char text[2 * CORE_DETAIL_LENGTH_MAX + 2];
};
struct disk_wait disk_waits_for(const struct registry *registry, const struct vm *vm,
                                bool names_nodes);

/* --- internal to the core --- */

enum refusal_code disk_opened(struct registry *registry, const struct command *command);
enum refusal_code disks_noted(struct registry *registry, const struct command *command);
enum refusal_code disk_accept(struct registry *registry, const struct command *command);
enum refusal_code disk_resize(struct registry *registry, const struct command *command);

/* Each is its command's part, once that is certain to be executed. Before the VM has an owner: */
void disk_launch(struct vm *vm, const struct node *node, bool is_local);
void disk_restart(const struct registry *registry, struct vm *vm);
void disk_grant(struct vm *vm);
/* True: the copy has yet to open the disk. */
bool disk_readopt(const struct registry *registry, struct vm *vm);
/* Before VM_STOPPED from this node ends the VM. True: it has closed a disk. */
bool disk_stopped(const struct registry *registry, struct vm *vm, const struct node *node,
                  const struct command *command);
/* After a recovery a copy was chosen to go on. */
void disk_locate(struct registry *registry, struct vm *vm);
/* Drops what the state that the VM has now leaves no room for. */
void disk_follow_state(struct vm *vm);

/* The source of a migration reports with these states: refused, or they are remembered. */
enum refusal_code disk_release(struct registry *registry, struct vm *vm,
                               const struct command *command);
/* The copy that has just become the owner's is the next writer; after the leaf was begun. */
void disk_hand_over(struct registry *registry, struct vm *vm);
void disk_migration_aborted(struct vm *vm);

/* Is it a state at all? */
bool disk_state_is_possible(const struct disk_state *state);
/* Could a store that was at `earlier` have closed its files so, then or later? */
bool disk_state_ends(const struct registry *registry, const struct disk *disk,
                     const struct disk_state *said, const struct disk_state *earlier);
/* The command is from one of the disk's owners. */
enum refusal_code disk_check_owner(struct registry *registry, const struct disk *disk,
                                   const struct command *command);
/* The command is from one of the VM's owners, and its disk lasts. */
enum refusal_code disks_check_owner(struct registry *registry, const struct vm *vm,
                                    const struct command *command);
/* ... and from an owner of the disk that it names, which is attached. */
enum refusal_code disk_check_owners_word(struct registry *registry, const struct command *command);
enum refusal_code disk_check_size(struct registry *registry, uint64_t size);
/* Its customer's quota, and the node of a local one, leave room for so many bytes more. */
enum refusal_code disk_check_space(struct registry *registry, const struct vm *vm, uint64_t more);
/* The same without the quota. */
enum refusal_code disk_check_node_space(struct registry *registry, const struct vm *vm,
                                        uint64_t more);
/* Refuses while a snapshot is being taken or a disk is being attached. */
enum refusal_code disks_check_at_rest(struct registry *registry, const struct vm *vm);

/* --- disk_records.c --- */

/* Sets up the boot disk of a VM that is being launched or restored. */
void disk_init_boot(struct vm *vm);
/* As registry_disk(). */
struct disk *disk_find(const struct registry *registry, const struct digest *id);
/* Adds each node that has files of any disk, deleted ones included, to a table of nodes by id. */
void disks_collect_nodes(const struct registry *registry, struct table *nodes);
/* That the command names, of its VM; NULL: no such one is attached. */
struct disk *disk_of_command(const struct registry *registry, const struct command *command);
/* Gives a data disk a new generation; a boot disk has its VM's. */
void disk_decide(const struct registry *registry, struct disk *disk);
/* Around any change of what nodes and its customer count for it. */
void disk_uncount(struct registry *registry, const struct disk *disk);
void disk_count(struct registry *registry, struct disk *disk);
void disk_set_size(struct registry *registry, struct disk *disk, uint64_t size);
enum counting { ADDED, REMOVED };
/* The nodes' part of that; a local one lies on this node. */
void disk_count_files(const struct registry *registry, const struct disk *disk, uint64_t node,
                      enum counting change);

/* As vm_note_aside(), with the id of a data disk. */
void disk_note_aside(struct registry *registry, const struct disk *disk);
/* Into the leaf that is open: the id of a data disk; a state; the remembered ones of a VM. */
void disk_audit_id(struct registry *registry, const struct disk *disk);
void disk_audit_state(struct registry *registry, const struct disk_state *state);
void disks_audit(struct registry *registry, const struct vm *vm);
/* Of a record that is being restored, whose VM's owner is that node. */
bool disk_is_consistent(const struct registry *registry, const struct disk *disk, uint64_t owner);

#endif
