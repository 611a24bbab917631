#include "nodeagent/rpc/rpc.h"

#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

enum { MESSAGES_AT_ONCE = 256 }; /* before the loop's other work has its turn */

struct queued_call {
    struct queued_call *next;
    struct rpc_call call;
    enum status sent;
};

struct rpc {
    uv_poll_t poll;
    uv_timer_t timer; /* fails the calls that could not be sent */
    int fd;
    struct rpc_handlers handlers;
    void *argument;
    struct queued_call *first, **end;
    struct channel_message message;
    unsigned call_count, handles_open;
    bool is_closing, has_ended;
};

static struct queued_call queue_pop(struct rpc *rpc)
{
    const struct queued_call first = *rpc->first;

    free(rpc->first);
    rpc->first = first.next;
    if (--rpc->call_count == 0) {
        rpc->end = &rpc->first;
    }
    return first;
}

static bool first_gets_no_reply(const struct rpc *rpc)
{
    return rpc->first && (rpc->has_ended || rpc->first->sent != STATUS_OK);
}

/* Calls that the callbacks add wait for the timer, or a retry would never let the loop continue. */
static void calls_fail(struct rpc *rpc)
{
    for (unsigned left = rpc->call_count; left > 0 && !rpc->is_closing && first_gets_no_reply(rpc);
         left--) {
        const struct queued_call first = queue_pop(rpc);

        if (first.call.callback) {
            rpc->handlers.on_failed(&first.call, rpc->has_ended ? STATUS_CLOSED : first.sent);
        }
    }
}

static void on_timer(uv_timer_t *timer)
{
    calls_fail(timer->data);
}

static enum status receive(struct rpc *rpc)
{
    enum status status;

    calls_fail(rpc);
    /* A reply must not overtake a call that has yet to fail. */
    if (rpc->is_closing || first_gets_no_reply(rpc)) {
        return STATUS_BUSY;
    }
    rpc->message.size = 0;
    status = channel_receive(rpc->fd, &rpc->message);
    /* If the peer left requests unread, the kernel reports its end once before its last replies. */
    if (status == STATUS_CLOSED) {
        status = channel_receive(rpc->fd, &rpc->message);
    }
    if (status == STATUS_OK || status == STATUS_MALFORMED) {
        status = rpc->handlers.on_message(rpc->argument, &rpc->message);
        channel_message_close_fds(&rpc->message);
    }
    return status;
}

static void on_readable(uv_poll_t *poll, int error, UNUSED int events)
{
    struct rpc *rpc = poll->data;
    enum status status = STATUS_OK;

    /* After an error libuv polls no more, so everything has to be read now. */
    for (unsigned i = 0; status == STATUS_OK && (i < MESSAGES_AT_ONCE || error < 0); i++) {
        status = receive(rpc);
    }
    rpc->has_ended = error < 0 || (status != STATUS_OK && status != STATUS_BUSY);
    calls_fail(rpc);
    if (rpc->has_ended && !rpc->is_closing) {
        (void)uv_poll_stop(poll);
        if (rpc->handlers.on_end) {
            rpc->handlers.on_end(rpc->argument, status == STATUS_BUSY ? STATUS_IO : status);
        }
    }
}

enum status rpc_send(struct rpc *rpc, struct view message, const int *fds, unsigned fd_count)
{
    return rpc->has_ended ? STATUS_CLOSED : channel_send(rpc->fd, message, fds, fd_count);
}

void rpc_add_call(struct rpc *rpc, struct rpc_call call, enum status sent)
{
    struct queued_call *queued = malloc(sizeof *queued);

    /* Without these few bytes, not even the failure could be reported. */
    ASSERT(queued);
    *queued = (struct queued_call){.call = call, .sent = sent};
    *rpc->end = queued;
    rpc->end = &queued->next;
    rpc->call_count++;
    if (sent != STATUS_OK) {
        (void)uv_timer_start(&rpc->timer, on_timer, 1, 0);
    }
}

bool rpc_take_call(struct rpc *rpc, uint64_t tag, struct rpc_call *ret_call)
{
    if (!rpc->first || rpc->first->call.tag != tag) {
        return false;
    }
    *ret_call = queue_pop(rpc).call;
    return true;
}

void rpc_forget(struct rpc *rpc, const void *caller, const void *argument)
{
    for (struct queued_call *queued = rpc->first; queued; queued = queued->next) {
        if (queued->call.caller == caller && (!argument || queued->call.argument == argument)) {
            queued->call.callback = NULL;
        }
    }
}

enum status rpc_open(struct uv_loop_s *loop, int fd, struct rpc_handlers handlers, void *argument,
                     struct rpc **ret_rpc)
{
    struct rpc *rpc = malloc(sizeof *rpc);

    if (!rpc) {
        return STATUS_NO_MEMORY;
    }
    *rpc = (struct rpc){.fd = fd, .handlers = handlers, .argument = argument, .end = &rpc->first};
    if (channel_message_new(&rpc->message) != STATUS_OK ||
        uv_poll_init(loop, &rpc->poll, fd) != 0) {
        channel_message_free(&rpc->message);
        free(rpc);
        return STATUS_IO;
    }
    ASSERT(uv_timer_init(loop, &rpc->timer) == 0);
    rpc->poll.data = rpc->timer.data = rpc;
    rpc->handles_open = 2;
    (void)uv_poll_start(&rpc->poll, UV_READABLE, on_readable);
    *ret_rpc = rpc;
    return STATUS_OK;
}

/* The loop calls this only after the handler that called rpc_close() has returned. */
static void on_handle_closed(uv_handle_t *handle)
{
    struct rpc *rpc = handle->data;

    if (--rpc->handles_open == 0) {
        while (rpc->first) {
            (void)queue_pop(rpc);
        }
        channel_message_free(&rpc->message);
        free(rpc);
    }
}

void rpc_close(struct rpc *rpc)
{
    rpc->is_closing = true;
    uv_close((uv_handle_t *)&rpc->poll, on_handle_closed);
    uv_close((uv_handle_t *)&rpc->timer, on_handle_closed);
    (void)close(rpc->fd);
}
