/*
 * The agent's end of a datagram socket to another program of its node, on libuv.
 *
 * Invariants:
 * - Each call ends once, in the order of the calls: by rpc_take_call(), or by on_failed.
 * - Handlers run only from the loop, and never after rpc_close(), which they may call themselves.
 * - Received descriptors that on_message leaves in the message are closed.
 */
#ifndef TCCP_NODEAGENT_RPC_H
#define TCCP_NODEAGENT_RPC_H

#include "nodeagent/launcher/channel.h"

struct rpc;
struct uv_loop_s;

/* A request that waits for its reply. */
struct rpc_call {
    uint64_t tag;
    unsigned kind;
    const void *caller;
    void (*callback)(void); /* The client knows its real type. NULL if nobody wants the reply. */
    void *argument;
};

struct rpc_handlers {
    /* A message that exceeded a limit arrives empty. Any error ends the connection. */
    enum status (*on_message)(void *argument, struct channel_message *message);
    /* No reply will come to a call that has a callback. STATUS_CLOSED: the connection has ended. */
    void (*on_failed)(const struct rpc_call *call, enum status status);
    /* The connection has ended, and the waiting calls have failed. May be NULL. */
    void (*on_end)(void *argument, enum status status);
};

/* Takes `fd` when it succeeds. */
WARN_UNUSED enum status rpc_open(struct uv_loop_s *loop, int fd, struct rpc_handlers handlers,
                                 void *argument, struct rpc **ret_rpc);
void rpc_close(struct rpc *rpc);

/* Like channel_send(). */
WARN_UNUSED enum status rpc_send(struct rpc *rpc, struct view message, const int *fds,
                                 unsigned fd_count);
/* Records a call. If `sent` says that its request did not go out, the call fails in its turn. */
void rpc_add_call(struct rpc *rpc, struct rpc_call call, enum status sent);
/* Ends the oldest call if it has this tag. */
bool rpc_take_call(struct rpc *rpc, uint64_t tag, struct rpc_call *ret_call);
/* Removes the callback from the caller's calls with this argument, or from all of them for NULL. */
void rpc_forget(struct rpc *rpc, const void *caller, const void *argument);

#endif
