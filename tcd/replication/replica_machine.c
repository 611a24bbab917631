#include "tcd/replication/replica_internal.h"

#include "lib/base/text.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

enum {
    TRAILING_ENTRIES_MIN = 64,
    SEGMENT_BYTES_PER_ENTRY = 32, /* libraft's heads and checksums */
    SNAPSHOT_FORMAT = 1,
};

static bool entry_was_proposed_here(const struct replica *replica,
                                    const struct entry_header *header)
{
    return header->raft_id == replica->config.raft_id &&
           header->incarnation == replica->incarnation;
}

static bool entry_is_ours(const struct replica *replica, const struct entry_header *header)
{
    const struct round *round = &replica->round;

    return round->kind == ROUND_BATCH && entry_was_proposed_here(replica, header) &&
           header->number == round->number && replica_leads_in(replica, round->term) &&
           replica_is_awake(replica);
}

static void position_check(struct replica *replica, uint64_t revision, const struct digest *digest)
{
    const struct replica_machine *machine = &replica->config.machine;
    struct digest own_digest;
    uint64_t own_revision;
    char detail[256];

    machine->position(machine->context, &own_revision, &own_digest);
    if (own_revision == revision && digest_equal(&own_digest, digest)) {
        return;
    }
    (void)snprintf(detail, sizeof detail, "revision %llu digest %s, the proposer's %llu %s",
                   (unsigned long long)own_revision, hex_short(digest_view(&own_digest)).text,
                   (unsigned long long)revision, hex_short(digest_view(digest)).text);
    replica_fatal(replica, REPLICA_FAULT_DIVERGED, detail);
}

static void snapshot_when_due(struct replica *replica, size_t entry_bytes)
{
    replica->log_bytes += entry_bytes + SEGMENT_BYTES_PER_ENTRY;
    replica->log_entries++;
    /* libraft counts entries; it is told "now" when we have counted enough bytes. */
    if (replica->log_bytes >= replica->config.snapshot_bytes) {
        raft_set_snapshot_threshold(&replica->raft, 1);
    }
}

static void entry_apply(struct replica *replica, struct view entry)
{
    const struct replica_machine *machine = &replica->config.machine;
    struct entry_header header;
    struct reader commands;
    struct proposal *own = NULL;
    enum status status = entry_read(entry, &header, &commands);

    if (status != STATUS_OK) {
        replica_fatal(replica, REPLICA_FAULT_ENTRY, status_text(status));
    }
    position_check(replica, header.revision, &header.digest);
    if (entry_is_ours(replica, &header)) {
        ASSERT(header.count == replica->round.proposals.count);
        replica->round.was_applied_as_ours = true;
        own = replica->round.proposals.first;
    }
    replica->is_applying = true;
    replica->applies_own = entry_was_proposed_here(replica, &header);
    for (uint32_t i = 0; i < header.count; i++) {
        machine->apply(machine->context, entry_read_command(&commands), own ? own->slot : NULL);
        own = own ? own->next : NULL;
    }
    replica->is_applying = replica->applies_own = false;
    snapshot_when_due(replica, entry.size);
}

bool replica_applies_own_proposal(const struct replica *replica)
{
    return replica->applies_own;
}

void replica_apply_postponed(struct replica *replica)
{
    OWN(bytes) struct bytes entry = TAKE(replica->postponed.entry);

    if (entry.size > 0) {
        entry_apply(replica, bytes_view(&entry));
    }
}

/*
 * A follower hears that an entry is committed when it is sent the next one. The leader waits for
 * that one's acknowledgement, and nobody for this one's effect.
 */
static int fsm_apply(struct raft_fsm *fsm, const struct raft_buffer *buffer, void **ret_result)
{
    struct replica *replica = fsm->data;
    struct view entry = {buffer->base, buffer->len};

    *ret_result = NULL;
    replica_apply_postponed(replica);
    replica->postponed = (struct postponed){.index = raft_last_applied(&replica->raft) + 1};
    if (replica->raft.state != RAFT_FOLLOWER || replica->appends == 0 || entry.size == 0 ||
        bytes_copy(entry, &replica->postponed.entry) != STATUS_OK) {
        entry_apply(replica, entry);
    }
    return 0;
}

static size_t number_write(uint8_t *at, uint64_t value, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        at[i] = (uint8_t)(value >> (8 * (size - 1 - i)));
    }
    return size;
}

/* u32 format | u64 revision | digest (32) | u64 size | the machine's bytes | zeros */
void replica_snapshot_header(uint64_t revision, const struct digest *digest, size_t state_size,
                             uint8_t *at)
{
    at += number_write(at, SNAPSHOT_FORMAT, 4);
    at += number_write(at, revision, 8);
    memcpy(at, digest->bytes, SHA256_SIZE);
    at += SHA256_SIZE;
    (void)number_write(at, state_size, 8);
}

static void trailing_set(struct replica *replica)
{
    uint64_t average = replica->log_entries ? replica->log_bytes / replica->log_entries + 1 : 1;
    uint64_t entries = replica->config.trailing_bytes / average;

    entries = entries < TRAILING_ENTRIES_MIN ? TRAILING_ENTRIES_MIN : entries;
    entries = entries > TRAILING_ENTRIES_MAX ? TRAILING_ENTRIES_MAX : entries;
    raft_set_snapshot_trailing(&replica->raft, (unsigned)entries);
}

static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *ret_buffers[],
                        unsigned *ret_count)
{
    struct replica *replica = fsm->data;
    enum status status;

    replica_apply_postponed(replica);
    /* Whatever comes of it, the next one is due after as many bytes again. */
    raft_set_snapshot_threshold(&replica->raft, UINT_MAX);
    /* A retry has too few new entries to estimate their size. */
    if (replica->writer.failures == 0) {
        trailing_set(replica);
    }
    replica->log_bytes = replica->log_entries = 0;
    *ret_buffers = NULL;
    *ret_count = 0;
    status = replica_writer_begin(replica);
    if (status != STATUS_OK) {
        replica_writer_failed(replica, status);
        return RAFT_NOMEM;
    }
    replica->snapshots_taken++;
    return 0;
}

static int fsm_snapshot_finalize(struct raft_fsm *fsm, struct raft_buffer *buffers[],
                                 unsigned *count)
{
    *buffers = NULL;
    *count = 0;
    replica_writer_end(fsm->data);
    return 0;
}

static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buffer)
{
    struct replica *replica = fsm->data;
    const struct replica_machine *machine = &replica->config.machine;
    struct reader reader = reader_of((struct view){buffer->base, buffer->len});
    struct digest digest;
    struct view state;
    uint64_t revision, size;

    replica_apply_postponed(replica);
    if (reader_u32(&reader) != SNAPSHOT_FORMAT) {
        replica_fatal(replica, REPLICA_FAULT_SNAPSHOT, "of another format");
    }
    revision = reader_u64(&reader);
    reader_copy(&reader, digest.bytes, SHA256_SIZE);
    size = reader_u64(&reader);
    reader_require(&reader, size <= reader.left);
    state = reader_view(&reader, reader.bad ? 0 : (size_t)size);
    reader_require(&reader, reader.left < ENTRY_ALIGNMENT && view_is_zero(reader_rest(&reader)));
    if (!reader_done(&reader) || machine->restore(machine->context, state) != STATUS_OK) {
        replica_fatal(replica, REPLICA_FAULT_SNAPSHOT, "malformed");
    }
    position_check(replica, revision, &digest);
    raft_free(buffer->base);
    replica->log_bytes = replica->log_entries = 0;
    replica->snapshots_restored++;
    return 0;
}

struct raft_fsm replica_fsm(struct replica *replica)
{
    return (struct raft_fsm){.version = 2,
                             .data = replica,
                             .apply = fsm_apply,
                             .snapshot = fsm_snapshot,
                             .snapshot_finalize = fsm_snapshot_finalize,
                             .restore = fsm_restore};
}
