#include "tcd/replication/replica_import.h"

#include "lib/base/descriptor.h"
#include "lib/base/protobuf.h"
#include "lib/crypto/entropy.h"
#include "lib/daemon/file.h"
#include "tcd/replication/replica_internal.h"

#include <endian.h>
#include <inttypes.h>
#include <limits.h>

enum { RAFT_FORMAT = 1, TERM = 1 };

/* libraft only reads these, but has no const. */
static struct raft_buffer buffer_of(struct view view)
{
    return (struct raft_buffer){protobuf_data(view).data, view.size};
}

/* The list ends with a buffer whose base is NULL. */
static enum status buffers_write(void *argument, int file)
{
    for (const struct raft_buffer *buffer = argument; buffer->base; buffer++) {
        if (!fd_write_all(file, (struct view){buffer->base, buffer->len})) {
            return STATUS_IO;
        }
    }
    return STATUS_OK;
}

static enum status snapshot_file_write(const struct replica_import *import, const char *suffix,
                                       struct raft_buffer *buffers)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/snapshot-%d-%" PRIu64 "-1%s", import->directory, TERM,
                   import->revision, suffix);
    return file_replace_with(path, buffers_write, buffers);
}

static enum status members_write(const struct replica_import *import, struct raft_buffer members)
{
    uint64_t position[] = {htole64(import->revision), htole64(members.len)};
    const uint32_t sum = raft_checksum(raft_checksum(0, VIEW_OF_ARRAY(position)),
                                       (struct view){members.base, members.len});
    uint64_t header[] = {htole64(RAFT_FORMAT), htole64(sum)};
    struct raft_buffer buffers[] = {
        {header, sizeof header}, {position, sizeof position}, members, {0}};

    return snapshot_file_write(import, ".meta", buffers);
}

static enum status term_write(const struct replica_import *import)
{
    const uint64_t version = 1, vote = 0;
    const uint64_t metadata[] = {htole64(RAFT_FORMAT), htole64(version), htole64(TERM), vote};
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/metadata1", import->directory);
    return file_replace(path, VIEW_OF_ARRAY(metadata));
}

/* The link and the run are random, so that no other snapshot of this member fits the anchor. */
static enum status snapshot_anchor(const struct replica_authentication *owner,
                                   const struct raft_snapshot *snapshot,
                                   struct snapshot_trailer *ret_trailer)
{
    struct log_anchor anchor = {.index = snapshot->index, .term = TERM};

    entropy_fill(anchor.link.bytes, SHA256_SIZE);
    entropy_fill(anchor.run.bytes, SHA256_SIZE);
    *ret_trailer = (struct snapshot_trailer){.link = anchor.link, .run = anchor.run};
    ret_trailer->mac = log_chain_snapshot_mac(&(struct log_chain){.key = owner->key},
                                              log_chain_snapshot_digest(snapshot), ret_trailer);
    return owner->on_anchor(owner->argument, &anchor, true);
}

static enum status state_write(const struct replica_import *import,
                               const struct raft_configuration *members)
{
    uint8_t header[REPLICA_SNAPSHOT_HEADER_SIZE], zeros[ENTRY_ALIGNMENT] = {0};
    struct snapshot_trailer trailer;
    struct raft_buffer buffers[] = {
        {header, sizeof header},
        buffer_of(import->state),
        {zeros, -(sizeof header + import->state.size) % ENTRY_ALIGNMENT},
        {&trailer, 0},
        {0}};
    const struct raft_snapshot snapshot = {.index = import->revision,
                                           .term = TERM,
                                           .configuration = *members,
                                           .configuration_index = import->revision,
                                           .bufs = buffers,
                                           .n_bufs = 3};

    replica_snapshot_header(import->revision, &import->digest, import->state.size, header);
    if (import->authentication.key.size > 0) {
        TRY(snapshot_anchor(&import->authentication, &snapshot, &trailer));
        buffers[snapshot.n_bufs].len = sizeof trailer;
    }
    return snapshot_file_write(import, "", buffers);
}

static enum status files_write(const struct replica_import *import,
                               struct raft_configuration *members, struct raft_buffer *encoded)
{
    TRY(status_of_raft(
        raft_configuration_add(members, import->raft_id, import->address, RAFT_VOTER)));
    TRY(status_of_raft(raft_configuration_encode(members, encoded)));
    TRY(term_write(import));
    TRY(state_write(import, members));
    return members_write(import, *encoded);
}

enum status replica_import(const struct replica_import *import)
{
    struct raft_configuration members;
    struct raft_buffer encoded = {0};
    enum status status;

    raft_configuration_init(&members);
    status = files_write(import, &members, &encoded);
    raft_configuration_close(&members);
    raft_free(encoded.base);
    return status;
}
