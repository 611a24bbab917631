#include "lib/protocol/console/console_frame.h"

#include "lib/base/message.h"

enum status console_frame_read(const Tccp__ConsoleFrame *message, struct console_frame *ret_frame)
{
    struct console_frame frame = {.kind = (enum console_frame_kind)message->kind,
                                  .channel = message->channel};
    bool is_valid = false;

    switch (frame.kind) {
    case CONSOLE_OPEN:
        frame.start_generation = message->start_generation;
        is_valid = message_digest(message->vm, &frame.vm);
        break;
    case CONSOLE_DATA:
        frame.data = protobuf_view(message->data);
        is_valid = frame.data.size > 0 && frame.data.size <= CONSOLE_DATA_SIZE_MAX;
        break;
    case CONSOLE_CREDIT:
        frame.credit = message->credit;
        is_valid = true;
        break;
    case CONSOLE_CLOSE:
        if ((unsigned)message->reason <= CONSOLE_REFUSED) {
            frame.reason = (enum console_close_reason)message->reason;
        }
        frame.has_ended = message->has_ended;
        is_valid = true;
        break;
    case CONSOLE_OPENED:
        frame.has_ended = message->has_ended;
        is_valid = true;
        break;
    case CONSOLE_PING:
        is_valid = true;
        break;
    }
    if (!is_valid || frame.channel == 0) {
        return STATUS_MALFORMED;
    }
    *ret_frame = frame;
    return STATUS_OK;
}

enum status console_frame_parse(struct view bytes, struct console_frame *ret_frame,
                                struct bytes *ret_storage)
{
    OWN(message)
    Tccp__ConsoleFrame *message = (Tccp__ConsoleFrame *)protobuf_unpack(
        &tccp__console_frame__descriptor, bytes, CONSOLE_FRAME_SIZE_MAX);

    if (!message) {
        return STATUS_MALFORMED;
    }
    TRY(console_frame_read(message, ret_frame));
    *ret_storage = protobuf_take(&message->data);
    return STATUS_OK;
}

Tccp__ConsoleFrame console_frame_message(const struct console_frame *frame)
{
    Tccp__ConsoleFrame message = TCCP__CONSOLE_FRAME__INIT;

    message.channel = frame->channel;
    message.kind = (Tccp__ConsoleFrameKind)frame->kind;
    if (frame->kind == CONSOLE_OPEN) {
        message.vm = protobuf_data(digest_view(&frame->vm));
    }
    message.start_generation = frame->start_generation;
    message.data = protobuf_data(frame->data);
    message.credit = frame->credit;
    message.reason = (Tccp__ConsoleCloseReason)frame->reason;
    message.has_ended = frame->has_ended;
    return message;
}

enum status console_frame_pack(const struct console_frame *frame, struct bytes *ret_bytes)
{
    const Tccp__ConsoleFrame message = console_frame_message(frame);

    return protobuf_pack(&message.base, CONSOLE_FRAME_SIZE_MAX, ret_bytes);
}

/* --- windows --- */

static uint32_t credit_min(const struct console_window *window)
{
    return window->size / 4;
}

size_t console_window_room(const struct console_window *window)
{
    const size_t left = window->size - window->used;
    const size_t room = left > CONSOLE_FRAME_COST ? left - CONSOLE_FRAME_COST : 0;

    return room < CONSOLE_DATA_SIZE_MAX ? room : CONSOLE_DATA_SIZE_MAX;
}

bool console_window_spend(struct console_window *window, size_t size)
{
    if (size == 0 || size > console_window_room(window)) {
        return false;
    }
    window->used += (uint32_t)size + CONSOLE_FRAME_COST;
    return true;
}

uint32_t console_window_due(const struct console_window *window)
{
    return window->used >= credit_min(window) ? window->used : 0;
}

bool console_window_credit(struct console_window *window, uint32_t credit)
{
    if (credit < credit_min(window) || credit > window->used) {
        return false;
    }
    window->used -= credit;
    return true;
}
