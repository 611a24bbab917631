/*
 * Restores of snapshots. The state only notes that a disk is to become a snapshot, and the node
 * replaces the files at the VM's next start. Internal to the core.
 *
 * Invariants:
 * - While a restore is pending, its snapshot is ready and not thin, and no snapshot is being taken.
 * - The disk's former state is kept until the disk is opened, so a restore can be cancelled.
 */
#ifndef TCCP_CORE_SNAPSHOT_RESTORES_H
#define TCCP_CORE_SNAPSHOT_RESTORES_H

#include "tcd/core/registry.h"

enum refusal_code snapshot_restore(struct registry *registry, const struct command *command);
enum refusal_code restore_cancel(struct registry *registry, const struct command *command);

/* Makes the disk become this snapshot at the next start. It stops the VM, and writes a leaf. */
void restore_schedule(struct registry *registry, struct disk *disk,
                      const struct vm_snapshot *snapshot);
/* Drops that restore, because the disk now holds a backup in this state. It writes a leaf. */
void restore_supersede(struct registry *registry, struct disk *disk, struct disk_state state);
/* The VM is started, so its node may begin a pending restore. */
void restore_begin(const struct registry *registry, struct disk *disk);
/* The disk was opened, and is what it is. */
void restore_end(struct disk *disk);
/* After a recovery, gives up the pending restore and the snapshot that is being taken. */
void snapshots_doubt(struct registry *registry, struct disk *disk);

/* For a record that is read from a snapshot of the coordinator's state. */
bool restore_is_consistent(const struct disk *disk);

#endif
