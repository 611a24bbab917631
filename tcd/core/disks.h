/*
 * Disks that last: what the state remembers of them, and when that may change (docs/PROTOCOL.md).
 * The files are in anybody's hands; what is remembered here decides which of them are the disk.
 *
 * It moves only forward, by what the node that holds the VM says; back only by an owner's
 * DISK_ACCEPTED or SNAPSHOT_RESTORED. For a VM whose disk does not last the commands are refused,
 * and the other functions do nothing.
 */
#ifndef TCCP_CORE_DISKS_H
#define TCCP_CORE_DISKS_H

#include "tcd/core/registry.h"

/* What a node is told of the VM's disk, which lasts. */
struct disk_order disk_order_of(const struct vm *vm);
/* Would a store that was told the remembered state have opened this one? */
bool disk_may_open_as(const struct vm *vm, const struct disk_state *opened);
/* Would it move the remembered state? REFUSAL_NONE, or why not. */
enum refusal_code disk_check_note(const struct registry *registry, const struct disk_note *note);

/* The node that is to erase a deleted VM's files now; NULL: none can, or nothing is left. */
const struct node *disk_eraser(const struct registry *registry, const struct vm *vm);
/* Are files left of it, and a node that may yet come to erase them? */
bool disk_awaits_erasure(const struct registry *registry, const struct vm *vm);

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
enum refusal_code disk_erased(struct registry *registry, const struct command *command);

/* Each is its command's part, once that is certain to be executed. Before the VM has an owner: */
void disk_launch(struct vm *vm, const struct node *node);
void disk_restart(struct vm *vm);
void disk_grant(struct vm *vm);
/* True: the copy has yet to open the disk. */
bool disk_readopt(struct vm *vm);
/* Before VM_STOPPED from this node ends the VM. True: it has closed the disk. */
bool disk_stopped(const struct registry *registry, struct vm *vm, const struct node *node,
                  const struct command *command);
/* Before the VM loses its owner. */
void disk_delete(struct vm *vm);
/* After a recovery a copy was chosen to go on. */
void disk_locate(struct vm *vm);
/* Drops what the state that the VM has now leaves no room for. */
void disk_follow_state(struct vm *vm);

/* The source of a migration reports with this state: refused, or it is remembered. */
enum refusal_code disk_release(struct registry *registry, struct vm *vm,
                               const struct disk_state *released);
/* The copy that has just become the owner's is the next writer; after the leaf was begun. */
void disk_hand_over(struct registry *registry, struct vm *vm);
void disk_migration_aborted(struct vm *vm);

/* Is it a state at all? */
bool disk_state_is_possible(const struct disk_state *state);
/* Could a store that was at `earlier` have closed its files so, then or later? */
bool disk_state_ends(const struct registry *registry, const struct disk_state *said,
                     const struct disk_state *earlier);
/* The command is from one of the VM's owners, and its disk lasts. */
enum refusal_code disk_check_owners_word(struct registry *registry, const struct vm *vm,
                                         const struct command *command);
/* Its customer's quota, and the node of a local one, leave room for so many bytes more. */
enum refusal_code disk_check_space(struct registry *registry, const struct vm *vm, uint64_t more);
/* The node is live and good, and has the disk's files or the folder in which they lie. */
bool disk_is_in_reach(const struct vm *vm, const struct node *node);
/* The preferred node if it fits; else, for a shared disk, any that does. NULL: none. */
const struct node *disk_find_node(const struct registry *registry, const struct vm *vm,
                                  uint64_t preferred,
                                  bool (*fits)(const struct vm *, const struct node *));

/* A state, and the remembered one, into the leaf that is open. */
void disk_audit_state(struct registry *registry, const struct disk_state *state);
void disk_audit(struct registry *registry, const struct vm *vm);
/* Of a record that is being restored, whose owner is that node. */
bool disk_is_consistent(const struct registry *registry, const struct vm *vm, uint64_t owner);

#endif
