/*
 * Takes and deletes snapshots of a VM's disks.
 *
 * Invariants:
 * - The snapshots of a set are from one instant, or the wait for them fails.
 * - A ready snapshot is deleted by its number, so a later one of the same name is safe.
 */
#ifndef TCCP_CLIENT_SNAPSHOT_H
#define TCCP_CLIENT_SNAPSHOT_H

#include "lib/client/disk/disk_find.h"

static inline bool snapshot_is_in(const Tccp__SnapshotStatus *snapshot,
                                  enum wire_snapshot_state state)
{
    return wire_snapshot_state_of(snapshot->state) == state;
}

/* NULL where it has none of that name. Pure. */
const Tccp__SnapshotStatus *snapshot_find(const Tccp__LastingDisk *disk, const char *name);
/* Says so. */
enum exit_code report_no_snapshot(const struct client_context *client,
                                  const struct listed_disk *disk, const char *name);

/* "before-upgrade, monday"; "" where it has none. Pure. */
struct name_list snapshot_names_of(const Tccp__LastingDisk *disk);

/* Disks of one VM, each with its snapshot of one name. */
struct snapshot_set {
    size_t count;
    struct listed_disk disks[1 + SECOND_DISK_COUNT_MAX];
    const Tccp__SnapshotStatus *snapshots[1 + SECOND_DISK_COUNT_MAX];
};

/* Requests a snapshot of each disk of the set, all at the same instant, and does not wait for them.
 * If there are several disks, the first is the boot disk. */
enum exit_code snapshots_create(struct client_session *session, const char *what, const char *word,
                                const struct snapshot_set *set, const char *name);

#endif
