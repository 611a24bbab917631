#include "nodeagent/health/token_port.h"

#include "lib/base/arithmetic.h"
#include "lib/base/protobuf.h"
#include "lib/base/secret.h"
#include "lib/protocol/token/token_line.h"
#include "lib/transport/timer.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

enum { READ_SIZE = 16 * 1024 };

struct token_port {
    const struct uplink *uplink;
    struct digest vm;
    int fd;
    uv_poll_t poll; /* stopped while `pace` runs */
    struct timer *pace;
    struct token_line line;
    uint64_t reset_ms; /* The guest may have been reset at any time before the port was opened. */
};

/* A Unix socket accepts a line of this size whole or not at all. */
static void line_send(const struct token_port *port, const char *id, const char *result,
                      const char *value)
{
    char line[TOKEN_REPLY_SIZE_MAX];
    const int length = snprintf(line, sizeof line, "%s %s %s\n", id, result, value);

    if (length > 0 && (size_t)length < sizeof line) {
        (void)send(port->fd, line, (size_t)length, MSG_NOSIGNAL | MSG_DONTWAIT);
    }
    secret_wipe(line, sizeof line); /* A list of peers has the VM's private key. */
}

void token_port_reply(struct token_port *port, const Tccp__TokenReply *reply)
{
    if (reply->token[0]) {
        line_send(port, reply->id, "ok", reply->token);
    } else {
        line_send(port, reply->id, "refused", reply->reason);
    }
}

void token_port_note_reset(struct token_port *port)
{
    if (port) {
        port->reset_ms = time_boot_ms();
    }
}

static void relay(const struct token_port *port, struct token_request *request)
{
    Tccp__TokenRequest message = TCCP__TOKEN_REQUEST__INIT;

    message.vm = protobuf_data(digest_view(&port->vm));
    message.id = request->id;
    message.audience = request->audience;
    message.nonce = request->nonce;
    message.since_reset_ms = max_u64(time_boot_ms() - port->reset_ms, 1);
    uplink_send_message(port->uplink, TCCP__NODE_MESSAGE_KIND__TOKEN_REQUEST, &message.base,
                        TOKEN_MESSAGE_SIZE_MAX);
}

static void on_readable(uv_poll_t *poll, UNUSED int status, UNUSED int events)
{
    struct token_port *port = poll->data;
    struct token_request request;
    uint8_t data[READ_SIZE];
    const ssize_t size = recv(port->fd, data, sizeof data, MSG_DONTWAIT);

    if (size < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    (void)uv_poll_stop(poll);
    if (size <= 0) {
        return; /* QEMU has ended. */
    }
    timer_start(port->pace, TOKEN_PORT_PACE_MS);
    switch (token_line_feed(&port->line, (struct view){data, (size_t)size}, &request)) {
    case TOKEN_LINE_REQUEST:
        relay(port, &request);
        break;
    case TOKEN_LINE_MALFORMED:
        line_send(port, request.id, "refused", token_decision_name(TOKEN_MALFORMED));
        break;
    case TOKEN_LINE_NONE:
        break;
    }
}

static void resume_reading(void *argument)
{
    struct token_port *port = argument;

    (void)uv_poll_start(&port->poll, UV_READABLE, on_readable);
}

enum status token_port_open(struct uv_loop_s *loop, const struct uplink *uplink,
                            const struct digest *vm, int fd, struct token_port **ret_port)
{
    struct token_port *port = calloc(1, sizeof *port);
    OWN(timer) struct timer *pace = NULL;

    if (!port || timer_new(loop, resume_reading, port, &pace) != STATUS_OK ||
        uv_poll_init(loop, &port->poll, fd) != 0) {
        (void)close(fd);
        free(port);
        return STATUS_IO;
    }
    port->uplink = uplink;
    port->vm = *vm;
    port->fd = fd;
    port->pace = TAKE(pace);
    port->poll.data = port;
    token_port_note_reset(port);
    resume_reading(port);
    *ret_port = port;
    return STATUS_OK;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void token_port_close(struct token_port *port)
{
    if (port) {
        timer_free(port->pace);
        uv_close((uv_handle_t *)&port->poll, on_closed);
        (void)close(port->fd);
    }
}
