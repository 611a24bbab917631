/*
 * The lowest layer between libraft and its files on a closed member. It adds the trailers of
 * log_chain.h to what is written, and verifies and removes them from what is read.
 *
 * Invariants:
 * - The bytes that are verified are the ones that libraft then uses, so a disk that answers
 *   differently the second time gains nothing.
 * - The anchor names only what is on the disk. It moves back, durably, before entries are removed.
 */
#include "tcd/replication/replica_internal.h"

#include "lib/crypto/entropy.h"
#include "lib/daemon/file.h"
#include "tcd/replication/segment.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* The chain cannot skip a step, so a failure while the member runs ends the process. */
static void require(struct replica *replica, bool has_worked)
{
    if (!has_worked) {
        replica_fatal(replica, REPLICA_FAULT_LOG, "cannot authenticate a write to the log");
    }
}

static void anchor_report(struct replica *replica, bool durably)
{
    const struct replica_authentication *owner = &replica->config.authentication;

    if (owner->on_anchor(owner->argument, &replica->macs.anchor, durably) != STATUS_OK) {
        replica_fatal(replica, REPLICA_FAULT_DISK, "cannot record the end of the log");
    }
}

static void anchor_move(struct replica *replica, uint64_t index, bool durably)
{
    replica->macs.anchor.index = index;
    replica->macs.anchor.link = log_chain_link(&replica->macs.chain, index);
    anchor_report(replica, durably);
}

void replica_anchor_vote(struct replica *replica, uint64_t term, uint64_t vote)
{
    replica->macs.anchor.term = term;
    replica->macs.anchor.vote = vote;
    anchor_report(replica, false);
}

void replica_mark_intact(struct replica *replica)
{
    replica->macs.anchor.is_intact = true;
    anchor_report(replica, false);
}

/* --- entries --- */

struct linked_append {
    struct linked_append *next;
    struct replica *replica;
    struct raft_io_append request, *outer;
    raft_io_append_cb done;
    uint64_t last_index; /* How far the log will be on the disk after it. */
    unsigned count;
    struct raft_entry entries[];
};

/* Returns a copy with its trailer. The caller frees its buffer. */
static struct raft_entry entry_link(struct replica *replica, const struct raft_entry *entry)
{
    const size_t size = entry->buf.len;
    uint8_t *content = malloc(size + CHAIN_ENTRY_TRAILER_SIZE);
    struct raft_entry copy = *entry;

    require(replica,
            content && log_chain_add(&replica->macs.chain, entry, content + size) == STATUS_OK);
    if (size > 0) {
        memcpy(content, entry->buf.base, size);
    }
    copy.buf = (struct raft_buffer){content, size + CHAIN_ENTRY_TRAILER_SIZE};
    return copy;
}

static void on_appended(struct raft_io_append *request, int error)
{
    struct linked_append *append = request->data, **at = &append->replica->macs.appends;

    while (*at != append) {
        at = &(*at)->next;
    }
    *at = append->next;
    if (error == 0 && append->last_index > append->replica->macs.anchor.index) {
        anchor_move(append->replica, append->last_index, false);
    }
    for (unsigned i = 0; i < append->count; i++) {
        free(append->entries[i].buf.base);
    }
    append->done(append->outer, error);
    free(append);
}

static int append_linked(struct raft_io *io, struct raft_io_append *outer,
                         const struct raft_entry entries[], unsigned count, raft_io_append_cb done)
{
    struct replica *replica = replica_of(io);
    struct replica_macs *macs = &replica->macs;
    struct linked_append *append = malloc(sizeof *append + count * sizeof *entries);

    require(replica, append);
    *append = (struct linked_append){.next = macs->appends,
                                     .replica = replica,
                                     .request.data = append,
                                     .outer = outer,
                                     .done = done,
                                     .last_index = macs->chain.last + count,
                                     .count = count};
    macs->appends = append;
    for (unsigned i = 0; i < count; i++) {
        append->entries[i] = entry_link(replica, &entries[i]);
    }
    require(replica,
            macs->files.append(io, &append->request, append->entries, count, on_appended) == 0);
    return 0;
}

/* Writes that are under way must not move the anchor to entries that are about to be removed. */
static void appends_limit(struct replica_macs *macs, uint64_t last_index)
{
    for (struct linked_append *each = macs->appends; each; each = each->next) {
        each->last_index = MIN(each->last_index, last_index);
    }
}

/* libraft calls this before every append, usually with nothing to remove. */
static int truncate_linked(struct raft_io *io, raft_index index)
{
    struct replica *replica = replica_of(io);
    struct replica_macs *macs = &replica->macs;

    require(replica, macs->chain.first < index && index <= macs->chain.last + 1);
    if (index <= macs->chain.last) {
        macs->chain.last = index - 1;
        macs->anchor.is_intact = false;
        appends_limit(macs, index - 1);
        anchor_move(replica, MIN(macs->anchor.index, index - 1), true);
    }
    return macs->files.truncate(io, index);
}

/* --- snapshots --- */

struct linked_put {
    struct replica *replica;
    struct raft_io_snapshot_put request, *outer;
    raft_io_snapshot_put_cb done;
    struct raft_snapshot snapshot;
    struct snapshot_trailer trailer;
    struct raft_buffer buffers[];
};

/* After an installation, libraft appends nothing until this has returned. */
static void on_put(struct raft_io_snapshot_put *request, int error)
{
    struct linked_put *put = request->data;
    struct replica_macs *macs = &put->replica->macs;

    if (error == 0 && macs->anchor.installing_index != 0) {
        anchor_move(put->replica, TAKE(macs->anchor.installing_index), true);
    }
    log_chain_trim(&macs->chain, MIN(put->snapshot.index, macs->anchor.index));
    put->done(put->outer, error);
    free(put);
}

/* A leader's snapshot continues none of our entries, so it starts a new chain. */
static void installation_begin(struct replica *replica, uint64_t index)
{
    struct digest link;

    entropy_fill(link.bytes, sizeof link.bytes);
    require(replica, log_chain_begin(&replica->macs.chain, index, &link) == STATUS_OK);
    appends_limit(&replica->macs, 0);
    replica->macs.anchor.installing_index = index;
    replica->macs.anchor.is_intact = false;
    anchor_report(replica, true);
}

static int put_linked(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *outer,
                      const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb done)
{
    struct replica *replica = replica_of(io);
    struct replica_macs *macs = &replica->macs;
    struct linked_put *put = malloc(sizeof *put + (snapshot->n_bufs + 1) * sizeof *put->buffers);

    require(replica, put);
    if (trailing == 0) {
        installation_begin(replica, snapshot->index);
    }
    *put = (struct linked_put){
        .replica = replica,
        .request.data = put,
        .outer = outer,
        .done = done,
        .snapshot = *snapshot,
        .trailer = {.link = log_chain_link(&macs->chain, snapshot->index), .run = macs->anchor.run},
    };
    put->trailer.mac = log_chain_snapshot_mac(
        &macs->chain, replica_snapshot_checksum(replica, snapshot).digest, &put->trailer);
    memcpy(put->buffers, snapshot->bufs, snapshot->n_bufs * sizeof *put->buffers);
    put->buffers[put->snapshot.n_bufs++] = (struct raft_buffer){&put->trailer, sizeof put->trailer};
    put->snapshot.bufs = put->buffers;
    require(replica,
            macs->files.snapshot_put(io, trailing, &put->request, &put->snapshot, on_put) == 0);
    return 0;
}

void replica_open_snapshot(struct replica *replica, struct raft_snapshot *snapshot)
{
    const struct replica_macs *macs = &replica->macs;
    struct snapshot_trailer trailer;

    if (log_chain_open_snapshot(&macs->chain, snapshot, &trailer) != STATUS_OK ||
        !(digest_equal(&trailer.run, &macs->anchor.run) ||
          digest_equal(&trailer.mac, &macs->loaded.mac))) {
        replica_fatal(replica, REPLICA_FAULT_DISK, "the last snapshot was changed on the disk");
    }
}

/* --- the start --- */

static void loaded_log_free(struct loaded_log *log)
{
    if (log->snapshot) {
        raft_configuration_close(&log->snapshot->configuration);
        raft_free(log->snapshot->bufs[0].base);
        raft_free(log->snapshot->bufs);
        raft_free(log->snapshot);
    }
    for (size_t i = 0; i < log->count; i++) {
        if (i + 1 == log->count || log->entries[i].batch != log->entries[i + 1].batch) {
            raft_free(log->entries[i].batch);
        }
    }
    raft_free(log->entries);
}

static int load_linked(struct raft_io *io, raft_term *term, raft_id *vote,
                       struct raft_snapshot **snapshot, raft_index *start_index,
                       struct raft_entry *entries[], size_t *count)
{
    struct replica *replica = replica_of(io);
    struct replica_macs *macs = &replica->macs;
    const int error = macs->files.load(io, term, vote, snapshot, start_index, entries, count);
    struct loaded_log log;
    enum status status;
    const char *why;

    if (error != 0) {
        return error;
    }
    log = (struct loaded_log){*term, *vote, *start_index, *snapshot, *entries, *count};
    status = log_chain_open(&macs->chain, &macs->anchor, &log, &macs->loaded, &why);
    require(replica, status != STATUS_NO_MEMORY);
    if (status != STATUS_OK) {
        (void)snprintf(io->errmsg, sizeof io->errmsg, "the log is not authentic: %s", why);
        loaded_log_free(&log);
        return RAFT_CORRUPT;
    }
    macs->anchor =
        (struct log_anchor){.term = *term, .vote = *vote, .is_intact = macs->anchor.is_intact};
    replica->acknowledged_term = log.count > 0 ? log.entries[log.count - 1].term : 0;
    entropy_fill(macs->anchor.run.bytes, SHA256_SIZE);
    anchor_move(replica, macs->chain.last, true);
    return 0;
}

static enum status configuration_write(struct replica *replica, raft_term term,
                                       const struct raft_configuration *configuration)
{
    const uint64_t index = replica->macs.chain.last + 1;
    struct raft_entry entry = {.term = term, .type = RAFT_CHANGE}, linked;
    OWN(bytes) struct bytes segment = {0};
    char path[PATH_MAX];
    enum status status;

    TRY(status_of_raft(raft_configuration_encode(configuration, &entry.buf)));
    linked = entry_link(replica, &entry);
    status = segment_of_entry(term, RAFT_CHANGE, (struct view){linked.buf.base, linked.buf.len},
                              &segment);
    raft_free(entry.buf.base);
    free(linked.buf.base);
    TRY(status);
    (void)snprintf(path, sizeof path, "%s/%016" PRIu64 "-%016" PRIu64, replica->config.directory,
                   index, index);
    return file_replace(path, bytes_view(&segment));
}

/* libraft's own bootstrap and recovery would write their entry without a trailer. */
static int recover_linked(struct raft_io *io, const struct raft_configuration *configuration)
{
    struct loaded_log log = {0};
    raft_index start_index;
    raft_term term;
    raft_id vote;
    const int error =
        load_linked(io, &term, &vote, &log.snapshot, &start_index, &log.entries, &log.count);

    if (error != 0) {
        return error;
    }
    term = log.count > 0 ? log.entries[log.count - 1].term : log.snapshot ? log.snapshot->term : 1;
    loaded_log_free(&log);
    /* The caller has decided by a first, unauthenticated reading of the files. */
    if (replica_of(io)->macs.chain.last != replica_of(io)->opened_index) {
        return RAFT_CORRUPT;
    }
    return configuration_write(replica_of(io), term, configuration) == STATUS_OK ? 0 : RAFT_IOERR;
}

static int bootstrap_linked(struct raft_io *io, const struct raft_configuration *configuration)
{
    const struct replica *replica = replica_of(io);

    if (replica->opened_index != 0) {
        return RAFT_CANTBOOTSTRAP;
    }
    return replica->macs.files.set_term(io, 1) ?: recover_linked(io, configuration);
}

void replica_watch_macs(struct replica *replica)
{
    replica->macs = (struct replica_macs){
        .files = replica->io,
        .chain.key = replica->config.authentication.key,
        .anchor = replica->config.authentication.anchor,
    };
    replica->io.load = load_linked;
    replica->io.bootstrap = bootstrap_linked;
    replica->io.recover = recover_linked;
    replica->io.append = append_linked;
    replica->io.truncate = truncate_linked;
    replica->io.snapshot_put = put_linked;
}
