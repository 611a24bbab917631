#include "lib/protocol/console/console_session.h"

#include "lib/base/arithmetic.h"
#include "lib/crypto/kdf.h"

#include <string.h>

#define KEY_TAG "tccp-console"

enum status console_key_derive(struct view vm_key, const struct digest *vm, struct secret *ret_key)
{
    uint8_t info[sizeof KEY_TAG - 1 + SHA256_SIZE] = KEY_TAG;

    memcpy(info + sizeof KEY_TAG - 1, vm->bytes, SHA256_SIZE);
    return hkdf_secret(vm_key, (struct view){0}, VIEW_OF_ARRAY(info), SHA256_SIZE, ret_key);
}

static struct digest proof_of(struct view key, const char *side, const struct digest *exporter)
{
    const struct view pieces[] = {view_string(side), digest_view(exporter)};

    return hmac_sha256_list(key, pieces, ARRAY_SIZE(pieces));
}

static bool proves(const struct console_message *message, const struct digest *expected)
{
    return secret_equal(digest_view(&message->proof), digest_view(expected));
}

/* --- the agent --- */

struct console_message console_server_begin(struct console_server *server, struct view key,
                                            const struct digest *exporter,
                                            uint64_t start_generation)
{
    *server = (struct console_server){.owner_proof = proof_of(key, "owner", exporter),
                                      .start_generation = start_generation};
    return (struct console_message){
        .kind = CONSOLE_PROOF, .proof = proof_of(key, "agent", exporter), .query = QUERY_LATEST};
}

static struct console_position first_position(const struct console_server *server,
                                              const struct console_log *log,
                                              const struct console_message *attach)
{
    const uint64_t asked = attach->position.start_generation;
    uint64_t offset;

    if (asked == server->start_generation) {
        return attach->position;
    }
    offset = console_log_tail(log, asked == 0 ? attach->number : CONSOLE_ALL_LINES);
    /* Who begins before the seam is to cross it, and learns of the gap by that. */
    return (struct console_position){
        server->start_generation, log->branch - (log->branch > 0 && offset <= log->seam), offset};
}

static enum status take_query(struct console_server *server, const struct console_message *message)
{
    if (!proves(message, &server->owner_proof)) {
        return STATUS_UNTRUSTED;
    }
    if (message->query == QUERY_NONE || message->query > QUERY_LATEST) {
        return STATUS_MALFORMED;
    }
    server->query = (enum console_query)message->query;
    return STATUS_OK;
}

enum status console_server_take(struct console_server *server, const struct console_log *log,
                                const struct console_message *message)
{
    if (server->query != QUERY_NONE) {
        return STATUS_MALFORMED;
    }
    if (!server->is_attached && message->kind == CONSOLE_QUERY) {
        return take_query(server, message);
    }
    if (!server->is_attached && message->kind == CONSOLE_ATTACH) {
        if (!proves(message, &server->owner_proof)) {
            return STATUS_UNTRUSTED;
        }
        server->is_attached = true;
        server->follows = message->follows;
        server->position = first_position(server, log, message);
        server->backlog_end = log->end;
        return STATUS_OK;
    }
    if (!server->is_attached || message->kind != CONSOLE_INPUT || message->data.size == 0 ||
        message->data.size > sizeof server->input - server->input_size) {
        return STATUS_MALFORMED;
    }
    memcpy(server->input + server->input_size, message->data.data, message->data.size);
    server->input_size += message->data.size;
    return STATUS_OK;
}

void console_server_typed(struct console_server *server, size_t size)
{
    ASSERT(size <= server->input_size);
    server->input_size -= size;
    memmove(server->input, server->input + size, server->input_size);
    server->typed += size;
}

void console_server_answer(struct console_server *server, struct view answer)
{
    ASSERT(server->query != QUERY_NONE && !server->has_answer);
    ASSERT(answer.size <= CONSOLE_ANSWER_SIZE_MAX);
    server->has_answer = true;
    server->answer = answer;
    server->answer_size = answer.size;
}

static struct console_message next_of_answer(struct console_server *server)
{
    struct view *left = &server->answer;
    const struct view part = {left->data, min_u64(left->size, CONSOLE_TEXT_SIZE_MAX)};

    server->is_over = part.size == left->size;
    *left = (struct view){server->is_over ? NULL : left->data + part.size, left->size - part.size};
    return (struct console_message){
        .kind = CONSOLE_ANSWER, .data = part, .number = server->answer_size};
}

/* Moves a position that the log does not have to the next one that it has. False: it stays. */
static bool position_mend(struct console_position *position, const struct console_log *log)
{
    const uint64_t begin = console_log_begin(log);

    if (position->branch != log->branch && position->offset >= log->seam) {
        position->branch = log->branch;
        position->offset = log->seam;
    } else if (position->offset < begin) {
        position->offset = begin;
    } else if (position->offset > log->end) {
        /* The VM went back to an older copy of itself. */
        position->offset = log->end;
    } else {
        return false;
    }
    return true;
}

static bool next_output(struct console_server *server, const struct console_log *log,
                        struct view *ret_data)
{
    struct console_position *position = &server->position;
    uint64_t until = server->follows ? log->end : server->backlog_end;

    *ret_data = (struct view){0};
    if (!server->has_begun) {
        server->has_begun = true;
        return true;
    }
    /* The reader may know more of the source's log than has come yet. */
    if (log->awaited != 0 && (position->offset >= log->end || position->branch != log->branch)) {
        return false;
    }
    if (position_mend(position, log)) {
        return true;
    }
    if (position->branch != log->branch && log->seam < until) {
        until = log->seam;
    }
    if (position->offset < until) {
        const uint64_t left = until - position->offset;

        *ret_data = console_log_view(log, position->offset,
                                     left < CONSOLE_TEXT_SIZE_MAX ? left : CONSOLE_TEXT_SIZE_MAX);
    }
    return ret_data->size > 0;
}

bool console_server_next(struct console_server *server, const struct console_log *log,
                         bool has_ended, struct console_message *ret_message)
{
    struct view data;

    if (server->has_answer && !server->is_over) {
        *ret_message = next_of_answer(server);
        return true;
    }
    if (!server->is_attached || server->is_over) {
        return false;
    }
    if (server->has_begun &&
        (server->typed_told != server->typed || server->is_frozen_told != server->is_frozen)) {
        server->is_frozen_told = server->is_frozen;
        server->typed_told = server->typed;
        *ret_message = (struct console_message){
            .kind = CONSOLE_TYPED, .number = server->typed, .is_frozen = server->is_frozen};
        return true;
    }
    if (next_output(server, log, &data)) {
        *ret_message = (struct console_message){.kind = CONSOLE_OUTPUT,
                                                .position = server->position,
                                                .data = data,
                                                .number = server->backlog_end,
                                                .is_frozen = server->is_frozen};
        server->is_frozen_told = server->is_frozen;
        server->position.offset += data.size;
        return true;
    }
    server->is_over = !server->follows || has_ended;
    *ret_message =
        (struct console_message){.kind = server->follows ? CONSOLE_ENDED : CONSOLE_CAUGHT_UP};
    return server->is_over;
}

/* --- the owner --- */

void console_client_begin(struct console_client *client, struct view key,
                          const struct digest *exporter)
{
    ASSERT(!client->is_proven);
    client->agent_proof = proof_of(key, "agent", exporter);
    client->owner_proof = proof_of(key, "owner", exporter);
}

static enum status take_proof(struct console_client *client, const struct console_message *message,
                              struct console_step *step)
{
    if (message->kind != CONSOLE_PROOF) {
        return STATUS_MALFORMED;
    }
    if (!proves(message, &client->agent_proof)) {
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
