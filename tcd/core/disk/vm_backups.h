/*
 * The schedule of a VM's incremental backups, and the list of those that are kept
 * (docs/internals/disk-protocol.md, "Incremental backups"). A chain is a full backup and the
 * increments that follow it.
 *
 * Invariants:
 * - No name, which is a time, is given to two attempts.
 * - An increment continues the last kept backup. Whatever may make a disk's sequence numbers repeat
 *   ends the chain, and interrupts the attempt under way.
 * - All disks of a backup show the same instant.
 * - No attempt begins unless the owner who chose the destination still administers the VM.
 *   An own bucket has to be chosen again whenever any administrator leaves.
 * - Only a node that may run the VM gets the destination's login, or is believed about a backup.
 * - Whatever the date does, a schedule is current or vm_backups_trouble() reports it.
 * - A recovery removes nothing: the attempt that it interrupts may have been completed.
 * - A backup leaves the list before any of its files is removed.
 */
#ifndef TCCP_CORE_VM_BACKUPS_H
#define TCCP_CORE_VM_BACKUPS_H

#include "tcd/core/registry.h"

#define BACKUP_NEVER UINT64_MAX

static inline bool vm_backups_are_planned(const struct vm *vm)
{
    return vm->backups.plan.keep != 0;
}

/* The date at which the next attempt is to begin, which may be in the past, or BACKUP_NEVER. */
uint64_t vm_backups_due_s(const struct vm *vm, struct moment now);
bool vm_backups_are_overdue(const struct vm *vm, struct moment now);
/* What the owners have to know at once. An obstacle that may pass by itself counts only when the
 * backup is overdue. It may look at all nodes. */
struct backup_trouble {
    enum backup_problem problem;
    const char *detail; /* "" for BACKUP_CURRENT */
};
struct backup_trouble vm_backups_trouble(const struct registry *registry, const struct vm *vm,
                                         struct moment now);
/* Why no attempt can begin now, or NULL. It may look at all nodes. */
const char *vm_backups_obstacle(const struct registry *registry, const struct vm *vm);
/* A node that can upload or remove the VM's backups, or NULL. It may look at all nodes. */
const struct node *vm_backups_node(const struct registry *registry, const struct vm *vm);

/* The disks of the attempt under way, with the boot disk first. */
struct attempt_disks {
    unsigned count;
    struct attempt_disk {
        const struct disk *disk;
        const struct vm_snapshot *snapshot;
        uint64_t since; /* 0: all of it is to be uploaded */
    } at[DISK_SLOT_COUNT];
    bool are_ready;
    const char *failure; /* NULL unless the attempt has to fail */
};
struct attempt_disks vm_backups_disks(const struct vm *vm);

/* --- internal to the core --- */

enum refusal_code vm_backups_schedule(struct registry *registry, const struct command *command);
enum refusal_code vm_backups_request(struct registry *registry, const struct command *command);
enum refusal_code vm_backups_review(struct registry *registry, const struct command *command);
enum refusal_code vm_backups_begin(struct registry *registry, const struct command *command);
enum refusal_code vm_backups_made(struct registry *registry, const struct command *command);
enum refusal_code vm_backups_failed(struct registry *registry, const struct command *command);
enum refusal_code vm_backups_removed(struct registry *registry, const struct command *command);

/* Where the disk's next increment continues, or NULL. */
struct backup_base *vm_backups_base(const struct vm *vm, const struct disk *disk);
/* Forgets the plan and the backups, and removes the snapshots of an attempt. */
void vm_backups_drop(struct registry *registry, struct vm *vm);

/* Whether the attempt under way has asked for this snapshot. */
bool vm_backups_own(const struct disk *disk, const struct vm_snapshot *snapshot);
/* Whether one of the disk's places for snapshots has to stay free. */
bool vm_backups_reserve_snapshot(const struct disk *disk);

/* Each of these is a part of another command, which also updates the digest. */
void vm_backups_note_snapshot(const struct disk *disk, const struct vm_snapshot *taken);
void vm_backups_note_begin(const struct registry *registry, struct vm_backups *backups);
void vm_backups_end_chain(struct vm *vm);
/* The state may be older than what the destination holds. */
void vm_backups_doubt(const struct registry *registry, struct vm *vm);
/* The VM is to be migrated or suspended, and does not wait for an attempt's snapshots. */
void vm_backups_give_way(struct registry *registry, struct vm *vm);
/* Call it while the disk is still attached. */
void vm_backups_lose_disk(struct registry *registry, struct disk *disk);
void vm_backups_forget(struct vm *vm);

/* Of a record that is being restored. */
bool vm_backups_are_consistent(const struct vm *vm);

#endif
