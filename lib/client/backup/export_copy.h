/* Has a node put the files of snapshots of a VM's disks into its export directory or the image
 * store, and takes that back. Failures are reported. */
#ifndef TCCP_CLIENT_EXPORT_COPY_H
#define TCCP_CLIENT_EXPORT_COPY_H

#include "lib/client/backup/backup.h"
#include "lib/client/backup/export_lock.h"
#include "lib/client/disk/disk_find.h"
#include "lib/protocol/disk/disk_export.h"
#include "lib/protocol/types/disk_state.h"

struct export_copy {
    const struct listed_disk *disk;
    bool is_asked_for; /* the files */
    const char *from;  /* the export directory here; NULL: the node's path, or the image store */

    /* Once the snapshot is ready. */
    uint64_t number, taken_at_s;
    uint64_t size, size_max; /* bytes of the disk: when the snapshot was asked for, and since */

    /* Once the files are there. */
    char folder[DISK_EXPORT_PATH_LENGTH_MAX + 1]; /* as the node sees it */
    uint64_t stored_size; /* instead: the bytes of their archive in the image store */
    struct disk_state state;
    struct launch_policy policy;
};

/* Begins as zeroes but for the request, the lock and the disks, of which the VM's first stands
 * first. */
struct export_copies {
    const struct export_request *request;
    const struct export_lock *lock;
    char snapshot[NAME_LENGTH_MAX + 1];        /* of each of them */
    bool owns_snapshots;                       /* they were asked for here, and may exist */
    char why_first_alone[REFUSAL_DETAIL_SIZE]; /* the node has failed to take them together */
    unsigned count;
    struct export_copy at[DISK_SLOT_COUNT];
};

/* Waits for the snapshots called `name` or, if that is NULL, takes some of one instant. Where that
 * is beyond the release of members or node, it skips the data disks and lowers `count` to 1. */
enum exit_code export_copies_begin(struct client_session *session, const char *name,
                                   struct export_copies *copies);
/* Then for the files of one. */
enum exit_code export_copy_get(struct client_session *session, const struct export_copies *copies,
                               struct export_copy *copy);
/* After export_copies_begin(), however far they have come: has the files removed, and its own
 * snapshots. Warns where that fails. */
void export_copies_end(struct client_session *session, const struct export_copies *copies);

#endif
