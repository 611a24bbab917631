#include "tcd/replication/replica_internal.h"

#include "lib/base/log.h"
#include "tcd/replication/raft_wrap.h"

#include <stdlib.h>
#include <sys/statvfs.h>

struct append {
    struct raft_io_append request;
    struct replica *replica;
    struct raft_io_append *outer;
    raft_io_append_cb done;
    const struct raft_entry *entries; /* libraft's, until done() */
    unsigned count;
    uint64_t began_us;
};

static void on_appended(struct raft_io_append *request, int error)
{
    struct append *append = request->data;
    struct raft_io_append *outer = append->outer;
    raft_io_append_cb done = append->done;

    histogram_add(&append->replica->syncs, time_monotonic_us() - append->began_us);
    append->replica->appends--;
    append->replica->append_progress_ms = time_boot_ms();
    append->replica->postponed.is_due = true;
    free(append);
    done(outer, error);
}

/* Frees it if it does not begin. */
static int append_begin(struct append *append)
{
    struct replica *replica = append->replica;
    int error;

    raft_wrap_set_room((size_t)replica->io.capacity * 1024);
    if (replica->appends++ == 0) {
        replica->append_progress_ms = time_boot_ms();
    }
    append->began_us = time_monotonic_us();
    error = replica->inner.append(&replica->io, &append->request, append->entries, append->count,
                                  on_appended);
    if (error != 0) {
        replica->appends--;
        free(append);
    }
    return error;
}

/* Between libraft and its files: libraft tries a failing write again and again without a word. */
static int append_watch(struct raft_io *io, struct raft_io_append *outer,
                        const struct raft_entry entries[], unsigned count, raft_io_append_cb done)
{
    struct replica *replica = replica_of(io);
    struct append *append = malloc(sizeof *append);

    if (!append) {
        return RAFT_NOMEM;
    }
    *append = (struct append){
        .replica = replica, .outer = outer, .done = done, .entries = entries, .count = count};
    append->request.data = append;
    if (!replica->holds_append) {
        return append_begin(append);
    }
    ASSERT(!replica->held_append);
    replica->held_append = append;
    return 0;
}

void replica_release_append(struct replica *replica)
{
    struct append *append = TAKE(replica->held_append);

    replica->holds_append = false;
    if (append && append_begin(append) != 0) {
        replica_fatal(replica, REPLICA_FAULT_LOG, replica->io.errmsg);
    }
}

static void space_check(struct replica *replica)
{
    uint64_t enough = replica->config.disk_free_min;
    struct statvfs about;

    ballast_adjust(&replica->ballast, replica->config.directory, enough + enough / 2);
    if (statvfs(replica->config.directory, &about) != 0) {
        replica_fatal(replica, REPLICA_FAULT_DISK, "cannot ask for free space");
    }
    replica->disk_free = (uint64_t)about.f_bavail * about.f_frsize + replica->ballast.size;
    replica->disk_size = (uint64_t)about.f_blocks * about.f_frsize;
    /* Half as much again ends it, or each file that is made would begin it anew. */
    if (!replica->is_disk_low && replica->disk_free < enough) {
        replica->is_disk_low = true;
        log_event(LOG_ERROR, "disk-low", "free=%llu minimum=%llu",
                  (unsigned long long)replica->disk_free, (unsigned long long)enough);
        proposals_finish(&replica->waiting, STATUS_BUSY);
    } else if (replica->is_disk_low && replica->disk_free >= enough + enough / 2) {
        replica->is_disk_low = false;
        log_event(LOG_NOTICE, "disk-enough", "free=%llu", (unsigned long long)replica->disk_free);
    }
}

static bool append_is_stuck(struct replica *replica)
{
    uint64_t now_ms = time_boot_ms();

    /* What did not end while there was no room, or while the process slept, has its time yet. */
    if (replica->is_disk_low || !replica_is_awake(replica)) {
        replica->append_progress_ms = now_ms;
    }
    return replica->appends > 0 &&
           now_ms - replica->append_progress_ms > replica->config.disk_timeout_ms;
}

void replica_check_disk(struct replica *replica)
{
    space_check(replica);
    if (append_is_stuck(replica)) {
        replica_fatal(replica, REPLICA_FAULT_DISK, "a write to the log does not come to an end");
    }
    if (replica->raft.state == RAFT_UNAVAILABLE) {
        replica_fatal(replica, REPLICA_FAULT_LOG, raft_errmsg(&replica->raft));
    }
}

void replica_watch_disk(struct replica *replica)
{
    replica->io.append = append_watch;
}
