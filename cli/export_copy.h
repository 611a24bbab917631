/* Has a node put the files of a disk's snapshot into its folder for exports, and takes that back.
 * Failures are reported. */
#ifndef TCCP_CLI_EXPORT_COPY_H
#define TCCP_CLI_EXPORT_COPY_H

#include "cli/disk_find.h"

#include "lib/protocol/disk_export.h"
#include "lib/protocol/disk_state.h"

/* How the names of the snapshots begin that exports take for themselves. */
#define EXPORT_SNAPSHOT_PREFIX "tccpctl-export-"

struct export_copy {
    char snapshot[NAME_LENGTH_MAX + 1];
    bool owns_snapshot; /* it was asked for here, and may exist */
    bool is_asked_for;  /* the copy */

    /* Once the snapshot is ready. */
    uint64_t number, taken_at_s;
    uint64_t size, size_max; /* bytes of the disk: when the snapshot was asked for, and since */

    /* Once the files are there. */
    char folder[DISK_EXPORT_PATH_LENGTH_MAX + 1]; /* as the node sees it */
    struct disk_state state;
    struct launch_policy policy;
};

/* Of --snapshot, or of one that it takes. *copy: zeroes, and for export_copy_end() in either case.
 */
enum exit_code export_copy_get(struct cli *cli, struct cli_session *session,
                               const struct listed_disk *disk, struct export_copy *copy);
/* Has the copy removed, and its own snapshot. Warns where that fails. */
void export_copy_end(const struct cli *cli, struct cli_session *session,
                     const struct listed_disk *disk, const struct export_copy *copy);

#endif
