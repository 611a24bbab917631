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

struct digest console_proof_of(struct view key, const char *side, const struct digest *exporter)
{
    const struct view pieces[] = {view_string(side), digest_view(exporter)};

    return hmac_sha256_list(key, pieces, ARRAY_SIZE(pieces));
}

static bool proves(const struct console_message *message, const struct digest *expected)
{
    return secret_equal(digest_view(&message->proof), digest_view(expected));
}

struct console_message console_server_begin(struct console_server *server, struct view key,
                                            const struct digest *exporter,
                                            uint64_t start_generation)
{
    *server = (struct console_server){.owner_proof = console_proof_of(key, "owner", exporter),
                                      .start_generation = start_generation};
    return (struct console_message){.kind = CONSOLE_PROOF,
                                    .proof = console_proof_of(key, "agent", exporter),
                                    .query = QUERY_LATEST};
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
