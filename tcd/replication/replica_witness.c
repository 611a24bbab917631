#include "tcd/replication/replica_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { PATH_SIZE = 1200 };

/* durably: what is not true any more must be gone before it becomes wrong. */
static void witness_save(struct replica *replica, bool durably)
{
    uint8_t bytes[WITNESS_SIZE];

    witness_encode(&replica->witness, bytes);
    if ((pwrite(replica->witness_file, bytes, sizeof bytes, 0) != sizeof bytes ||
         (durably && fdatasync(replica->witness_file) != 0)) &&
        durably) {
        replica_fatal(replica, REPLICA_FAULT_DISK, "cannot write what is known of the log");
    }
}

static void last_index_lower(struct replica *replica, uint64_t last_index)
{
    if (last_index < replica->witness.last_index) {
        replica->witness.last_index = last_index;
        witness_save(replica, true);
    }
}

void replica_follow_log(struct replica *replica)
{
    if (replica->raft.last_stored > replica->witness.last_index) {
        replica->witness.last_index = replica->raft.last_stored;
        witness_save(replica, false);
    }
}

/* libraft would go on with a vote that it could not write down, and give another one some day. */
static int metadata_written(struct replica *replica, raft_term term, raft_id vote, int error)
{
    if (error != 0 ||
        replica_read_metadata(replica->config.directory, &replica->witness.metadata) != STATUS_OK) {
        replica_fatal(replica, REPLICA_FAULT_DISK, "cannot write term and vote");
    }
    witness_save(replica, false);
    if (replica_is_authenticated(replica)) {
        replica_anchor_vote(replica, term, vote);
    }
    return 0;
}

static int set_term_watch(struct raft_io *io, raft_term term)
{
    struct replica *replica = replica_of(io);

    return metadata_written(replica, term, 0, replica->inner.set_term(io, term));
}

static int set_vote_watch(struct raft_io *io, raft_id raft_id)
{
    struct replica *replica = replica_of(io);

    return metadata_written(replica, raft_current_term(&replica->raft), raft_id,
                            replica->inner.set_vote(io, raft_id));
}

static int truncate_watch(struct raft_io *io, raft_index index)
{
    struct replica *replica = replica_of(io);

    last_index_lower(replica, index - 1);
    return replica->inner.truncate(io, index);
}

static void snapshot_note(struct witness *witness, const struct raft_snapshot *snapshot,
                          struct snapshot_checksum checksum)
{
    for (unsigned i = WITNESS_SNAPSHOTS - 1; i > 0; i--) {
        witness->snapshots[i] = witness->snapshots[i - 1];
    }
    witness->snapshots[0] = (struct witness_snapshot){.term = snapshot->term,
                                                      .index = snapshot->index,
                                                      .size = checksum.size,
                                                      .sum = checksum.sum};
}

static int snapshot_put_watch(struct raft_io *io, unsigned trailing,
                              struct raft_io_snapshot_put *request,
                              const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb done)
{
    struct replica *replica = replica_of(io);

    /* An authenticated snapshot has a MAC instead of a sum. */
    if (!replica_is_authenticated(replica)) {
        snapshot_note(&replica->witness, snapshot, replica_snapshot_checksum(replica, snapshot));
    }
    if (trailing == 0) {
        last_index_lower(replica, snapshot->index); /* It takes the place of the whole log. */
    }
    witness_save(replica, false);
    return replica->inner.snapshot_put(io, trailing, request, snapshot, done);
}

static int load_watch(struct raft_io *io, raft_term *term, raft_id *vote,
                      struct raft_snapshot **snapshot, raft_index *start_index,
                      struct raft_entry *entries[], size_t *count)
{
    struct replica *replica = replica_of(io);
    int error = replica->inner.load(io, term, vote, snapshot, start_index, entries, count);

    for (size_t i = error == 0 ? *count : 0; i-- > 0;) {
        const struct raft_entry *entry = &(*entries)[i];
        struct entry_header header;
        struct reader commands;

        if (entry->type == RAFT_COMMAND &&
            entry_read((struct view){entry->buf.base, entry->buf.len}, &header, &commands) ==
                STATUS_OK &&
            bytes_copy(entry_read_command(&commands), &replica->last_loaded) == STATUS_OK) {
            break;
        }
    }
    return error;
}

struct view replica_last_loaded(const struct replica *replica)
{
    return bytes_view(&replica->last_loaded);
}

void replica_watch_files(struct replica *replica)
{
    replica->io.load = load_watch;
    replica->io.set_term = set_term_watch;
    replica->io.set_vote = set_vote_watch;
    replica->io.truncate = truncate_watch;
    replica->io.snapshot_put = snapshot_put_watch;
}

enum status replica_open_witness(struct replica *replica, char *ret_error)
{
    char path[PATH_SIZE];

    (void)snprintf(path, sizeof path, "%.1000s/" REPLICA_WITNESS_NAME, replica->config.directory);
    replica->witness_file = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (replica->witness_file < 0) {
        (void)snprintf(ret_error, REPLICA_ERROR_SIZE, "%.400s: %s", path, strerror(errno));
        return STATUS_IO;
    }
    witness_save(replica, false);
    return STATUS_OK;
}
