#include "nodeagent/net/port_client.h"

#include "nodeagent/rpc/rpc.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/table.h"
#include "lib/crypto/entropy.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <string.h>

enum { REPEAT_MS = 2000 }; /* until a request without an answer is sent again */
#define SILENT "the node's service for NICs does not answer"

_Static_assert((int)LAUNCHER_FDS_MAX >= (int)GUEST_CARD_COUNT_MAX, "all taps go in one message");

struct port_client {
    struct uv_loop_s *loop;
    struct rpc *rpc;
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
        status = rpc_send(client->rpc, bytes_view(&bytes), NULL, 0);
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

static void taps_take(struct port_cards *cards, const struct port_answer *answer,
                      struct channel_message *message)
{
    struct port_client *client = cards->client;

    message->fd_count = 0;
    client->served_count++;
    cards->request.kind = PORT_KEEP;
    cards->unanswered = 0;
    timer_stop(cards->timer);
    if (answer->status.allow_number != cards->request.allow_number) {
        cards_ask(cards);
    }
    cards->events.on_taps(cards->events.argument, message->fds, NULL);
    cards = table_find(&client->handles, &answer->tag);
    if (cards) {
        cards_tell(cards, answer->status);
    }
}

static void status_take(struct port_cards *cards, const struct port_status *status)
{
    cards->unanswered = 0;
    /* Of a problem tccp-port reports the end by itself. */
    if (status->allow_number >= cards->request.allow_number || status->problem[0]) {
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

static void answer_take(struct port_client *client, const struct port_answer *answer,
                        struct channel_message *message)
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
        if (is_making && message->fd_count == cards->request.card_count) {
            taps_take(cards, answer, message);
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

static enum status on_message(void *argument, struct channel_message *message)
{
    struct port_answer answer;
    const enum status status =
        port_answer_parse((struct view){message->data, message->size}, &answer);

    if (status == STATUS_OK) {
        answer_take(argument, &answer, message);
    } else {
        log_event(LOG_WARNING, "port-not-understood", "status=\"%s\"", status_text(status));
    }
    /* The socket outlives each tccp-port, and ends only with the launcher. */
    return STATUS_OK;
}

enum status port_client_new(struct uv_loop_s *loop, int fd, struct port_client **ret_client)
{
    struct port_client *client = calloc(1, sizeof *client);
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);

    if (!client || copy < 0 ||
        rpc_open(loop, copy, (struct rpc_handlers){.on_message = on_message}, client,
                 &client->rpc) != STATUS_OK) {
        fd_close(&copy);
        free(client);
        return STATUS_IO;
    }
    client->loop = loop;
    entropy_fill(&client->last_tag, sizeof client->last_tag);
    TABLE_INIT(&client->handles, struct port_cards, request.tag);
    request_send(client, &(struct port_request){.kind = PORT_ASK_HELLO});
    *ret_client = client;
    return STATUS_OK;
}

void port_client_free(struct port_client *client)
{
    if (client) {
        ASSERT(client->handles.count == 0);
        table_free(&client->handles);
        rpc_close(client->rpc);
        free(client);
    }
}

enum status port_cards_new(struct port_client *client, const struct port_plan *plan,
                           const struct port_events *events, struct port_cards **ret_cards)
{
    struct port_cards *cards;

    ASSERT(plan->card_count > 0 && plan->card_count <= GUEST_CARD_COUNT_MAX);
    cards = calloc(1, sizeof *cards);
    if (!cards || timer_new(client->loop, on_silence, cards, &cards->timer) != STATUS_OK) {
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
