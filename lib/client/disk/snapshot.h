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
#include "lib/client/vm/vm_goal.h"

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

struct snapshot_request {
    const char *word; /* the name or id of the VM */
    const char *name;
    const char *disk; /* NULL: the boot disk */
    bool all_disks;
};

/* Fills in only the disks of the set. The request's name may be NULL. */
enum exit_code snapshot_disks_choose(struct client_session *session, const char *what,
                                     const struct snapshot_request *request,
                                     Tccp__AdminResponse **ret_listing,
                                     struct snapshot_set *ret_set);

/* Waits until all are ready. *ret_snapshot is that of the first disk, and borrows the request's
 * name. The result has no response. */
enum exit_code client_snapshot_create(struct client_session *session,
                                      const struct snapshot_request *request,
                                      struct vm_result *result, Tccp__SnapshotStatus *ret_snapshot);

/* A disk that lacks the snapshot is left out, or with `needs_all` reported. *ret_set points into
 * the listing, which the caller frees even after a failure. */
enum exit_code snapshot_look_up(struct client_session *session, const char *what,
                                const struct snapshot_request *request, bool needs_all,
                                Tccp__AdminResponse **ret_listing, struct snapshot_set *ret_set);

/* The further disks of a request about a set. */
struct joint_disks {
    size_t count;
    Tccp__JointDisk items[SECOND_DISK_COUNT_MAX], *pointers[SECOND_DISK_COUNT_MAX];
};
/* Lists all disks of the set but the first, so that one request changes all of them or none. Below
 * command level 9 it lists none, and each disk needs a request of its own. */
enum exit_code joint_disks_fill(struct client_session *session, const struct snapshot_set *set,
                                struct joint_disks *ret_joint);

/* Deletes what was looked up. The response holds the Done of the last disk. */
enum exit_code client_snapshot_delete(struct client_session *session,
                                      const struct snapshot_set *set,
                                      Tccp__AdminResponse **ret_response);

#endif
