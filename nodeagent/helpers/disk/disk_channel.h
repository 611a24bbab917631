/*
 * Frames over the stream socket between two tccp-disk. Never blocks.
 *
 * A frame is its head, sealed, and then its data, sealed, if it has any: AES-256-GCM, each
 * ciphertext followed by its tag. The nonce is the sender's side (4 bytes: 0 for the source, 1 for
 * the destination) and the count of texts that it has sealed before (8). So nothing is taken that
 * was changed, left out, repeated, reordered or sent back, and no size is believed before its tag.
 */
#ifndef TCCP_NODEAGENT_DISK_CHANNEL_H
#define TCCP_NODEAGENT_DISK_CHANNEL_H

#include "lib/protocol/migration/migration_side.h"
#include "nodeagent/helpers/disk/disk_frame.h"

struct disk_channel;

/* key: serves this one channel. Takes `fd` when it succeeds. */
WARN_UNUSED enum status disk_channel_new(int fd, struct view key, enum migration_side side,
                                         struct disk_channel **ret_channel);
/* What was not sent is lost. NULL is fine. */
void disk_channel_free(struct disk_channel *channel);

/* Queues it; data: frame->size bytes. STATUS_BUSY: the queue has no room for it. */
WARN_UNUSED enum status disk_channel_put(struct disk_channel *channel,
                                         const struct disk_frame *frame, const uint8_t *data);
/* Sends as much as the socket takes. STATUS_CLOSED. */
WARN_UNUSED enum status disk_channel_flush(struct disk_channel *channel);
size_t disk_channel_queued_size(const struct disk_channel *channel);

/* *ret_data: aligned to a block, and valid until the next call. STATUS_BUSY: no whole frame has
 * come. The channel is of no use after STATUS_CLOSED, STATUS_UNTRUSTED and STATUS_MALFORMED. */
WARN_UNUSED enum status disk_channel_take(struct disk_channel *channel,
                                          struct disk_frame *ret_frame, const uint8_t **ret_data);

struct pollfd;
/* For what comes, and for room while something is queued. */
void disk_channel_watch(const struct disk_channel *channel, struct pollfd *ret_end);

#endif
