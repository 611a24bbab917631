#include "lib/protocol/console/console_message.h"

#include "lib/base/message.h"

#include "proto/console.pb-c.h"

static bool has_proof(enum console_message_kind kind)
{
    return kind == CONSOLE_PROOF || kind == CONSOLE_ATTACH || kind == CONSOLE_QUERY;
}

enum status console_message_pack(const struct console_message *message, struct bytes *ret_bytes)
{
    Tccp__ConsoleMessage wire = TCCP__CONSOLE_MESSAGE__INIT;

    ASSERT(message->data.size <= CONSOLE_TEXT_SIZE_MAX);
    wire.kind = (Tccp__ConsoleMessageKind)message->kind;
    if (has_proof(message->kind)) {
        wire.proof = protobuf_data(digest_view(&message->proof));
    }
    wire.start_generation = message->position.start_generation;
    wire.branch = message->position.branch;
    wire.offset = message->position.offset;
    wire.data = protobuf_data(message->data);
    wire.number = message->number;
    wire.follows = message->follows;
    wire.is_frozen = message->is_frozen;
    wire.query = (Tccp__ConsoleQuery)message->query;
    return protobuf_pack(&wire.base, CONSOLE_MESSAGE_SIZE_MAX, ret_bytes);
}

enum status console_message_parse(struct view bytes, struct console_message *ret_message,
                                  struct bytes *ret_storage)
{
    OWN(message)
    Tccp__ConsoleMessage *wire = (Tccp__ConsoleMessage *)protobuf_unpack(
        &tccp__console_message__descriptor, bytes, CONSOLE_MESSAGE_SIZE_MAX);
    struct console_message message;

    if (!wire || (int)wire->kind < CONSOLE_PROOF || (int)wire->kind > CONSOLE_ANSWER ||
        wire->data.len > CONSOLE_TEXT_SIZE_MAX) {
        return STATUS_MALFORMED;
    }
    message = (struct console_message){
        .kind = (enum console_message_kind)wire->kind,
        .position = {wire->start_generation, wire->branch, wire->offset},
        .data = protobuf_view(wire->data),
        .number = wire->number,
        .follows = wire->follows,
        .is_frozen = wire->is_frozen,
        .query = (uint32_t)wire->query,
    };
    if (has_proof(message.kind) && !message_digest(wire->proof, &message.proof)) {
        return STATUS_MALFORMED;
    }
    *ret_storage = protobuf_take(&wire->data);
    *ret_message = message;
    return STATUS_OK;
}
