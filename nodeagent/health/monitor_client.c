#include "nodeagent/health/monitor_client.h"

#include "nodeagent/launcher/channel.h"

#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

struct monitor_client {
    uv_poll_t poll;
    int fd;
    monitor_on_answer on_answer;
    void *argument;
    bool is_answer_due;
    unsigned look_count; /* for which registers were sent in this scan */
};

static enum status answer_receive(const struct monitor_client *client,
                                  struct monitor_answer *ret_answer)
{
    OWN(channel_message) struct channel_message message = {0};

    TRY(channel_message_new(&message));
    TRY(channel_receive(client->fd, &message));
    if (!client->is_answer_due || message.fd_count != 0) {
        return STATUS_MALFORMED;
    }
    TRY(monitor_answer_parse((struct view){message.data, message.size}, ret_answer));
    /* Each time that it wants them the guest stands still. */
    return ret_answer->kind == MONITOR_WANTS_REGISTERS && client->look_count >= SCAN_LOOK_COUNT_MAX
               ? STATUS_MALFORMED
               : STATUS_OK;
}

static void on_poll(uv_poll_t *poll, int poll_status, UNUSED int events)
{
    struct monitor_client *client = poll->data;
    struct monitor_answer answer;
    const enum status status = poll_status < 0 ? STATUS_IO : answer_receive(client, &answer);

    if (status == STATUS_BUSY) {
        return;
    }
    if (status != STATUS_OK) {
        (void)uv_poll_stop(poll);
    }
    client->is_answer_due = false;
    client->on_answer(client->argument, status == STATUS_OK ? &answer : NULL);
}

enum status monitor_client_send(struct monitor_client *client,
                                const struct monitor_request *request, int fd)
{
    OWN(bytes) struct bytes message = {0};

    TRY(monitor_request_encode(request, &message));
    client->is_answer_due = request->kind != MONITOR_SETUP;
    client->look_count = request->kind == MONITOR_REGISTERS ? client->look_count + 1 : 1;
    return channel_send(client->fd, bytes_view(&message), &fd, fd >= 0);
}

enum status monitor_client_open(uv_loop_t *loop, int fd, monitor_on_answer on_answer,
                                void *argument, struct monitor_client **ret_client)
{
    struct monitor_client *client = calloc(1, sizeof *client);

    if (!client || uv_poll_init(loop, &client->poll, fd) != 0) {
        (void)close(fd);
        free(client);
        return STATUS_IO;
    }
    client->poll.data = client;
    client->fd = fd;
    client->on_answer = on_answer;
    client->argument = argument;
    (void)uv_poll_start(&client->poll, UV_READABLE, on_poll);
    *ret_client = client;
    return STATUS_OK;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void monitor_client_close(struct monitor_client *client)
{
    if (client) {
        uv_close((uv_handle_t *)&client->poll, on_closed);
        (void)close(client->fd);
    }
}
