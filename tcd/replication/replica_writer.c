/*
 * This member's own snapshots. libraft is given an empty one, and its request to write that is held
 * back while a thread completes the real one and computes its checksum (ADR 173).
 *
 * Invariants:
 * - The state and its position are fixed on the loop, when libraft asks for the snapshot.
 * - libraft takes one snapshot at a time, and keeps the log until its request is answered.
 * - If the state cannot be serialized, nothing is written and the log stays whole. A new snapshot
 * is taken after a pause. A failure to sync or write is fatal, as it is for the log.
 * - libraft gets no snapshot from the leader while it takes its own, because 0.22.1 would crash
 *   when its own is complete. To raft, the deferred message is only a late one.
 */
#include "tcd/replication/replica_internal.h"

#include "lib/base/log.h"
#include "lib/daemon/worker.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

enum { RETRY_FIRST_MS = 500, RETRY_DOUBLINGS_MAX = 7 };

struct snapshot_job {
    struct replica_snapshot state;
    uint64_t revision;
    struct digest digest;
    /* libraft's request */
    unsigned trailing;
    struct raft_io_snapshot_put *request;
    raft_io_snapshot_put_cb done;
    /* The thread fills these. */
    enum status state_status, sync_status;
    struct raft_snapshot snapshot;
    struct snapshot_checksum checksum;
    uint8_t header[REPLICA_SNAPSHOT_HEADER_SIZE], zeros[ENTRY_ALIGNMENT];
};

static struct snapshot_checksum checksum_of(const struct replica *replica,
                                            const struct raft_snapshot *snapshot)
{
    struct snapshot_checksum checksum = {0};
    struct content_sum sum = {0};

    if (replica_is_authenticated(replica)) {
        checksum.digest = log_chain_snapshot_digest(snapshot);
        return checksum;
    }
    for (unsigned i = 0; i < snapshot->n_bufs; i++) {
        content_sum_add(&sum, (struct view){snapshot->bufs[i].base, snapshot->bufs[i].len});
    }
    checksum.size = sum.size;
    checksum.sum = content_sum_end(&sum);
    return checksum;
}

struct snapshot_checksum replica_snapshot_checksum(const struct replica *replica,
                                                   const struct raft_snapshot *snapshot)
{
    const struct snapshot_job *job = replica->writer.job;

    return job && snapshot == &job->snapshot ? job->checksum : checksum_of(replica, snapshot);
}

/* The buffers are the header, the parts and the padding. */
static enum status job_complete(struct snapshot_job *job)
{
    struct replica_snapshot state = job->state;
    struct raft_buffer *buffers;
    struct view whole;
    size_t size = 0, rest;
    unsigned count = 0;

    if (state.wait) {
        TRY(state.wait(state.owner, &whole));
        state.parts = &whole;
        state.part_count = 1;
    }
    buffers = calloc(state.part_count + 2, sizeof *buffers);
    if (!buffers) {
        return STATUS_NO_MEMORY;
    }
    buffers[count++] = (struct raft_buffer){job->header, sizeof job->header};
    for (size_t i = 0; i < state.part_count; i++) {
        /* libraft only reads them, but has no const. */
        memcpy(&buffers[count].base, &state.parts[i].data, sizeof buffers[count].base);
        buffers[count++].len = state.parts[i].size;
        size += state.parts[i].size;
    }
    replica_snapshot_header(job->revision, &job->digest, size, job->header);
    rest = (sizeof job->header + size) % ENTRY_ALIGNMENT;
    if (rest) {
        buffers[count++] = (struct raft_buffer){job->zeros, ENTRY_ALIGNMENT - rest};
    }
    job->snapshot.bufs = buffers;
    job->snapshot.n_bufs = count;
    return STATUS_OK;
}

static void job_work(void *argument)
{
    const struct replica *replica = argument;
    struct snapshot_job *job = replica->writer.job;
    const struct replica_machine *machine = &replica->config.machine;

    job->state_status = job_complete(job);
    if (job->state_status == STATUS_OK && machine->sync) {
        job->sync_status = machine->sync(machine->context);
    }
    job->checksum = checksum_of(replica, &job->snapshot);
}

void replica_writer_failed(struct replica *replica, enum status status)
{
    struct replica_writer *writer = &replica->writer;
    const unsigned pause_ms = RETRY_FIRST_MS << MIN(writer->failures, RETRY_DOUBLINGS_MAX);

    writer->failures++;
    writer->retry_ms = time_boot_ms() + pause_ms;
    log_event(LOG_ERROR, "snapshot-failed",
              "status=\"%s\" attempt=%u retry_ms=%u "
              "hint=\"if this repeats, check the host's memory and disk\"",
              status == STATUS_CLOSED ? "the child process died" : status_text(status),
              writer->failures, pause_ms);
}

void replica_writer_retry(struct replica *replica, uint64_t now_ms)
{
    if (replica->writer.retry_ms != 0 && now_ms >= replica->writer.retry_ms) {
        raft_set_snapshot_threshold(&replica->raft, 1);
    }
}

/*
 * libraft 0.22.1 asserts that a snapshot is cancelled only while it closes. On that path its
 * callback just frees the request and the job, so the flag can be set for this one call. It would
 * also drop a snapshot from the leader, but replica_writer_defer() has kept those from it.
 */
static void job_abandon(struct raft *raft, struct snapshot_job *job)
{
    ASSERT(!raft->legacy.closing && !raft->legacy.snapshot_pending);
    raft->legacy.closing = true;
    job->done(job->request, RAFT_CANCELED);
    raft->legacy.closing = false;
}

static void job_done(void *argument)
{
    struct replica *replica = argument;
    struct snapshot_job *job = replica->writer.job;

    if (replica->is_closing) {
        job->done(job->request, RAFT_CANCELED);
        return;
    }
    if (job->state_status != STATUS_OK) {
        replica_writer_failed(replica, job->state_status);
        job_abandon(&replica->raft, job);
        return;
    }
    if (job->sync_status != STATUS_OK ||
        replica->writer.put(&replica->io, job->trailing, job->request, &job->snapshot, job->done) !=
            0) {
        replica_fatal(replica, REPLICA_FAULT_LOG,
                      "cannot complete a snapshot: check the host's memory and disk");
    }
    replica->writer.failures = 0;
}

static int put_later(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *request,
                     const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb done)
{
    struct replica *replica = replica_of(io);
    struct snapshot_job *job = replica->writer.job;

    /* One that has bytes has come from the leader. */
    if (snapshot->n_bufs > 0) {
        return replica->writer.put(io, trailing, request, snapshot, done);
    }
    job->trailing = trailing;
    job->request = request;
    job->done = done;
    job->snapshot = *snapshot;
    return worker_submit(replica->writer.worker, job_work, job_done, replica) == STATUS_OK
               ? 0
               : RAFT_NOMEM;
}

enum status replica_writer_begin(struct replica *replica)
{
    const struct replica_machine *machine = &replica->config.machine;
    struct replica_writer *writer = &replica->writer;
    struct replica_snapshot state;

    ASSERT(!writer->job);
    writer->retry_ms = 0;
    if (!writer->worker) {
        TRY(worker_open(replica->config.loop, 1, 1, &writer->worker));
    }
    TRY(machine->snapshot(machine->context, &state));
    writer->job = calloc(1, sizeof *writer->job);
    if (!writer->job) {
        state.release(state.owner);
        return STATUS_NO_MEMORY;
    }
    writer->job->state = state;
    machine->position(machine->context, &writer->job->revision, &writer->job->digest);
    return STATUS_OK;
}

void replica_writer_end(struct replica *replica)
{
    struct snapshot_job *job = TAKE(replica->writer.job);

    if (job) {
        job->state.release(job->state.owner);
        free(job->snapshot.bufs);
        free(job);
    }
}

struct deferred_install {
    struct raft_message message;
    char address[]; /* The message's own is valid only as long as its connection. */
};

static void deferred_drop(struct replica_writer *writer)
{
    if (writer->deferred) {
        raft_configuration_close(&writer->deferred->message.install_snapshot.conf);
        raft_free(writer->deferred->message.install_snapshot.data.base);
        free(TAKE(writer->deferred));
    }
}

bool replica_writer_defer(struct replica *replica, const struct raft_message *message)
{
    struct deferred_install *deferred;
    size_t size;

    if (message->type != RAFT_INSTALL_SNAPSHOT || !replica->writer.job || replica->is_closing) {
        return false;
    }
    size = strlen(message->server_address) + 1;
    deferred = malloc(sizeof *deferred + size);
    if (!deferred) {
        replica_fatal(replica, REPLICA_FAULT_LOG, "out of memory");
    }
    deferred->message = *message;
    deferred->message.server_address = memcpy(deferred->address, message->server_address, size);
    deferred_drop(&replica->writer);
    replica->writer.deferred = deferred;
    log_event(LOG_INFO, "snapshot-deferred", "index=%llu",
              (unsigned long long)message->install_snapshot.last_index);
    return true;
}

void replica_writer_resume(struct replica *replica)
{
    if (replica->writer.deferred && !replica->writer.job) {
        replica_deliver(replica, &replica->writer.deferred->message);
        free(TAKE(replica->writer.deferred));
    }
}

void replica_writer_close(struct replica *replica)
{
    const struct snapshot_job *job = replica->writer.job;

    if (job && job->state.cancel) {
        job->state.cancel(job->state.owner);
    }
    deferred_drop(&replica->writer);
    worker_close(TAKE(replica->writer.worker));
}

void replica_watch_writer(struct replica *replica)
{
    replica->writer.put = replica->io.snapshot_put;
    replica->io.snapshot_put = put_later;
}
