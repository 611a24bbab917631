/* The snapshots of a VM's disk, as the coordinator lists them. */
#ifndef TCCP_CLI_VM_SNAPSHOT_H
#define TCCP_CLI_VM_SNAPSHOT_H

#include "cli/disk/disk_find.h"

#include "lib/client/base/wire.h"

static inline bool snapshot_is_in(const Tccp__SnapshotStatus *snapshot,
                                  enum wire_snapshot_state state)
{
    return wire_snapshot_state_of(snapshot->state) == state;
}

/* NULL where it has none of that name. Pure. */
const Tccp__SnapshotStatus *snapshot_find(const Tccp__LastingDisk *disk, const char *name);
/* Says so. */
enum exit_code report_no_snapshot(const struct cli *cli, const struct listed_disk *disk,
                                  const char *name);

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
enum exit_code snapshots_create(const struct cli *cli, struct client_session *session,
                                const char *what, const struct snapshot_set *set, const char *name);

/* What the two arguments and --disk or --all-disks name, as vm_look_up_once() finds it. A disk that
 * lacks the snapshot is left out, or with `needs_all` reported. *ret_set points into *ret_response.
 */
enum exit_code snapshot_look_up(const struct cli *cli, const char *what, bool needs_all,
                                Tccp__AdminResponse **ret_response, struct snapshot_set *ret_set);

#endif
