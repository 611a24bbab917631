/*
 * Copies the files of a detached disk over a socket, without the disk's key. These functions block.
 *
 *     stream = salt (32 bytes) | the disk | each snapshot | label | keys
 *     frame  = size (u32) | AES-256-GCM of up to 1 MiB, with the frame's number as its nonce
 *
 * The disk and each snapshot are an archive (lib/disk/store_archive.h), followed by an empty frame.
 * The last two files take one frame each. Whatever the source does not have is just an empty frame.
 *
 * Invariants:
 * - The source's files are only read.
 * - A copy gets the disk's name only when it is complete, authenticated and durable.
 * - A copy that has arrived is not replaced by another attempt at the same move, because the
 *   coordinator may already rely on it.
 */
#ifndef TCCP_NODEAGENT_DISK_STREAM_H
#define TCCP_NODEAGENT_DISK_STREAM_H

#include "lib/base/secret.h"
#include "nodeagent/storage/storage.h"

enum { DISK_STREAM_SECRET_SIZE = 32 };

struct disk_stream {
    struct disk_place place; /* Its driver has to have `moves`. */
    struct disk_order order;
    uint64_t generation; /* of the move */
    struct secret secret;
    struct disk_copying copying; /* Only the source counts. */
    int socket;                  /* belongs to the caller */
};

/* By this the destination's migration port recognizes the connection. */
struct digest disk_stream_token(const struct disk_stream *stream);
/* Connects to that port, and sets the stream's socket. STATUS_CLOSED. */
WARN_UNUSED enum status disk_stream_connect(struct disk_stream *stream, const char *address);

/* STATUS_CLOSED and STATUS_UNTRUSTED are failures of the connection, or a cancellation. After any
 * other failure, another attempt is of no use. */
WARN_UNUSED enum status disk_stream_send(struct disk_stream *stream, struct refusal *ret_refusal);
WARN_UNUSED enum status disk_stream_receive(struct disk_stream *stream,
                                            struct refusal *ret_refusal);

#endif
