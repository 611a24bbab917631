#include "nodeagent/disk/disk_client.h"

#include "lib/crypto/entropy.h"
#include "nodeagent/launcher/channel.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

struct waiting {
    struct waiting *next;
    const struct disk_client *client; /* who asked */
    enum disk_request_kind kind;
    uint64_t tag;
    enum status unsent; /* why it never left; STATUS_OK: it did */
    disk_on_answer on_answer;
    void *argument;
};

/* The socket, which the clients of one tccp-disk share. */
struct line {
    uv_poll_t poll;
    uv_timer_t timer; /* answers from the loop what could not be sent */
    int fd;
    void (*on_closed)(void *argument);
    void *argument;
    uint64_t last_tag; /* begins anywhere: no earlier agent has used the same */
    struct waiting *first, **end;
    struct channel_message message;
    unsigned handles_open, client_count;
    bool is_closing, has_ended;
};

struct disk_client {
    struct line *line;
    struct digest disk; /* zeroes: the first */
};

static struct waiting waiting_take(struct line *line)
{
    const struct waiting waiting = *line->first;

    free(line->first);
    line->first = waiting.next;
    if (!line->first) {
        line->end = &line->first;
    }
    return waiting;
}

/* The loop calls this after whatever callback closed the line has returned. */
static void on_handle_closed(uv_handle_t *handle)
{
    struct line *line = handle->data;

    if (--line->handles_open > 0) {
        return;
    }
    while (line->first) {
        (void)waiting_take(line);
    }
    channel_message_free(&line->message);
    free(line);
}

static void line_close(struct line *line)
{
    line->is_closing = true;
    uv_close((uv_handle_t *)&line->poll, on_handle_closed);
    uv_close((uv_handle_t *)&line->timer, on_handle_closed);
    (void)close(line->fd);
}

static void first_answer(struct line *line, const struct disk_reply *reply)
{
    const struct waiting waiting = waiting_take(line);
    struct disk_answer answer = {reply->copy,  reply->status,  &reply->refusal,
                                 reply->state, reply->problem, &reply->seconds};

    if ((waiting.kind == DISK_REQUEST_LIST || waiting.kind == DISK_REQUEST_CUT_ALL) &&
        answer.status == STATUS_MALFORMED) {
        answer.status = STATUS_UNSUPPORTED;
    }
    if (waiting.on_answer) {
        waiting.on_answer(waiting.argument, &answer);
    }
}

/* Those at the head of the line for which no reply will come. */
static void hopeless_answer(struct line *line)
{
    /* Not those that the callbacks add: one that asks again would never let the loop go on. */
    const uint64_t last_tag = line->last_tag;
    bool was_last = false;

    while (!was_last && !line->is_closing && line->first &&
           (line->has_ended || line->first->unsent != STATUS_OK)) {
        const struct disk_reply reply = {.status =
                                             line->has_ended ? STATUS_CLOSED : line->first->unsent};

        was_last = line->first->tag == last_tag;
        first_answer(line, &reply);
    }
}

static void on_timer(uv_timer_t *timer)
{
    hopeless_answer(timer->data);
}

static enum status reply_take(struct line *line)
{
    struct channel_message *message = &line->message;
    enum status status = channel_receive(line->fd, message);
    struct disk_reply reply;

    /* Of a store that left requests unread, the end is told once before its last replies. */
    if (status == STATUS_CLOSED) {
        status = channel_receive(line->fd, message);
    }
    TRY(status);
    channel_message_close_fds(message);
    TRY(disk_reply_parse((struct view){message->data, message->size}, &reply));
    hopeless_answer(line);
    if (!line->is_closing && line->first && line->first->tag == reply.tag) {
        first_answer(line, &reply);
    }
    return STATUS_OK;
}

static void on_readable(uv_poll_t *poll, int error, UNUSED int events)
{
    struct line *line = poll->data;
    enum status status = STATUS_OK;

    while (status == STATUS_OK && !line->is_closing) {
        status = reply_take(line);
    }
    if (line->is_closing) {
        return;
    }
    /* A store that talks nonsense is as good as none. */
    line->has_ended = status != STATUS_BUSY || error < 0;
    if (line->has_ended) {
        (void)uv_poll_stop(poll);
    }
    hopeless_answer(line);
    if (line->has_ended && !line->is_closing && line->on_closed) {
        line->on_closed(line->argument);
    }
}

static enum status line_open(struct uv_loop_s *loop, int fd, struct line **ret_line)
{
    OWN(channel_message) struct channel_message message = {0};
    struct line *line;

    TRY(channel_message_new(&message));
    line = calloc(1, sizeof *line);
    if (!line) {
        return STATUS_NO_MEMORY;
    }
    if (uv_poll_init(loop, &line->poll, fd) != 0) {
        free(line);
        return STATUS_IO;
    }
    ASSERT(uv_timer_init(loop, &line->timer) == 0);
    line->poll.data = line->timer.data = line;
    line->handles_open = 2;
    line->fd = fd;
    line->end = &line->first;
    line->message = TAKE(message);
    entropy_fill(&line->last_tag, sizeof line->last_tag);
    (void)uv_poll_start(&line->poll, UV_READABLE, on_readable);
    *ret_line = line;
    return STATUS_OK;
}

enum status disk_client_open(struct uv_loop_s *loop, int fd, void (*on_closed)(void *argument),
                             void *argument, struct disk_client **ret_client)
{
    struct disk_client *client = calloc(1, sizeof *client);
    const enum status status = client ? line_open(loop, fd, &client->line) : STATUS_NO_MEMORY;

    if (status != STATUS_OK) {
        free(client);
        return status;
    }
    client->line->on_closed = on_closed;
    client->line->argument = argument;
    client->line->client_count = 1;
    *ret_client = client;
    return STATUS_OK;
}

enum status disk_client_open_second(struct disk_client *other, const struct digest *id,
                                    struct disk_client **ret_client)
{
    struct disk_client *client = malloc(sizeof *client);

    ASSERT(!digest_is_zero(id));
    if (!client) {
        return STATUS_NO_MEMORY;
    }
    *client = (struct disk_client){other->line, *id};
    client->line->client_count++;
    *ret_client = client;
    return STATUS_OK;
}

void disk_client_close(struct disk_client *client)
{
    if (!client) {
        return;
    }
    for (struct waiting *waiting = client->line->first; waiting; waiting = waiting->next) {
        if (waiting->client == client) {
            waiting->client = NULL;
            waiting->on_answer = NULL;
        }
    }
    if (digest_is_zero(&client->disk)) {
        client->line->on_closed = NULL;
    }
    if (--client->line->client_count == 0) {
        line_close(client->line);
    }
    free(client);
}

static enum status request_send(struct line *line, const struct disk_request *request,
                                const int *fds)
{
    OWN(secret) struct secret message = {0};

    if (line->has_ended) {
        return STATUS_CLOSED;
    }
    TRY(disk_request_encode(request, &message));
    return channel_send(line->fd, secret_view(&message), fds, disk_request_fd_count(request->kind));
}

static void ask(struct disk_client *client, struct disk_request request, const int *fds,
                disk_on_answer on_answer, void *argument)
{
    struct waiting *waiting = malloc(sizeof *waiting);
    struct line *line = client->line;

    /* Without these few bytes nobody could be told of anything. */
    ASSERT(waiting);
    request.tag = ++line->last_tag;
    if (request.kind != DISK_REQUEST_LIST) {
        request.disk = client->disk;
    }
    *waiting = (struct waiting){.client = client,
                                .kind = request.kind,
                                .tag = request.tag,
                                .unsent = request_send(line, &request, fds),
                                .on_answer = on_answer,
                                .argument = argument};
    *line->end = waiting;
    line->end = &waiting->next;
    if (waiting->unsent != STATUS_OK) {
        (void)uv_timer_start(&line->timer, on_timer, 1, 0);
    }
}

void disk_client_list(struct disk_client *client, disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_LIST}, NULL, on_answer, argument);
}

void disk_client_drop(struct disk_client *client, disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_DROP}, NULL, on_answer, argument);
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

void disk_client_cut_all(struct disk_client *client, disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_CUT_ALL}, NULL, on_answer, argument);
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
    for (struct waiting *waiting = client->line->first; waiting; waiting = waiting->next) {
        if (waiting->client == client && waiting->argument == argument) {
            waiting->on_answer = NULL;
        }
    }
}
