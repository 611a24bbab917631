/*
 * The source's end of a disk that moves. What the destination has not made durable is bounded: the
 * guest's requests wait while it is too much, and so does the pass. Nobody waits for longer than
 * DISK_PEER_PATIENCE_MS; then the copy fails with STATUS_TIMEOUT.
 */
#ifndef TCCP_NODEAGENT_DISK_SENDER_H
#define TCCP_NODEAGENT_DISK_SENDER_H

#include "nodeagent/disk/disk_control.h"
#include "nodeagent/helpers/disk/disk_cargo.h"
#include "nodeagent/helpers/disk/disk_channel.h"
#include "nodeagent/helpers/disk/disk_mirror.h"

enum { DISK_PEER_PATIENCE_MS = 8000 };

struct disk_sender;

/* All three outlive it. `copy` is kept up to date, but for a failure. */
WARN_UNUSED enum status disk_sender_new(struct disk_channel *channel, struct disk_cargo *cargo,
                                        struct disk_copy *copy, struct disk_sender **ret_sender);
/* NULL is fine. */
void disk_sender_free(struct disk_sender *sender);

/* Which has to hear of every write to the disk's own files; NULL: it is not at those. */
struct disk_mirror *disk_sender_own_mirror(const struct disk_sender *sender);
/* The guest's next request is to wait. */
bool disk_sender_is_behind(const struct disk_sender *sender);

/* After a failure of one of these two it is of no use. A bounded part of the work. */
WARN_UNUSED enum status disk_sender_step(struct disk_sender *sender);
/* Nothing is written any more: DISK_COPY_ARRIVED or a failure follows. STATUS_NOT_READY: it is not
 * in step. `state` goes to the destination, unless it is NULL. */
WARN_UNUSED enum status disk_sender_finish(struct disk_sender *sender,
                                           const struct disk_state *state);
bool disk_sender_is_finishing(const struct disk_sender *sender);

/* When the next step is due if nothing happens on the channel, as poll() takes it. */
int disk_sender_timeout_ms(const struct disk_sender *sender);

#endif
