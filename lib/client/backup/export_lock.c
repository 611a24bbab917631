#include "lib/client/backup/export_lock.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_work.h"
#include "lib/transport/timer.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>
#include <uv.h>

enum { POLL_MS = 100 };

enum exit_code export_lock_take(struct client_session *session, const struct digest *vm,
                                struct export_lock *lock)
{
    const struct client_context *client = session_context(session);
    const uint64_t until_ms = time_boot_ms() + (uint64_t)session_timeout_s(session) * 1000;
    char path[PATH_MAX];

    *lock = (struct export_lock){.fd = -1};
    if (!client_state_path(client, phrase_of("exports/%s", hex_digest(vm).text).text, path)) {
        return EXIT_DONE;
    }
    folders_make(path);
    lock->fd = fd_open_regular(AT_FDCWD, path, O_RDWR | O_CREAT);
    while (lock->fd < 0 || flock(lock->fd, LOCK_EX | LOCK_NB) != 0) {
        if (lock->fd < 0 || errno != EWOULDBLOCK) {
            fd_close(&lock->fd);
            return EXIT_DONE;
        }
        if (client_is_cancelled(client)) {
            return image_fail_cancelled(client);
        }
        if (session_timeout_is_fixed(session) && time_boot_ms() > until_ms) {
            return client_fail(client, EXIT_TIMED_OUT, "repeat the command when that has ended",
                               "another export of the VM is running on this machine");
        }
        if (!lock->has_waited) {
            client_note(client, "waiting for another export of the VM on this machine ...");
            lock->has_waited = true;
        }
        uv_sleep(POLL_MS);
    }
    (void)!pread(lock->fd, lock->former_snapshot, sizeof lock->former_snapshot - 1, 0);
    return EXIT_DONE;
}

/* Without this record, a leftover only stays until it is old enough. */
void export_lock_record(const struct export_lock *lock, const char *snapshot)
{
    if (lock->fd >= 0 && pwrite(lock->fd, snapshot, strlen(snapshot), 0) > 0) {
        (void)fsync(lock->fd);
    }
}
