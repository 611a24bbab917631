/* The destination's end of a disk that moves. It believes the source nothing but the bytes: which
 * files there are, and how long they may be, its own agent has said. */
#ifndef TCCP_NODEAGENT_DISK_RECEIVER_H
#define TCCP_NODEAGENT_DISK_RECEIVER_H

#include "nodeagent/disk/disk_control.h"
#include "nodeagent/helpers/disk/disk_cargo.h"
#include "nodeagent/helpers/disk/disk_channel.h"

/* The rest is zero at first. */
struct disk_receiver {
    struct disk_channel *channel;
    struct disk_cargo *cargo; /* empty files */
    uint64_t limit;           /* see disk_frame_fits() */
    struct disk_copy *copy;   /* kept up to date, but for a failure */

    unsigned at;             /* in the cargo; beyond it: all is whole */
    struct disk_state state; /* closed, once the source of an ephemeral disk has sent it */
};

/* Takes a bounded part of what has come. After a failure it is of no use. STATUS_TOO_LARGE: the
 * source writes beyond the limit; STATUS_CONFLICT: it has other snapshots. */
WARN_UNUSED enum status disk_receiver_step(struct disk_receiver *receiver);

#endif
