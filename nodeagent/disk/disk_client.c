#include "nodeagent/disk/disk_client.h"

#include "lib/crypto/entropy.h"
#include "nodeagent/launcher/channel.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

struct waiting {
    struct waiting *next;
    uint64_t tag;
    enum status unsent; /* why it never left; STATUS_OK: it did */
    disk_on_answer on_answer;
    void *argument;
};

struct disk_client {
    uv_poll_t poll;
    uv_timer_t timer; /* answers from the loop what could not be sent */
    int fd;
    void (*on_closed)(void *argument);
    void *argument;
    uint64_t last_tag; /* begins anywhere: no earlier agent has used the same */
    struct waiting *first, **end;
    struct channel_message message;
    unsigned handles_open;
    bool is_closing, has_ended;
};

static struct waiting waiting_take(struct disk_client *client)
{
    const struct waiting waiting = *client->first;

    free(client->first);
    client->first = waiting.next;
    if (!client->first) {
        client->end = &client->first;
    }
    return waiting;
}

/* The loop calls this after whatever callback closed the client has returned. */
static void on_handle_closed(uv_handle_t *handle)
{
    struct disk_client *client = handle->data;

    if (--client->handles_open > 0) {
        return;
    }
    while (client->first) {
        (void)waiting_take(client);
    }
    channel_message_free(&client->message);
    free(client);
}

void disk_client_close(struct disk_client *client)
{
    if (!client || client->is_closing) {
        return;
    }
    client->is_closing = true;
    uv_close((uv_handle_t *)&client->poll, on_handle_closed);
    uv_close((uv_handle_t *)&client->timer, on_handle_closed);
    (void)close(client->fd);
}

static void first_answer(struct disk_client *client, const struct disk_reply *reply)
{
    const struct waiting waiting = waiting_take(client);
    const struct disk_answer answer = {reply->copy, reply->status, &reply->refusal, reply->state,
                                       reply->problem};

    if (waiting.on_answer) {
        waiting.on_answer(waiting.argument, &answer);
    }
}

/* Those at the head of the line for which no reply will come. */
static void hopeless_answer(struct disk_client *client)
{
    /* Not those that the callbacks add: one that asks again would never let the loop go on. */
    const uint64_t last_tag = client->last_tag;
    bool was_last = false;

    while (!was_last && !client->is_closing && client->first &&
           (client->has_ended || client->first->unsent != STATUS_OK)) {
        const struct disk_reply reply = {.status = client->has_ended ? STATUS_CLOSED
                                                                     : client->first->unsent};

        was_last = client->first->tag == last_tag;
        first_answer(client, &reply);
    }
}

static void on_timer(uv_timer_t *timer)
{
    hopeless_answer(timer->data);
}

static enum status reply_take(struct disk_client *client)
{
    struct channel_message *message = &client->message;
    enum status status = channel_receive(client->fd, message);
    struct disk_reply reply;

    /* Of a store that left requests unread, the end is told once before its last replies. */
    if (status == STATUS_CLOSED) {
        status = channel_receive(client->fd, message);
    }
    TRY(status);
    channel_message_close_fds(message);
    TRY(disk_reply_parse((struct view){message->data, message->size}, &reply));
    hopeless_answer(client);
    if (!client->is_closing && client->first && client->first->tag == reply.tag) {
        first_answer(client, &reply);
    }
    return STATUS_OK;
}

static void on_readable(uv_poll_t *poll, int error, UNUSED int events)
{
    struct disk_client *client = poll->data;
    enum status status = STATUS_OK;

    while (status == STATUS_OK && !client->is_closing) {
        status = reply_take(client);
    }
    if (client->is_closing) {
        return;
    }
    /* A store that talks nonsense is as good as none. */
    client->has_ended = status != STATUS_BUSY || error < 0;
    if (client->has_ended) {
        (void)uv_poll_stop(poll);
    }
    hopeless_answer(client);
    if (client->has_ended && !client->is_closing && client->on_closed) {
        client->on_closed(client->argument);
    }
}

enum status disk_client_open(struct uv_loop_s *loop, int fd, void (*on_closed)(void *argument),
                             void *argument, struct disk_client **ret_client)
{
    OWN(channel_message) struct channel_message message = {0};
    struct disk_client *client;

    TRY(channel_message_new(&message));
    client = calloc(1, sizeof *client);
    if (!client) {
        return STATUS_NO_MEMORY;
    }
    if (uv_poll_init(loop, &client->poll, fd) != 0) {
        free(client);
        return STATUS_IO;
    }
    ASSERT(uv_timer_init(loop, &client->timer) == 0);
    client->poll.data = client->timer.data = client;
    client->handles_open = 2;
    client->fd = fd;
    client->on_closed = on_closed;
    client->argument = argument;
    client->end = &client->first;
    client->message = TAKE(message);
    entropy_fill(&client->last_tag, sizeof client->last_tag);
    (void)uv_poll_start(&client->poll, UV_READABLE, on_readable);
    *ret_client = client;
    return STATUS_OK;
}

static enum status request_send(struct disk_client *client, const struct disk_request *request,
                                const int *fds)
{
    OWN(secret) struct secret message = {0};

    if (client->has_ended) {
        return STATUS_CLOSED;
    }
    TRY(disk_request_encode(request, &message));
    return channel_send(client->fd, secret_view(&message), fds,
                        disk_request_fd_count(request->kind));
}

static void ask(struct disk_client *client, struct disk_request request, const int *fds,
                disk_on_answer on_answer, void *argument)
{
    struct waiting *waiting = malloc(sizeof *waiting);

    /* Without these few bytes nobody could be told of anything. */
    ASSERT(waiting && !client->is_closing);
    request.tag = ++client->last_tag;
    *waiting = (struct waiting){.tag = request.tag,
                                .unsent = request_send(client, &request, fds),
                                .on_answer = on_answer,
                                .argument = argument};
    *client->end = waiting;
    client->end = &waiting->next;
    if (waiting->unsent != STATUS_OK) {
        (void)uv_timer_start(&client->timer, on_timer, 1, 0);
    }
}

void disk_client_setup(struct disk_client *client, const struct disk_setup *setup,
                       disk_on_answer on_answer, void *argument)
{
    const struct disk_request request = {
        .kind = DISK_REQUEST_SETUP,
        .size = setup->size,
        .state = setup->remembered ? *setup->remembered : (struct disk_state){0},
        .is_incoming = !setup->remembered,
        .key = setup->key,
    };
    int fds[DISK_SETUP_FD_COUNT];

    memcpy(fds, setup->files, sizeof setup->files);
    fds[DISK_SETUP_FD_NBD] = setup->nbd_fd;
    ask(client, request, fds, on_answer, argument);
}

void disk_client_run(struct disk_client *client, const struct disk_state *state, uint64_t size,
                     disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_RUN, .size = size, .state = *state},
        NULL, on_answer, argument);
}

void disk_client_note(struct disk_client *client, disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_NOTE}, NULL, on_answer, argument);
}

void disk_client_release(struct disk_client *client, disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_RELEASE}, NULL, on_answer, argument);
}

void disk_client_copy(struct disk_client *client, const int files[STORE_FILE_COUNT],
                      disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_COPY}, files, on_answer, argument);
}

void disk_client_look(struct disk_client *client, disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_LOOK}, NULL, on_answer, argument);
}

void disk_client_cut(struct disk_client *client, disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_CUT}, NULL, on_answer, argument);
}

void disk_client_cancel(struct disk_client *client, disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_CANCEL}, NULL, on_answer, argument);
}

void disk_client_add(struct disk_client *client, uint64_t number, const int files[STORE_FILE_COUNT],
                     disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_ADD, .number = number}, files, on_answer,
        argument);
}

void disk_client_send(struct disk_client *client, int fd, struct view key, disk_on_answer on_answer,
                      void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_SEND, .key = key}, &fd, on_answer,
        argument);
}

void disk_client_receive(struct disk_client *client, int fd, struct view key,
                         disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_RECEIVE, .key = key}, &fd, on_answer,
        argument);
}

void disk_client_forget(struct disk_client *client, const void *argument)
{
    for (struct waiting *waiting = client->first; waiting; waiting = waiting->next) {
        if (waiting->argument == argument) {
            waiting->on_answer = NULL;
        }
    }
}
