#include "nodeagent/net/port_client.h"

#include "nodeagent/launcher/channel.h"

#include "lib/base/log.h"
#include "lib/base/table.h"
#include "lib/crypto/entropy.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <string.h>
#include <uv.h>

enum {
    REPEAT_MS = 2000,      /* until a request without an answer is sent again */
    ANSWERS_AT_ONCE = 256, /* before the loop's other work has its turn */
};
#define SILENT "the node's service for network cards does not answer"

_Static_assert((int)LAUNCHER_FDS_MAX >= (int)GUEST_CARD_COUNT_MAX, "all taps go in one message");

struct port_client {
    uv_poll_t poll;
    int fd;
    struct channel_message message;
    uint64_t life; /* of the tccp-port that spoke last; 0: none has */
    uint64_t last_tag;
    uint64_t served_count; /* requests that were answered with taps */
    struct table handles;  /* struct port_cards, by tag */
};

struct port_cards {
    struct port_client *client;
    struct port_events events;
    struct port_request request; /* PORT_MAKE until the taps are there */
    struct timer *timer;         /* runs while an answer is due */
    unsigned unanswered;         /* requests in a row */
    uint64_t served_count;       /* the client's, when it looked last */
    bool is_refused, has_told;
    struct port_status told;
};

/* What cannot be sent now is sent again like what got no answer. */
static void request_send(struct port_client *client, struct port_request *request)
{
    OWN(bytes) struct bytes bytes = {0};
    enum status status;

    request->life = client->life;
    status = port_request_build(request, &bytes);
    if (status == STATUS_OK) {
        status = channel_send(client->fd, bytes_view(&bytes), NULL, 0);
    }
    if (status != STATUS_OK) {
        log_event(LOG_WARNING, "port-not-asked", "status=\"%s\"", status_text(status));
    }
}

static void cards_ask(struct port_cards *cards)
{
    request_send(cards->client, &cards->request);
    if (!timer_is_running(cards->timer)) {
        timer_start(cards->timer, REPEAT_MS);
    }
}

/* The handle may be gone afterwards. */
static void cards_tell(struct port_cards *cards, struct port_status status)
{
    if (!cards->has_told || !port_status_equal(&status, &cards->told)) {
        cards->has_told = true;
        cards->told = status;
        cards->events.on_status(cards->events.argument, status.allow_number, status.problem);
    }
}

/* The handle may be gone afterwards. */
static void cards_refuse(struct port_cards *cards, const char *why)
{
    const struct refusal refusal = refusal_make(REFUSAL_CARD, "%s", why);

    cards->is_refused = true;
    timer_stop(cards->timer);
    cards->events.on_taps(cards->events.argument, NULL, &refusal);
}

/* Requests are counted, not the time: an agent that was held up itself blames nobody. Nor is a
 * tccp-port silent that makes the taps of those who asked before. */
static void on_silence(void *argument)
{
    struct port_cards *cards = argument;
    bool is_overdue;

    cards->unanswered += cards->served_count == cards->client->served_count;
    cards->served_count = cards->client->served_count;
    is_overdue = cards->unanswered >= PORT_PATIENCE_MS / REPEAT_MS;
    if (is_overdue && cards->request.kind == PORT_MAKE) {
        cards_refuse(cards, SILENT);
        return;
    }
    cards_ask(cards);
    if (is_overdue) {
        cards_tell(cards, (struct port_status){cards->told.allow_number, SILENT});
    }
}

static void taps_take(struct port_cards *cards, const struct port_answer *answer)
{
    struct port_client *client = cards->client;
    int taps[GUEST_CARD_COUNT_MAX];

    memcpy(taps, client->message.fds, cards->request.card_count * sizeof *taps);
    client->message.fd_count = 0;
    client->served_count++;
    cards->request.kind = PORT_KEEP;
    cards->unanswered = 0;
    timer_stop(cards->timer);
    if (answer->status.allow_number != cards->request.allow_number) {
        cards_ask(cards);
    }
    cards->events.on_taps(cards->events.argument, taps, NULL);
    cards = table_find(&client->handles, &answer->tag);
    if (cards) {
        cards_tell(cards, answer->status);
    }
}

static void status_take(struct port_cards *cards, const struct port_status *status)
{
    cards->unanswered = 0;
    /* Of a problem tccp-port reports the end by itself. */
    if (status->allow_number == cards->request.allow_number || status->problem[0]) {
        timer_stop(cards->timer);
    } else if (!timer_is_running(cards->timer)) {
        timer_start(cards->timer, REPEAT_MS);
    }
    cards_tell(cards, *status);
}

/* A new tccp-port knows of no VM. */
static void life_take(struct port_client *client, uint64_t life)
{
    struct port_cards *cards;
    size_t cursor = 0;

    client->life = life;
    while ((cards = table_next(&client->handles, &cursor))) {
        if (!cards->is_refused) {
            cards_ask(cards);
        }
    }
}

static void answer_take(struct port_client *client, const struct port_answer *answer)
{
    struct port_cards *cards = table_find(&client->handles, &answer->tag);
    const bool is_making = cards && !cards->is_refused && cards->request.kind == PORT_MAKE;

    switch (answer->kind) {
    case PORT_HELLO:
        if (answer->life != client->life) {
            life_take(client, answer->life);
        }
        break;
    case PORT_TAPS:
        if (is_making && client->message.fd_count == cards->request.card_count) {
            taps_take(cards, answer);
        }
        break;
    case PORT_REFUSED:
        if (is_making) {
            cards_refuse(cards, answer->status.problem);
        }
        break;
    case PORT_STATUS:
        if (cards && cards->request.kind == PORT_KEEP) {
            status_take(cards, &answer->status);
        }
        break;
    }
}

static void on_readable(uv_poll_t *poll, UNUSED int error, UNUSED int events)
{
    struct port_client *client = poll->data;

    for (unsigned i = 0; i < ANSWERS_AT_ONCE; i++) {
        struct channel_message *message = &client->message;
        enum status status = channel_receive(client->fd, message);
        struct port_answer answer;

        if (status == STATUS_BUSY) {
            return;
        }
        /* Only without a launcher, which the agent does not outlive. */
        if (status == STATUS_CLOSED) {
            (void)uv_poll_stop(poll);
            return;
        }
        if (status == STATUS_OK) {
            status = port_answer_parse((struct view){message->data, message->size}, &answer);
        }
        if (status == STATUS_OK) {
            answer_take(client, &answer);
        } else {
            log_event(LOG_WARNING, "port-not-understood", "status=\"%s\"", status_text(status));
        }
        /* Taps that nobody waits for end here. */
        channel_message_close_fds(message);
    }
}

enum status port_client_new(struct uv_loop_s *loop, int fd, struct port_client **ret_client)
{
    OWN(channel_message) struct channel_message message = {0};
    struct port_client *client;

    TRY(channel_message_new(&message));
    client = calloc(1, sizeof *client);
    if (!client) {
        return STATUS_NO_MEMORY;
    }
    if (uv_poll_init(loop, &client->poll, fd) != 0) {
        free(client);
        return STATUS_IO;
    }
    client->poll.data = client;
    client->fd = fd;
    client->message = TAKE(message);
    entropy_fill(&client->last_tag, sizeof client->last_tag);
    TABLE_INIT(&client->handles, struct port_cards, request.tag);
    (void)uv_poll_start(&client->poll, UV_READABLE, on_readable);
    request_send(client, &(struct port_request){.kind = PORT_ASK_HELLO});
    *ret_client = client;
    return STATUS_OK;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void port_client_free(struct port_client *client)
{
    if (client) {
        ASSERT(client->handles.count == 0);
        table_free(&client->handles);
        channel_message_free(&client->message);
        uv_close((uv_handle_t *)&client->poll, on_closed);
    }
}

enum status port_cards_new(struct port_client *client, const struct port_plan *plan,
                           const struct port_events *events, struct port_cards **ret_cards)
{
    struct port_cards *cards;

    ASSERT(plan->card_count > 0 && plan->card_count <= GUEST_CARD_COUNT_MAX);
    cards = calloc(1, sizeof *cards);
    if (!cards || timer_new(client->poll.loop, on_silence, cards, &cards->timer) != STATUS_OK) {
        free(cards);
        return STATUS_NO_MEMORY;
    }
    cards->client = client;
    cards->events = *events;
    cards->served_count = client->served_count;
    cards->request = (struct port_request){.kind = plan->has_taps ? PORT_KEEP : PORT_MAKE,
                                           .tag = ++client->last_tag,
                                           .card_count = plan->card_count,
                                           .firewall = *plan->firewall,
                                           .allow_number = plan->allow_number};
    memcpy(cards->request.cards, plan->cards, plan->card_count * sizeof *plan->cards);
    table_insert(&client->handles, cards);
    cards_ask(cards);
    *ret_cards = cards;
    return STATUS_OK;
}

void port_cards_allow(struct port_cards *cards, const struct firewall *firewall,
                      uint64_t allow_number)
{
    if (allow_number > cards->request.allow_number) {
        cards->request.firewall = *firewall;
        cards->request.allow_number = allow_number;
        if (cards->request.kind == PORT_KEEP) {
            cards_ask(cards);
        }
    }
}

void port_cards_free(struct port_cards *cards)
{
    if (cards) {
        (void)table_remove(&cards->client->handles, &cards->request.tag);
        timer_free(cards->timer);
        free(cards);
    }
}
