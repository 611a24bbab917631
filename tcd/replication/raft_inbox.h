/* Passes received messages to libraft, with the corrections that need no I/O. The simulation uses
 * this too, so nothing here depends on struct replica. */
#ifndef TCCP_TCD_RAFT_INBOX_H
#define TCCP_TCD_RAFT_INBOX_H

#include <raft.h>

/* The `data` of every struct raft must point to one of these. */
struct raft_inbox {
    void *owner;
    raft_io_recv_cb on_message;           /* The callback that libraft gave to raft_io.start(). */
    const struct raft_message *delivered; /* NULL unless on_message is running. */
    raft_time leader_heard_at;
};

/* `is_awake` is false if this member has just stalled, and so may have missed its leader. */
void raft_inbox_deliver(struct raft *raft, struct raft_message *message, bool is_awake);

#endif
