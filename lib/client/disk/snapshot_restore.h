/*
 * Restores disks from snapshots. The coordinator restores only a VM that does not run, so a running
 * VM takes three changes: a stop, the restore and a start.
 *
 * Invariants:
 * - The coordinator checks the restore before the VM is stopped.
 * - Nothing is stopped, restored or started that the prepared plan did not name.
 * - A failure between two changes comes with a note on how to continue.
 */
#ifndef TCCP_CLIENT_SNAPSHOT_RESTORE_H
#define TCCP_CLIENT_SNAPSHOT_RESTORE_H

#include "lib/client/disk/snapshot.h"

/* Pass it zeroed, and free it even after a failure. */
struct snapshot_restore {
    const char *word; /* borrowed from the request */
    Tccp__AdminResponse *listing;
    struct snapshot_set set;
    struct listed_disk disk; /* These two are the first of the set. */
    const Tccp__SnapshotStatus *snapshot;
    struct vm_subject subject;
    bool stops, starts;
    Tccp__AdminResponse *response; /* It holds the Done of the last disk. */
};
void snapshot_restore_free(struct snapshot_restore *restore);
DEFINE_OWN_VALUE(snapshot_restore, snapshot_restore_free)

/* Changes nothing, so that the caller can show the plan. The vTPM goes back with a boot disk. */
enum exit_code client_restore_prepare(struct client_session *session,
                                      const struct snapshot_request *request,
                                      struct snapshot_restore *restore);
/* It may use another session. After a delay, such as a question, the plan is checked again. */
enum exit_code client_restore_run(struct client_session *session, struct snapshot_restore *restore,
                                  bool was_delayed);
/* The request names no snapshot. Warns of the VM's other pending restores. The response holds the
 * Done of the last disk. */
enum exit_code client_restore_cancel(struct client_session *session,
                                     const struct snapshot_request *request,
                                     Tccp__AdminResponse **ret_response);

#endif
