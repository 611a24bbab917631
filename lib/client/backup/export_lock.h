/*
 * Makes this user's exports of one VM take turns on this machine, and tells the snapshots of a
 * killed export from those of one that may still run elsewhere. The lock is the file exports/VM in
 * the state directory, which holds the name of the last export's snapshots.
 */
#ifndef TCCP_CLIENT_EXPORT_LOCK_H
#define TCCP_CLIENT_EXPORT_LOCK_H

#include "lib/base/typed.h"
#include "lib/client/session/session.h"

struct export_lock {
    int fd; /* -1: it is not held */
    bool has_waited;
    char former_snapshot[NAME_LENGTH_MAX + 1]; /* Its export is over. It may be empty. */
};

/* Waits for the lock, but not beyond a timeout that the user has chosen. If the file cannot be
 * locked at all, the export goes on without it. The caller closes `fd` in either case. */
enum exit_code export_lock_take(struct client_session *session, const struct digest *vm,
                                struct export_lock *lock);
/* Call this before snapshots of that name are requested. */
void export_lock_record(const struct export_lock *lock, const char *snapshot);

#endif
