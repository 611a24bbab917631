/*
 * Snapshots of persistent disks (docs/internals/disk-protocol.md, "Snapshots"): each is a whole
 * copy of the disk's files under a number, and the state in which that copy opens. A backup's may
 * be thin instead (thin_backups.h).
 *
 * A number stands for one attempt of one node at one generation, and is never given again. So
 * whoever is late writes to files that never count, and files below the number that is being taken
 * are either a ready snapshot's or will never be one's.
 *
 * A second disk keeps its snapshots while it is detached, and nothing is done with them meanwhile.
 */
#ifndef TCCP_CORE_DISK_SNAPSHOTS_H
#define TCCP_CORE_DISK_SNAPSHOTS_H

#include "tcd/core/registry.h"

/* NULL: it has no such one. */
const struct vm_snapshot *snapshot_by_name(const struct disk *disk, const char *name);
const struct vm_snapshot *snapshot_wanted(const struct disk *disk);
/* The one whose files take the disk's place at the next start. */
const struct vm_snapshot *snapshot_to_restore(const struct disk *disk);
/* Returns the snapshot with the VM's vTPM while the disk holds a backup that has not run, or NULL.
 */
const struct vm_snapshot *snapshot_holding_tpm(const struct disk *disk);

/* Bytes that the disk and its snapshots count for, against a node's space. */
uint64_t disk_footprint(const struct disk *disk);
/* The same against a quota, which leaves out the disks that a restore in place has replaced. */
uint64_t disk_quota_size(const struct disk *disk);

/* The node that can take the wanted snapshot now; NULL: it has to wait. One that is not its `taker`
 * needs SNAPSHOT_ASSIGNED first. May look at all nodes. */
const struct node *snapshot_taker(const struct registry *registry, const struct disk *disk);
/* Whether a node could begin one now. May look at all nodes. */
bool snapshots_can_be_taken(const struct registry *registry, const struct disk *disk);
/* Does this node take snapshots of a VM that is suspended for its health? */
bool snapshots_work_in_suspension(const struct registry *registry, const struct node *node);
/* How many disks of its VM are to be cut off at one instant with this one's wanted snapshot, itself
 * included: all that want one of the name that the first wants. 0: it is alone. */
unsigned snapshot_joint_count(const struct disk *disk);
/* Could the store of the VM, which runs, have cut the wanted snapshot off in this state? */
bool snapshot_may_be_cut_at(const struct registry *registry, const struct disk *disk,
                            const struct disk_state *cut);

/* Files below this number are a ready snapshot's, or never will be. */
uint64_t snapshots_bound(const struct disk *disk);
/* Whether `deleted` has every number that has ended since all copies were last collected. Files
 * under another unlisted number are then those of a snapshot that the state has forgotten. */
bool snapshots_list_all_ended(const struct registry *registry, const struct vm_snapshots *all);
/* Are there files below it that nobody needs? */
bool snapshots_are_untidy(const struct disk *disk);
/* The node that is to remove them now; NULL: none can, or there are none. May look at all nodes. */
const struct node *snapshots_tidier(const struct registry *registry, const struct disk *disk);
/* A node that reaches the files of those that are ready: the preferred one (an id) if it does.
 * NULL: none. May look at all nodes. */
const struct node *snapshots_holder(const struct registry *registry, const struct disk *disk,
                                    uint64_t preferred);

/* --- internal to the core --- */

enum refusal_code snapshot_request(struct registry *registry, const struct command *command);
enum refusal_code snapshots_request(struct registry *registry, const struct command *command);
enum refusal_code snapshot_assign(struct registry *registry, const struct command *command);
enum refusal_code snapshot_taken(struct registry *registry, const struct command *command);
enum refusal_code snapshot_failed(struct registry *registry, const struct command *command);
enum refusal_code snapshot_delete(struct registry *registry, const struct command *command);
enum refusal_code snapshots_tidied(struct registry *registry, const struct command *command);
/* Asks for one of each disk, outside the quota. It writes no leaf, and neither does the next. */
enum refusal_code snapshots_request_for_backup(struct registry *registry, struct vm *vm,
                                               const struct core_name *name, bool is_thin);
/* Asks for a snapshot of each disk that expires at this steady time. A disk that is to become a
 * snapshot gets no other, but that one is kept until then too. It writes no leaf. */
enum refusal_code snapshots_keep_until(struct registry *registry, struct disk *const *disks,
                                       unsigned count, const struct core_name *name,
                                       uint64_t expires_s);
void snapshot_remove(struct registry *registry, struct disk *disk,
                     const struct vm_snapshot *snapshot);
/* For what has to wait for the wanted one. */
enum refusal_code snapshot_refuse_meanwhile(struct registry *registry, const struct disk *disk);
/* For a command that names a snapshot that the disk lacks. */
enum refusal_code snapshot_refuse_unnamed(struct registry *registry);

/* The disks that a deletion, a restore or its cancellation changes together. */
struct disk_group {
    unsigned count;
    struct disk *disks[DISK_SLOT_COUNT];
};

/* Finds the disks of the command, and checks all of them before any is changed. */
enum refusal_code disk_group_check(struct registry *registry, const struct command *command,
                                   enum refusal_code (*check)(struct registry *, struct disk *),
                                   struct disk_group *ret_group);

/* Each is the part of another command, and does nothing where there is nothing to do. The VM's
 * generation, or the remembered state, has become another: */
void snapshot_begin_anew(const struct registry *registry, struct disk *disk);
/* ... for all of its disks. */
void snapshots_begin_anew(const struct registry *registry, struct vm *vm);
/* Its owner is granted the VM: what it takes is not older than what is remembered now. */
void snapshots_grant(struct vm *vm);
/* The wanted one fails. */
void snapshot_give_up(struct registry *registry, struct disk *disk, const char *detail);
/* The same, but it may have been completed in a time that the state has forgotten. So a node sets
 * its files aside. */
void snapshot_give_up_in_doubt(struct registry *registry, struct disk *disk, const char *detail);
/* The folder may hold files that nobody needs, whatever was tidied before. */
void snapshots_litter(struct disk *disk);
/* The number of the snapshot that must not be deleted because of a restore, or 0. */
uint64_t snapshot_needed(const struct disk *disk);
/* The state lacks this snapshot of a label (disk_labels.h), and has not had its files removed. */
bool snapshot_is_forgotten(const struct registry *registry, const struct disk *disk,
                           const struct label_snapshot *labelled);
/* Lists such a snapshot again, in place of an older one of its name. */
void snapshot_recall(struct registry *registry, struct disk *disk,
                     const struct label_snapshot *labelled);
/* Of a disk that is deleted, and counts no more. */
void snapshots_forget(struct disk *disk);

/* Of a record that is being restored. */
bool snapshots_are_consistent(const struct registry *registry, const struct disk *disk);

#endif
