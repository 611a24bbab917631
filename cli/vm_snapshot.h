/* The snapshots of a VM's disk, as the coordinator lists them. */
#ifndef TCCP_CLI_VM_SNAPSHOT_H
#define TCCP_CLI_VM_SNAPSHOT_H

#include "cli/disk_find.h"

static inline bool snapshot_is_in(const Tccp__SnapshotStatus *snapshot, const char *state)
{
    return strcmp(snapshot->state, state) == 0;
}

/* NULL where it has none of that name. Pure. */
const Tccp__SnapshotStatus *snapshot_find(const Tccp__LastingDisk *disk, const char *name);
/* Says so. */
enum exit_code report_no_snapshot(const struct cli *cli, const struct listed_disk *disk,
                                  const char *name);

/* "before-upgrade, monday"; "" where it has none. Pure. */
struct name_list snapshot_names_of(const Tccp__LastingDisk *disk);

/* The disk and the snapshot that the two arguments and --disk name, as vm_look_up_once() does it,
 * or why not is reported. */
enum exit_code snapshot_look_up(const struct cli *cli, const char *what,
                                Tccp__AdminResponse **ret_response, struct listed_disk *ret_disk,
                                const Tccp__SnapshotStatus **ret_snapshot);

#endif
