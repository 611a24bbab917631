/* The channels that the leader opens for the owners of this node's VMs. */
#include "nodeagent/console/console_internal.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/transport/console_tunnel.h"

#include <stdlib.h>

enum {
    CHANNEL_COUNT_MAX = 1024, /* no leader has more */
    RETRY_MS = 10,
};

struct console_channel {
    uint64_t number; /* key */
    struct consoles *consoles;
    struct console *console;      /* NULL: it is closed, which the leader has still to be told */
    struct console_channel *next; /* of the console */
    enum console_close_reason reason;
    struct console_tunnel tunnel;
    bool has_begun; /* TLS is open, and `server` counts */
    struct console_server server;
    struct bytes answer; /* to its query, until all of it is encrypted */
};

static enum status send_frame(void *argument, const struct console_frame *frame)
{
    struct consoles *consoles = argument;
    OWN(bytes) struct bytes payload = {0};
    enum status status;

    TRY(console_frame_pack(frame, &payload));
    status = consoles->config.send(consoles->config.argument, bytes_view(&payload));
    if (status == STATUS_BUSY && !timer_is_running(consoles->retry)) {
        timer_start(consoles->retry, RETRY_MS);
    }
    return status;
}

/* --- ending --- */

static void answer_drop(struct console_channel *channel)
{
    if (channel->answer.size > 0) {
        secret_wipe(channel->answer.data, channel->answer.size);
    }
    bytes_free(&channel->answer);
}

static void channel_detach(struct console_channel *channel)
{
    struct console_channel **at;

    if (!channel->console) {
        return;
    }
    at = &channel->console->channels;
    while (*at != channel) {
        at = &(*at)->next;
    }
    *at = channel->next;
    channel->console = NULL;
    console_tunnel_free(&channel->tunnel);
    secret_wipe(&channel->server, sizeof channel->server);
    answer_drop(channel);
}

static void channel_free(struct console_channel *channel)
{
    channel_detach(channel);
    free(table_remove(&channel->consoles->channels, &channel->number));
}

static void channel_close(struct console_channel *channel, enum console_close_reason reason)
{
    const struct console_frame frame = {
        .kind = CONSOLE_CLOSE, .channel = channel->number, .reason = reason};

    channel_detach(channel);
    channel->reason = reason;
    if (send_frame(channel->consoles, &frame) != STATUS_BUSY) {
        channel_free(channel);
    }
}

void console_channels_close(struct console *console)
{
    for (struct console_channel *channel = console->channels, *next; channel; channel = next) {
        next = channel->next;
        channel_close(channel, CONSOLE_AGAIN);
    }
}

/* --- what goes out --- */

static enum status pass_on(struct console_channel *channel)
{
    struct console *console = channel->console;
    struct console_server *server = &channel->server;
    struct console_message message;

    server->is_frozen = console->is_frozen;
    if (server->input_size > 0 && !server->is_frozen) {
        console_server_typed(
            server, console_type(console, (struct view){server->input, server->input_size}));
    }
    for (;;) {
        TRY(console_tunnel_flush(&channel->tunnel, send_frame, channel->consoles));
        if (!console_tunnel_is_flushed(&channel->tunnel) ||
            !console_server_next(server, console->log, console->has_ended, &message)) {
            return STATUS_OK;
        }
        TRY(console_tunnel_write(&channel->tunnel, &message));
        if (server->is_over) {
            answer_drop(channel);
        }
    }
}

static void channel_serve(struct console_channel *channel)
{
    const enum status status = pass_on(channel);

    if (status != STATUS_OK && status != STATUS_BUSY) {
        channel_close(channel, CONSOLE_AGAIN);
    }
}

void console_channels_serve(struct console *console)
{
    for (struct console_channel *channel = console->channels, *next; channel; channel = next) {
        next = channel->next;
        channel_serve(channel);
    }
}

static void on_retry(void *argument)
{
    struct consoles *consoles = argument;
    struct console_channel *channel = table_first(&consoles->channels);
    size_t cursor = 0;

    /* Another one is first each time: the connection may be busy again after it. */
    if (channel) {
        table_insert(&consoles->channels, table_remove(&consoles->channels, &channel->number));
    }
    while ((channel = table_next(&consoles->channels, &cursor))) {
        if (channel->console) {
            channel_serve(channel);
        } else {
            channel_close(channel, channel->reason);
        }
    }
}

/* --- queries --- */

static bool awaits_answer(const struct console_channel *channel)
{
    return channel->server.query != QUERY_NONE && !channel->server.has_answer;
}

/* Owners who do not read must not fill the agent's memory, so the unsent answers of one VM together
 * are no larger than one answer may be. */
static bool has_room_for(const struct console *console, size_t size)
{
    for (const struct console_channel *channel = console->channels; channel;
         channel = channel->next) {
        size += channel->answer.size;
    }
    return size <= CONSOLE_ANSWER_SIZE_MAX;
}

void console_answer(struct console *console, enum console_query query, struct view answer)
{
    for (struct console_channel *channel = console ? console->channels : NULL, *next; channel;
         channel = next) {
        next = channel->next;
        if (!awaits_answer(channel) || channel->server.query != query) {
            continue;
        }
        if (!has_room_for(console, answer.size) ||
            bytes_copy(answer, &channel->answer) != STATUS_OK) {
            channel_close(channel, CONSOLE_BUSY);
            continue;
        }
        console_server_answer(&channel->server, bytes_view(&channel->answer));
        channel_serve(channel);
    }
}

void console_set_answerer(struct console *console, console_on_query on_query, void *argument)
{
    if (!console) {
        return;
    }
    console->on_query = on_query;
    console->query_argument = argument;
    for (struct console_channel *channel = console->channels, *next; channel; channel = next) {
        next = channel->next;
        if (awaits_answer(channel)) {
            channel_close(channel, CONSOLE_ABSENT);
        }
    }
}

static bool query_pass_on(const struct console_channel *channel)
{
    const struct console *console = channel->console;

    return console->on_query && console->on_query(console->query_argument, channel->server.query);
}

/* --- what comes in --- */

static enum status verify_owner(void *argument, const struct view *chain, size_t count,
                                struct refusal *ret_refusal)
{
    const struct console *console = argument;

    return console_owner_check(chain, count, console->owners, console->owner_count, time_wall_s(),
                               ret_refusal);
}

static enum status tls_update(struct consoles *consoles)
{
    struct registrant_identity identity;

    TRY(consoles->config.identity(consoles->config.argument, &identity));
    if (!consoles->tls || consoles->tls_registration != identity.registration_id) {
        tls_context_release(TAKE(consoles->tls));
        TRY(console_tls_of_agent(identity.certificate, identity.tk_sign, &consoles->tls));
        consoles->tls_registration = identity.registration_id;
    }
    return STATUS_OK;
}

static struct console *console_find(const struct consoles *consoles,
                                    const struct console_frame *open)
{
    struct console *console = consoles->first;

    while (console && !(digest_equal(&console->vm, &open->vm) && console->key.size > 0 &&
                        console->start_generation == open->start_generation)) {
        console = console->next;
    }
    return console;
}

static void take_open(struct consoles *consoles, const struct console_frame *frame)
{
    struct console *console = console_find(consoles, frame);
    struct console_channel *channel =
        consoles->channels.count < CHANNEL_COUNT_MAX ? calloc(1, sizeof *channel) : NULL;

    if (!channel) {
        return; /* The owner dials again when nothing comes. */
    }
    channel->number = frame->channel;
    channel->consoles = consoles;
    table_insert(&consoles->channels, channel);
    if (!console) {
        channel_close(channel, CONSOLE_ABSENT);
        return;
    }
    channel->console = console;
    channel->next = console->channels;
    console->channels = channel;
    if (tls_update(consoles) != STATUS_OK ||
        console_tunnel_open(&channel->tunnel, channel->number, TLS_SERVER, consoles->tls,
                            verify_owner, console) != STATUS_OK) {
        channel_close(channel, CONSOLE_AGAIN);
    }
}

static enum status channel_take(struct console_channel *channel, const struct console_frame *frame)
{
    const struct console *console = channel->console;
    struct console_message message;
    struct digest exporter;
    enum status status;

    TRY(console_tunnel_take(&channel->tunnel, frame));
    if (!channel->has_begun && tls_is_open(channel->tunnel.tls)) {
        TRY(console_tunnel_exporter(&channel->tunnel, &exporter));
        message = console_server_begin(&channel->server, secret_view(&console->key), &exporter,
                                       console->start_generation);
        channel->has_begun = true;
        TRY(console_tunnel_write(&channel->tunnel, &message));
    }
    while ((status = console_tunnel_next(&channel->tunnel, &message)) == STATUS_OK) {
        TRY(console_server_take(&channel->server, console->log, &message));
    }
    return status == STATUS_NOT_READY ? STATUS_OK : status;
}

void consoles_take(struct consoles *consoles, struct view payload)
{
    OWN(bytes) struct bytes storage = {0};
    struct console_channel *channel;
    struct console_frame frame;
    enum status status;
    bool had_query;

    if (console_frame_parse(payload, &frame, &storage) != STATUS_OK) {
        return;
    }
    channel = table_find(&consoles->channels, &frame.channel);
    if (!channel) {
        /* Anything else crossed our CLOSE. */
        if (frame.kind == CONSOLE_OPEN) {
            take_open(consoles, &frame);
        }
        return;
    }
    if (frame.kind == CONSOLE_CLOSE || !channel->console) {
        if (frame.kind == CONSOLE_CLOSE) {
            channel_free(channel);
        }
        return;
    }
    had_query = channel->server.query != QUERY_NONE;
    status = channel_take(channel, &frame);
    if (status == STATUS_OK && !had_query && awaits_answer(channel) && !query_pass_on(channel)) {
        channel_close(channel, CONSOLE_ABSENT);
        return;
    }
    if (status == STATUS_OK) {
        channel_serve(channel);
        return;
    }
    log_event(LOG_INFO, "console-refused", "vm=%s reason=\"%s\"",
              hex_short(digest_view(&channel->console->vm)).text,
              status == STATUS_REFUSED ? tls_error(channel->tunnel.tls) : status_text(status));
    channel_close(channel, CONSOLE_REFUSED);
}

/* --- the node's --- */

enum status consoles_new(const struct consoles_config *config, struct consoles **ret_consoles)
{
    struct consoles *consoles = calloc(1, sizeof *consoles);

    if (!consoles || timer_new(config->loop, on_retry, consoles, &consoles->retry) != STATUS_OK) {
        free(consoles);
        return STATUS_NO_MEMORY;
    }
    consoles->config = *config;
    TABLE_INIT(&consoles->channels, struct console_channel, number);
    *ret_consoles = consoles;
    return STATUS_OK;
}

void consoles_reset(struct consoles *consoles)
{
    /* The leader is told: it may have opened one on the new connection already. */
    for (struct console *console = consoles->first; console; console = console->next) {
        console_channels_close(console);
    }
    tls_context_release(TAKE(consoles->tls));
}

void consoles_free(struct consoles *consoles)
{
    struct console_channel *channel;
    size_t cursor = 0;

    if (!consoles) {
        return;
    }
    ASSERT(!consoles->first);
    while ((channel = table_next(&consoles->channels, &cursor))) {
        channel_free(channel);
    }
    table_free(&consoles->channels);
    tls_context_release(consoles->tls);
    timer_free(consoles->retry);
    free(consoles);
}
