#include "lib/transport/client.h"

#include "lib/transport/timer.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>
#include <uv.h>

enum {
    BACKOFF_BASE_DEFAULT_MS = 50,
    BACKOFF_MAX_DEFAULT_MS = 5000,
    DETAIL_SIZE = 512,
    RIVAL_DOUBLING_MAX = 8,
};

struct client {
    struct client_config config;
    char addresses[CLIENT_ADDRESS_MAX][ADDRESS_TEXT_SIZE];
    char redirect[ADDRESS_TEXT_SIZE]; /* "" or where the last answer sent us */
    char current[ADDRESS_TEXT_SIZE];
    size_t next;                /* among the addresses */
    unsigned failures_in_turn;  /* since the last pause: after one round of all it pauses */
    unsigned failures;          /* in a row */
    unsigned redirects;         /* in a row */
    uint64_t election_until_ms; /* set by the first of them */
    struct backoff backoff;
    struct timer *timer;
    struct connection *connection;
    struct connection *rival; /* dialed while nothing has answered on that one */
    char rival_address[ADDRESS_TEXT_SIZE];
    size_t rival_next;     /* A rival uses up an address's turn only by winning. */
    unsigned rivals_taken; /* since a member last served us */
    unsigned spread_ms;
    uint64_t spread_until_ms;
    uint64_t start_over_until_ms; /* 0 once a member has served us again */
    bool is_open, is_redirecting, is_closing;
    bool is_hinted;         /* current is from a redirection */
    bool has_served;        /* the connection, or the last one, and no attempt was made since */
    bool is_paused, is_due; /* due: the next attempt waits for the end of the pause */
};

static void attempt(struct client *client);
static void rival_dial(struct client *client);

static void on_timer(void *argument)
{
    struct client *client = argument;

    if (client->connection) {
        rival_dial(client);
    } else if (client->is_paused) {
        client->is_due = true;
    } else {
        attempt(client);
    }
}

static unsigned patience_ms(const struct client *client)
{
    return client->config.patience_ms ? client->config.patience_ms(client->config.argument)
                                      : UINT_MAX;
}

/* The backoff of a client that starts over can be longer than the time that it has left. */
static unsigned pause_max_ms(const struct client *client)
{
    const uint64_t now_ms = time_boot_ms();

    if (now_ms >= client->start_over_until_ms) {
        return patience_ms(client);
    }
    return (unsigned)MIN(patience_ms(client),
                         (client->start_over_until_ms - now_ms) / 2 + BACKOFF_BASE_DEFAULT_MS);
}

static void pause_then_attempt(struct client *client)
{
    const unsigned pause_ms = backoff_next_ms(&client->backoff), most_ms = pause_max_ms(client);

    if (time_boot_ms() < client->election_until_ms) {
        backoff_reset(&client->backoff);
    }
    client->failures_in_turn = 0;
    timer_start(client->timer, pause_ms < most_ms ? pause_ms : most_ms);
}

/* Weak randomness costs spread, nothing else. */
static uint32_t random_u32(void)
{
    uint32_t random = 0;

    (void)!getrandom(&random, sizeof random, GRND_NONBLOCK);
    return random;
}

static uint64_t spread_of(const struct client *client)
{
    uint64_t now_ms = time_boot_ms(), until_ms = client->spread_until_ms;
    uint64_t left_ms = until_ms > now_ms ? until_ms - now_ms : 0;

    return until_ms == 0 || client->spread_ms < left_ms ? client->spread_ms : left_ms;
}

/* The next attempt has no reason to wait but that others may begin one at the same moment. */
static void attempt_soon(struct client *client)
{
    uint64_t delay_ms = client->has_served ? spread_of(client) * random_u32() >> 32 : 0;

    client->has_served = false;
    timer_start(client->timer, delay_ms);
}

static void go_on(struct client *client)
{
    /* Another member may serve at once; only when none did is waiting of use. */
    if (client->redirect[0] || client->failures_in_turn < client->config.address_count) {
        attempt_soon(client);
    } else {
        pause_then_attempt(client);
    }
}

static void fail(struct client *client, enum status reason, const char *detail)
{
    char text[DETAIL_SIZE];
    bool is_final;

    client->failures_in_turn++;
    client->failures++;
    is_final = client->config.attempt_max > 0 && client->failures >= client->config.attempt_max;
    if (strstr(detail, client->current)) {
        (void)snprintf(text, sizeof text, "%s", detail);
    } else {
        (void)snprintf(text, sizeof text, "%s: %s", client->current, detail);
    }
    if (!is_final) {
        go_on(client);
    }
    client->config.callbacks.on_failure(client, client->config.argument, reason, text, is_final);
}

static void connection_give_up(struct connection *connection)
{
    if (connection) {
        connection_disown(connection);
        connection_abort(connection, STATUS_OK, "another member is asked");
    }
}

/* The timer runs for the next rival only while there is a connection. */
static void race_end(struct client *client)
{
    connection_give_up(TAKE(client->rival));
    timer_stop(client->timer);
}

/* Before either is believed: only one handshake at a time comes to the caller's verify(). */
static void on_answer(struct connection *connection, void *argument)
{
    struct client *client = argument;

    if (connection == client->rival) {
        connection_give_up(client->connection);
        client->connection = TAKE(client->rival);
        memcpy(client->current, client->rival_address, sizeof client->current);
        client->next = client->rival_next;
        client->is_hinted = false;
        client->rivals_taken++;
    }
    race_end(client);
}

static void on_open(struct connection *connection, void *argument,
                    const struct connection_peer *peer)
{
    struct client *client = argument;

    (void)connection;
    if (client->is_closing) {
        return;
    }
    race_end(client); /* A unix socket is open without an answer. */
    client->is_open = true;
    client->config.callbacks.on_open(client, client->config.argument, peer);
}

static void on_frame(struct connection *connection, void *argument, struct view frame)
{
    struct client *client = argument;

    (void)connection;
    if (!client->is_closing && !client->is_redirecting) {
        client->config.callbacks.on_frame(client, client->config.argument, frame);
    }
}

static void on_drain(struct connection *connection, void *argument)
{
    struct client *client = argument;

    (void)connection;
    if (!client->is_closing && !client->is_redirecting && client->config.callbacks.on_drain) {
        client->config.callbacks.on_drain(client, client->config.argument);
    }
}

static void client_free(struct client *client)
{
    tls_context_release(client->config.tls);
    free(client);
}

static void on_close(struct connection *connection, void *argument, enum status reason,
                     const char *detail)
{
    struct client *client = argument;

    /* Its failure is told when it is its turn. */
    if (connection == client->rival) {
        client->rival = NULL;
        return;
    }
    client->connection = NULL;
    client->is_open = false;
    if (client->is_closing) {
        client_free(client);
        return;
    }
    race_end(client);
    if (client->is_redirecting) {
        client->is_redirecting = false;
        if ((client->has_served && client->spread_ms > 0) ||
            (client->redirect[0] && client->redirects <= CLIENT_REDIRECT_MAX)) {
            attempt_soon(client);
        } else {
            /* Hints may lead in circles, or to a leader that is none of our addresses: they take
             * turns with those. */
            if (client->is_hinted) {
                client->redirect[0] = 0;
            }
            pause_then_attempt(client);
        }
    } else {
        client->redirect[0] = 0;
        fail(client, reason, detail);
    }
}

/* The next of the addresses; not the one that has just failed, where there is another. */
static const char *next_address(const struct client *client, size_t *cursor)
{
    const size_t count = client->config.address_count;
    size_t index = *cursor;

    if (client->failures_in_turn > 0 && strcmp(client->addresses[index], client->current) == 0) {
        index = (index + 1) % count;
    }
    *cursor = (index + 1) % count;
    return client->addresses[index];
}

static bool is_unix(const char *address)
{
    return strncmp(address, "unix:", 5) == 0;
}

static enum status dial(struct client *client, const char *address,
                        struct connection **ret_connection)
{
    const unsigned most_ms = patience_ms(client);
    struct dial_config config = {
        .loop = client->config.loop,
        .address = address,
        .tls = is_unix(address) ? NULL : client->config.tls,
        .verify = is_unix(address) ? NULL : client->config.verify,
        .verify_argument = client->config.verify_argument,
        .limits = client->config.limits,
        .callbacks = {on_open, on_frame, on_drain, on_close},
        .argument = client,
        .on_answer = on_answer,
    };

    if (most_ms < config.limits.handshake_timeout_ms) {
        config.limits.handshake_timeout_ms = most_ms;
    }
    return connection_dial(&config, ret_connection);
}

/*
 * The wait grows: a member nearby would else win for ever against a distant leader that it names.
 * After a failure there are no rivals: who answers first may be the stranger that was just refused.
 */
static void rival_await(struct client *client)
{
    const unsigned doublings = client->rivals_taken / 2;

    if (client->config.rival_ms > 0 && client->failures == 0 && doublings <= RIVAL_DOUBLING_MAX) {
        timer_start(client->timer, (uint64_t)client->config.rival_ms << doublings);
    }
}

/* In the place of the one before, which has not answered either. */
static void rival_dial(struct client *client)
{
    connection_give_up(TAKE(client->rival));
    for (size_t i = 0; i < client->config.address_count && !client->rival && !client->is_paused;
         i++) {
        const char *address = next_address(client, &client->rival_next);

        if (!is_unix(address) && strcmp(address, client->current) != 0 &&
            dial(client, address, &client->rival) == STATUS_OK) {
            (void)snprintf(client->rival_address, sizeof client->rival_address, "%s", address);
        }
    }
    rival_await(client);
}

static void attempt(struct client *client)
{
    enum status status;

    ASSERT(!client->connection && !client->is_closing);
    client->is_hinted = client->redirect[0];
    if (client->is_hinted) {
        (void)snprintf(client->current, sizeof client->current, "%s", client->redirect);
        client->redirect[0] = 0;
    } else {
        (void)snprintf(client->current, sizeof client->current, "%s",
                       next_address(client, &client->next));
    }
    client->rival_next = client->next;
    status = dial(client, client->current, &client->connection);
    if (status == STATUS_OK) {
        rival_await(client);
    } else {
        client->connection = NULL;
        fail(client, status, status_text(status));
    }
}

enum status client_open(const struct client_config *config, struct client **ret_client)
{
    struct client *client;

    ASSERT(config->address_count > 0 && config->address_count <= CLIENT_ADDRESS_MAX);
    client = calloc(1, sizeof *client);
    if (!client) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < config->address_count; i++) {
        struct address address;

        if (address_parse(config->addresses[i], &address) != STATUS_OK ||
            (!address.is_unix && (!config->tls || address.port == 0))) {
            free(client);
            return STATUS_MALFORMED;
        }
        address_format(&address, client->addresses[i]);
    }
    client->config = *config;
    client->config.addresses = NULL; /* The caller's; ours are copies. */
    if (client->config.limits.handshake_timeout_ms == 0) {
        client->config.limits.handshake_timeout_ms = CONNECTION_HANDSHAKE_TIMEOUT_MS;
    }
    if (timer_new(config->loop, on_timer, client, &client->timer) != STATUS_OK) {
        free(client);
        return STATUS_NO_MEMORY;
    }
    if (config->tls) {
        (void)tls_context_hold(config->tls);
    }
    client->backoff.base_ms = config->backoff_base_ms ?: BACKOFF_BASE_DEFAULT_MS;
    client_set_spread(client, 0, 0);
    client->next = random_u32() % config->address_count;
    timer_start(client->timer, 0);
    *ret_client = client;
    return STATUS_OK;
}

struct connection *client_connection(const struct client *client)
{
    return client->is_open && !client->is_redirecting ? client->connection : NULL;
}

const char *client_address(const struct client *client)
{
    return client->current;
}

enum status client_send(struct client *client, struct view content)
{
    struct connection *connection = client_connection(client);

    return connection ? connection_send(connection, content) : STATUS_NOT_READY;
}

enum status client_redirect(struct client *client, const char *address)
{
    struct address parsed;
    enum status status = STATUS_OK;

    client->redirect[0] = 0;
    if (address && address[0]) {
        status = address_parse(address, &parsed);
        /* A member has no say over sockets of this machine. */
        if (status == STATUS_OK && !parsed.is_unix && parsed.port != 0) {
            address_format(&parsed, client->redirect);
        } else {
            status = STATUS_MALFORMED;
        }
    }
    if (client->redirects++ == 0) {
        client->election_until_ms = time_boot_ms() + client->config.election_ms;
    }
    if (client->connection) {
        race_end(client);
        client->is_redirecting = true;
        connection_abort(client->connection, STATUS_OK, "redirected");
    }
    return status;
}

void client_confirm(struct client *client)
{
    client->failures = client->failures_in_turn = client->redirects = client->rivals_taken = 0;
    client->election_until_ms = client->start_over_until_ms = 0;
    backoff_reset(&client->backoff);
    client->has_served = true;
}

static unsigned start_over_ms(const struct client *client)
{
    return (unsigned)MIN((uint64_t)client->spread_ms * CLIENT_START_OVER_SPREADS, UINT_MAX);
}

void client_start_over(struct client *client, uint64_t until_ms)
{
    const uint64_t now_ms = time_boot_ms(), left_ms = until_ms - MIN(until_ms, now_ms);

    ASSERT(!client->connection);
    client->failures_in_turn = 0;
    client->start_over_until_ms = until_ms;
    timer_start(client->timer, MIN(start_over_ms(client), left_ms) * random_u32() >> 32);
}

void client_set_spread(struct client *client, unsigned spread_ms, uint64_t until_ms)
{
    const unsigned most_ms = client->config.backoff_max_ms ?: BACKOFF_MAX_DEFAULT_MS;

    client->spread_ms = spread_ms;
    client->spread_until_ms = until_ms;
    client->backoff.max_ms = until_ms == 0 ? MAX(most_ms, start_over_ms(client)) : most_ms;
}

void client_pause(struct client *client)
{
    client->is_paused = true;
}

void client_resume(struct client *client)
{
    client->is_paused = false;
    if (client->is_due) {
        client->is_due = false;
        timer_start(client->timer, 0);
    }
}

void client_set_tls(struct client *client, struct tls_context *tls)
{
    ASSERT(client->config.tls && tls);
    (void)tls_context_hold(tls);
    tls_context_release(client->config.tls);
    client->config.tls = tls;
}

void client_close(struct client *client)
{
    ASSERT(!client->is_closing);
    client->is_closing = true;
    connection_give_up(TAKE(client->rival));
    timer_free(client->timer);
    if (client->connection) {
        connection_close(client->connection);
    } else {
        client_free(client);
    }
}
