/* The owner's end of console_session.h. */
#include "lib/protocol/console/console_session.h"

void console_client_begin(struct console_client *client, struct view key,
                          const struct digest *exporter)
{
    ASSERT(!client->is_proven);
    client->agent_proof = console_proof_of(key, "agent", exporter);
    client->owner_proof = console_proof_of(key, "owner", exporter);
}

static enum status take_proof(struct console_client *client, const struct console_message *message,
                              struct console_step *step)
{
    if (message->kind != CONSOLE_PROOF) {
        return STATUS_MALFORMED;
    }
    if (!secret_equal(digest_view(&message->proof), digest_view(&client->agent_proof))) {
        return STATUS_UNTRUSTED;
    }
    if (message->query < client->query) {
        return STATUS_UNSUPPORTED;
    }
    client->is_proven = true;
    step->has_answer = true;
    step->answer = (struct console_message){.kind = client->query ? CONSOLE_QUERY : CONSOLE_ATTACH,
                                            .proof = client->owner_proof,
                                            .position = client->position,
                                            .number = client->line_count,
                                            .follows = client->follows,
                                            .query = client->query};
    return STATUS_OK;
}

static enum status take_answer(struct console_client *client, const struct console_message *message,
                               struct console_step *step)
{
    if (message->kind != CONSOLE_ANSWER || message->number > CONSOLE_ANSWER_SIZE_MAX ||
        (client->answer_received > 0 && message->number != client->answer_size) ||
        message->data.size > message->number - client->answer_received ||
        (message->data.size == 0 && message->number > 0)) {
        return STATUS_MALFORMED;
    }
    client->answer_size = message->number;
    client->answer_received += message->data.size;
    client->is_over = client->answer_received == client->answer_size;
    step->output = message->data;
    return STATUS_OK;
}

static enum status take_output(struct console_client *client, const struct console_message *message,
                               struct console_step *step)
{
    const struct console_position *expected = &client->position, *at = &message->position;
    const uint64_t backlog = message->number > at->offset ? message->number - at->offset : 0;

    if (at->start_generation == 0) {
        return STATUS_MALFORMED;
    }
    if (expected->start_generation == 0) {
        step->missed = client->line_count == CONSOLE_ALL_LINES ? at->offset : 0;
    } else if (at->start_generation != expected->start_generation) {
        step->before = CONSOLE_STARTED_ANEW;
    } else if (at->branch != expected->branch || at->offset < expected->offset) {
        step->before = CONSOLE_GAP;
    } else {
        step->missed = at->offset - expected->offset;
    }
    if (step->missed > 0) {
        step->before = CONSOLE_OVERWRITTEN;
    }
    step->output = message->data;
    step->backlog_size = backlog < message->data.size ? backlog : message->data.size;
    client->is_attached = true;
    client->position = *at;
    client->position.offset += message->data.size;
    return STATUS_OK;
}

enum status console_client_take(struct console_client *client,
                                const struct console_message *message,
                                struct console_step *ret_step)
{
    *ret_step = (struct console_step){0};
    if (!client->is_proven) {
        return take_proof(client, message, ret_step);
    }
    if (client->is_over) {
        return STATUS_MALFORMED;
    }
    if (client->query != QUERY_NONE) {
        return take_answer(client, message, ret_step);
    }
    client->is_frozen = message->is_frozen;
    if (message->kind == CONSOLE_OUTPUT) {
        return take_output(client, message, ret_step);
    }
    if (client->is_attached && message->kind == CONSOLE_TYPED && message->number >= client->typed &&
        message->number <= client->sent) {
        client->typed = message->number;
        return STATUS_OK;
    }
    client->is_over = client->is_attached &&
                      message->kind == (client->follows ? CONSOLE_ENDED : CONSOLE_CAUGHT_UP);
    return client->is_over ? STATUS_OK : STATUS_MALFORMED;
}

size_t console_client_room(const struct console_client *client)
{
    return client->is_attached && !client->is_over && !client->is_frozen
               ? CONSOLE_INPUT_SIZE_MAX - (size_t)(client->sent - client->typed)
               : 0;
}

struct console_message console_client_type(struct console_client *client, struct view input)
{
    ASSERT(input.size > 0 && input.size <= console_client_room(client));
    client->sent += input.size;
    return (struct console_message){.kind = CONSOLE_INPUT, .data = input};
}

uint64_t console_client_detach(struct console_client *client)
{
    const uint64_t doubtful = client->sent - client->typed;

    *client = (struct console_client){.line_count = client->line_count,
                                      .follows = client->follows,
                                      .query = client->query,
                                      .position = client->position};
    return doubtful;
}
