#include "nodeagent/health/monitor_client.h"

#include "nodeagent/rpc/rpc.h"

#include <stdlib.h>
#include <unistd.h>

struct monitor_client {
    struct rpc *rpc;
    monitor_on_answer on_answer;
    void *argument;
    bool is_answer_due;
    unsigned look_count; /* for which registers were sent in this scan */
};

static enum status on_message(void *argument, struct channel_message *message)
{
    struct monitor_client *client = argument;
    struct monitor_answer answer;

    if (!TAKE(client->is_answer_due) || message->fd_count != 0) {
        return STATUS_MALFORMED;
    }
    TRY(monitor_answer_parse((struct view){message->data, message->size}, &answer));
    /* The guest is paused each time that the monitor wants its registers. */
    if (answer.kind == MONITOR_WANTS_REGISTERS && client->look_count >= SCAN_LOOK_COUNT_MAX) {
        return STATUS_MALFORMED;
    }
    client->on_answer(client->argument, &answer);
    return STATUS_OK;
}

static void on_end(void *argument, UNUSED enum status status)
{
    const struct monitor_client *client = argument;

    client->on_answer(client->argument, NULL);
}

enum status monitor_client_send(struct monitor_client *client,
                                const struct monitor_request *request, int fd)
{
    OWN(bytes) struct bytes message = {0};

    TRY(monitor_request_encode(request, &message));
    client->is_answer_due = request->kind != MONITOR_SETUP;
    client->look_count = request->kind == MONITOR_REGISTERS ? client->look_count + 1 : 1;
    return rpc_send(client->rpc, bytes_view(&message), &fd, fd >= 0);
}

enum status monitor_client_open(struct uv_loop_s *loop, int fd, monitor_on_answer on_answer,
                                void *argument, struct monitor_client **ret_client)
{
    struct monitor_client *client = calloc(1, sizeof *client);

    if (!client || rpc_open(loop, fd, (struct rpc_handlers){on_message, NULL, on_end}, client,
                            &client->rpc) != STATUS_OK) {
        (void)close(fd);
        free(client);
        return STATUS_IO;
    }
    client->on_answer = on_answer;
    client->argument = argument;
    *ret_client = client;
    return STATUS_OK;
}

void monitor_client_close(struct monitor_client *client)
{
    if (client) {
        rpc_close(client->rpc);
        free(client);
    }
}
