#include "nodeagent/qemu/launcher_client.h"

#include "lib/base/descriptor.h"
#include "nodeagent/launcher/agent_config.h"
#include "nodeagent/rpc/rpc.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

struct launcher_client {
    struct rpc *rpc;
    struct launcher_client_handlers handlers;
    void *argument;
    uint32_t last_tag;
};

enum status launcher_client_inherited(int *ret_fd)
{
    const char *text = getenv(CHANNEL_ENVIRONMENT);
    char *end;
    long fd;
    int type;
    socklen_t size = sizeof type;

    if (!text || !*text) {
        return STATUS_NOT_FOUND;
    }
    fd = strtol(text, &end, 10);
    if (*end || fd < 3 || fd > 1024 ||
        getsockopt((int)fd, SOL_SOCKET, SO_TYPE, &type, &size) != 0 || type != SOCK_SEQPACKET ||
        fcntl((int)fd, F_SETFD, FD_CLOEXEC) != 0) {
        return STATUS_NOT_FOUND;
    }
    *ret_fd = (int)fd;
    return STATUS_OK;
}

unsigned launcher_client_guest_version(void)
{
    const char *text = getenv(AGENT_VERSION_ENVIRONMENT);
    const unsigned long version = text ? strtoul(text, NULL, 10) : 0;

    if (version < GUEST_VERSION_SETUP) {
        return GUEST_VERSION_FIRST;
    }
    return version < GUEST_VERSION_LATEST ? (unsigned)version : GUEST_VERSION_LATEST;
}

unsigned launcher_client_health_version(void)
{
    const char *text = getenv(AGENT_HEALTH_ENVIRONMENT);
    const unsigned long version = text ? strtoul(text, NULL, 10) : 0;

    return version < AGENT_HEALTH_VERSION ? (unsigned)version : AGENT_HEALTH_VERSION;
}

static struct launcher_reply reply_of(enum status status, const struct refusal *refusal)
{
    static const struct refusal nothing;
    struct launcher_reply reply = {.status = status, .refusal = refusal ? refusal : &nothing};

    for (unsigned i = 0; i < VM_FD_COUNT; i++) {
        reply.fds[i] = -1;
    }
    return reply;
}

/* False if they are not a VM's. */
static bool fds_take(struct channel_message *message, int ret_fds[VM_FD_COUNT])
{
    if (message->fd_count != VM_FD_COUNT_FIRST && message->fd_count != VM_FD_DISK &&
        message->fd_count != VM_FD_COUNT) {
        return false;
    }
    for (unsigned i = 0; i < VM_FD_COUNT; i++) {
        ret_fds[i] = i < message->fd_count ? message->fds[i] : -1;
    }
    message->fd_count = 0;
    return true;
}

void launcher_client_close(struct launcher_client *client)
{
    if (client) {
        rpc_close(client->rpc);
        free(client);
    }
}

static void on_failed(const struct rpc_call *call, enum status status)
{
    const struct launcher_reply reply = reply_of(status, NULL);

    ((launcher_on_reply)call->callback)(call->argument, &reply);
}

static void on_end(void *argument, enum status status)
{
    const struct launcher_client *client = argument;

    if (client->handlers.on_closed) {
        client->handlers.on_closed(client->argument, status);
    }
}

static enum status take_answer(struct launcher_client *client, const struct launcher_notice *notice,
                               struct channel_message *message)
{
    struct launcher_reply reply = reply_of(notice->status, &notice->refusal);
    struct rpc_call call;

    if (!rpc_take_call(client->rpc, notice->tag, &call)) {
        return STATUS_MALFORMED;
    }
    if (!call.callback) {
        return STATUS_OK;
    }
    if (message->fd_count == 1 &&
        (call.kind == LAUNCHER_INSPECT || call.kind == LAUNCHER_MONITOR ||
         call.kind == LAUNCHER_SWITCHES || call.kind == LAUNCHER_TOKEN_PORT)) {
        reply.fds[0] = fd_take(&message->fds[0]);
    } else if (message->fd_count != 0 && !fds_take(message, reply.fds)) {
        on_failed(&call, STATUS_MALFORMED);
        return STATUS_MALFORMED;
    }
    reply.reset_count = notice->reset_count;
    ((launcher_on_reply)call.callback)(call.argument, &reply);
    return STATUS_OK;
}

static enum status on_message(void *argument, struct channel_message *message)
{
    struct launcher_client *client = argument;
    struct launcher_notice notice;
    int fds[VM_FD_COUNT];

    TRY(launcher_notice_parse((struct view){message->data, message->size}, &notice));
    switch (notice.kind) {
    case LAUNCHER_ANSWER:
        return take_answer(client, &notice, message);
    case LAUNCHER_INVENTORY:
        if (!client->handlers.on_inventory) {
            return STATUS_OK;
        }
        if (!fds_take(message, fds)) {
            return STATUS_MALFORMED;
        }
        client->handlers.on_inventory(client->argument, &notice, fds);
        return STATUS_OK;
    case LAUNCHER_STATE:
    case LAUNCHER_GONE:
        if (client->handlers.on_notice) {
            client->handlers.on_notice(client->argument, &notice);
        }
        return STATUS_OK;
    }
    return STATUS_MALFORMED;
}

void launcher_client_request(struct launcher_client *client, struct launcher_request *request,
                             const int *fds, launcher_on_reply on_reply, void *argument)
{
    OWN(bytes) struct bytes message = {0};
    enum status status;

    request->tag = ++client->last_tag;
    request->knows_setup = launcher_client_guest_version() >= GUEST_VERSION_SETUP;
    status = launcher_request_encode(request, &message);
    if (status == STATUS_OK) {
        status =
            rpc_send(client->rpc, bytes_view(&message), fds, launcher_request_fd_count(request));
    }
    rpc_add_call(
        client->rpc,
        (struct rpc_call){request->tag, request->kind, client, (void (*)(void))on_reply, argument},
        status);
}

void launcher_client_forget(struct launcher_client *client, const void *argument)
{
    rpc_forget(client->rpc, client, argument);
}

enum status launcher_client_open(struct uv_loop_s *loop, int fd,
                                 const struct launcher_client_handlers *handlers, void *argument,
                                 struct launcher_client **ret_client)
{
    struct launcher_client *client = calloc(1, sizeof *client);

    if (!client || rpc_open(loop, fd, (struct rpc_handlers){on_message, on_failed, on_end}, client,
                            &client->rpc) != STATUS_OK) {
        free(client);
        return STATUS_IO;
    }
    client->handlers = *handlers;
    client->argument = argument;
    *ret_client = client;
    return STATUS_OK;
}
