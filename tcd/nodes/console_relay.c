#include "tcd/nodes/console_relay.h"

#include "lib/base/table.h"

#include <stdlib.h>

struct relayed_channel {
    uint64_t number; /* key; by which the node knows it */
    uint64_t user_number;
    struct console_user *user;
    struct digest vm;
    struct console_route route; /* as it was at the OPEN */
    struct console_window to_user, to_node;
};

struct console_relay {
    struct console_relay_config config;
    struct table channels;
    uint64_t last_number;
};

enum status console_relay_new(const struct console_relay_config *config,
                              struct console_relay **ret_relay)
{
    struct console_relay *relay = calloc(1, sizeof *relay);

    if (!relay) {
        return STATUS_NO_MEMORY;
    }
    relay->config = *config;
    relay->last_number = config->first_number / 2; /* It never comes round to 0. */
    TABLE_INIT(&relay->channels, struct relayed_channel, number);
    *ret_relay = relay;
    return STATUS_OK;
}

void console_relay_free(struct console_relay *relay)
{
    if (relay) {
        ASSERT(relay->channels.count == 0);
        table_free(&relay->channels);
        free(relay);
    }
}

/* --- sending and closing --- */

static enum status to_node(struct console_relay *relay, const struct relayed_channel *channel,
                           struct console_frame frame)
{
    frame.channel = channel->number;
    return relay->config.send(relay->config.argument, channel->route.registration, &frame);
}

static void to_user(const struct relayed_channel *channel, struct console_frame frame)
{
    frame.channel = channel->user_number;
    frame.has_ended = frame.kind != CONSOLE_DATA && channel->route.has_ended;
    channel->user->send(channel->user->argument, &frame);
}

enum { TELL_USER = 1, TELL_NODE = 2, TELL_BOTH = TELL_USER | TELL_NODE };

static void channel_close(struct console_relay *relay, struct relayed_channel *channel,
                          enum console_close_reason reason, unsigned whom)
{
    const struct console_frame frame = {.kind = CONSOLE_CLOSE, .reason = reason};

    if (whom & TELL_NODE) {
        /* A node that is not reached forgets its channels by itself. */
        (void)!to_node(relay, channel, frame);
    }
    if (whom & TELL_USER) {
        to_user(channel, frame);
    }
    channel->user->channel = NULL;
    free(table_remove(&relay->channels, &channel->number));
}

void console_relay_user_gone(struct console_relay *relay, struct console_user *user)
{
    if (user->channel) {
        channel_close(relay, user->channel, CONSOLE_AGAIN, TELL_NODE);
    }
}

void console_relay_node_gone(struct console_relay *relay, uint64_t registration)
{
    struct relayed_channel *channel;
    size_t cursor = 0;

    while ((channel = table_next(&relay->channels, &cursor))) {
        if (channel->route.registration == registration) {
            channel_close(relay, channel, CONSOLE_AGAIN, TELL_USER);
        }
    }
}

void console_relay_review(struct console_relay *relay)
{
    struct relayed_channel *channel;
    struct console_route route;
    size_t cursor = 0;

    while ((channel = table_next(&relay->channels, &cursor))) {
        if (relay->config.route(relay->config.argument, &channel->user->key_id, &channel->vm,
                                &route, NULL) != STATUS_OK ||
            route.registration != channel->route.registration ||
            route.start_generation != channel->route.start_generation) {
            channel_close(relay, channel, CONSOLE_AGAIN, TELL_BOTH);
        }
    }
}

/* --- opening --- */

static enum status limits_check(const struct console_relay *relay, const struct digest *user,
                                const struct digest *vm, struct refusal *ret_refusal)
{
    const struct relayed_channel *channel;
    unsigned of_vm = 0, of_user = 0;
    size_t cursor = 0;

    while ((channel = table_next(&relay->channels, &cursor))) {
        of_vm += digest_equal(&channel->vm, vm);
        of_user += digest_equal(&channel->user->key_id, user);
    }
    if (of_vm >= CONSOLE_OF_VM_MAX) {
        return refuse(ret_refusal, REFUSAL_LIMIT,
                      "this VM's console is open %d times already: end one of them",
                      CONSOLE_OF_VM_MAX);
    }
    if (of_user >= CONSOLE_OF_USER_MAX) {
        return refuse(ret_refusal, REFUSAL_LIMIT,
                      "this key has %d consoles and logs open already: end one of them",
                      CONSOLE_OF_USER_MAX);
    }
    if (relay->channels.count >= CONSOLE_OF_LEADER_MAX) {
        return refuse(ret_refusal, REFUSAL_LIMIT, "%d consoles and logs are open: try again later",
                      CONSOLE_OF_LEADER_MAX);
    }
    return STATUS_OK;
}

static enum status take_open(struct console_relay *relay, struct console_user *user,
                             const struct console_frame *frame, uint64_t now_ms,
                             struct refusal *ret_refusal)
{
    struct relayed_channel wanted = {
        .user_number = frame->channel,
        .user = user,
        .vm = frame->vm,
        .to_user = {.size = CONSOLE_WINDOW_TO_OWNER},
        .to_node = {.size = CONSOLE_WINDOW_TO_NODE},
    };
    struct relayed_channel *channel = NULL;

    console_relay_user_gone(relay, user);
    TRY(relay->config.route(relay->config.argument, &user->key_id, &frame->vm, &wanted.route,
                            ret_refusal));
    if (wanted.route.registration == 0) {
        to_user(&wanted,
                (struct console_frame){.kind = CONSOLE_CLOSE, .reason = wanted.route.reason});
        return STATUS_OK;
    }
    if (now_ms >= user->next_open_ms) {
        user->next_open_ms = now_ms + CONSOLE_OPEN_INTERVAL_MS;
        TRY(limits_check(relay, &user->key_id, &frame->vm, ret_refusal));
        channel = malloc(sizeof *channel);
    }
    wanted.number = ++relay->last_number;
    if (!channel || to_node(relay, &wanted,
                            (struct console_frame){
                                .kind = CONSOLE_OPEN,
                                .vm = frame->vm,
                                .start_generation = wanted.route.start_generation}) != STATUS_OK) {
        free(channel);
        to_user(&wanted, (struct console_frame){.kind = CONSOLE_CLOSE, .reason = CONSOLE_BUSY});
        return STATUS_OK;
    }
    *channel = wanted;
    user->channel = channel;
    table_insert(&relay->channels, channel);
    to_user(channel, (struct console_frame){.kind = CONSOLE_OPENED});
    return STATUS_OK;
}

/* --- passing on --- */

/* Data is spent from the window in its direction, credit goes to the other one. */
static bool is_within(const struct console_frame *frame, struct console_window *along,
                      struct console_window *against)
{
    return frame->kind == CONSOLE_DATA
               ? console_window_spend(along, frame->data.size)
               : frame->kind == CONSOLE_CREDIT && console_window_credit(against, frame->credit);
}

enum status console_relay_from_user(struct console_relay *relay, struct console_user *user,
                                    const struct console_frame *frame, uint64_t now_ms,
                                    struct refusal *ret_refusal)
{
    struct relayed_channel *channel = user->channel;

    switch (frame->kind) {
    case CONSOLE_OPEN:
        return take_open(relay, user, frame, now_ms, ret_refusal);
    case CONSOLE_PING:
        user->send(user->argument, frame);
        return STATUS_OK;
    case CONSOLE_OPENED:
        return STATUS_MALFORMED;
    case CONSOLE_DATA:
    case CONSOLE_CREDIT:
    case CONSOLE_CLOSE:
        break;
    }
    if (!channel || channel->user_number != frame->channel) {
        return STATUS_OK; /* It crossed our CLOSE. */
    }
    if (frame->kind == CONSOLE_CLOSE) {
        channel_close(relay, channel, CONSOLE_AGAIN, TELL_NODE);
    } else if (!is_within(frame, &channel->to_node, &channel->to_user)) {
        channel_close(relay, channel, CONSOLE_REFUSED, TELL_BOTH);
    } else if (to_node(relay, channel, *frame) != STATUS_OK) {
        channel_close(relay, channel, CONSOLE_BUSY, TELL_BOTH);
    }
    return STATUS_OK;
}

void console_relay_from_node(struct console_relay *relay, uint64_t registration,
                             struct view payload)
{
    OWN(bytes) struct bytes storage = {0};
    struct relayed_channel *channel;
    struct console_frame frame;

    if (console_frame_parse(payload, &frame, &storage) != STATUS_OK) {
        return;
    }
    channel = table_find(&relay->channels, &frame.channel);
    if (!channel || channel->route.registration != registration) {
        return;
    }
    if (frame.kind == CONSOLE_CLOSE) {
        channel_close(relay, channel, frame.reason, TELL_USER);
    } else if (!is_within(&frame, &channel->to_user, &channel->to_node)) {
        channel_close(relay, channel, CONSOLE_REFUSED, TELL_BOTH);
    } else {
        to_user(channel, frame);
    }
}
