/*
 * What the leader sees of a console (docs/internals/protocol.md, "Console"): frames that open a
 * channel, carry its TLS and close it, and the windows that bound what is on its way.
 */
#ifndef TCCP_PROTOCOL_CONSOLE_FRAME_H
#define TCCP_PROTOCOL_CONSOLE_FRAME_H

#include "lib/base/sha256.h"

#include "proto/console.pb-c.h"

enum {
    /* Bytes. */
    CONSOLE_DATA_SIZE_MAX = 16 * 1024,
    CONSOLE_FRAME_SIZE_MAX = CONSOLE_DATA_SIZE_MAX + 128,
    CONSOLE_WINDOW_TO_OWNER = 64 * 1024,
    CONSOLE_WINDOW_TO_NODE = 16 * 1024,
    CONSOLE_FRAME_COST = 64, /* taken from a window for each frame, besides its data */
};

/* The numbers of both are those of proto/console.proto. */
enum console_frame_kind {
    CONSOLE_OPEN = 1,
    CONSOLE_OPENED,
    CONSOLE_DATA,
    CONSOLE_CREDIT,
    CONSOLE_CLOSE,
    CONSOLE_PING,
};

enum console_close_reason {
    CONSOLE_AGAIN,
    CONSOLE_BUSY,
    CONSOLE_NODE_AWAY,
    CONSOLE_NODE_OUT,
    CONSOLE_ABSENT,
    CONSOLE_REFUSED,
};

struct console_frame {
    enum console_frame_kind kind;
    uint64_t channel;
    struct digest vm;
    uint64_t start_generation;
    struct view data;
    uint32_t credit;
    enum console_close_reason reason;
    bool has_ended;
};

/* Takes the fields of its kind, and no others; the data stays the message's. STATUS_MALFORMED. */
WARN_UNUSED enum status console_frame_read(const Tccp__ConsoleFrame *message,
                                           struct console_frame *ret_frame);
/* The same of bytes; *ret_storage holds the data, and is the caller's to free. */
WARN_UNUSED enum status console_frame_parse(struct view bytes, struct console_frame *ret_frame,
                                            struct bytes *ret_storage);

/* The message points into the frame. */
Tccp__ConsoleFrame console_frame_message(const struct console_frame *frame);
WARN_UNUSED enum status console_frame_pack(const struct console_frame *frame,
                                           struct bytes *ret_bytes);

/* One direction of a channel. Sender, relay and receiver each keep the same account of it. */
struct console_window {
    uint32_t size, used;
};

/* How much data the next frame may have; 0: none until credit comes. */
size_t console_window_room(const struct console_window *window);
/* False, and nothing is spent, where there is no room for so much. */
WARN_UNUSED bool console_window_spend(struct console_window *window, size_t size);

/* What a receiver that has taken everything gives back now; 0: too little to be worth a frame. */
uint32_t console_window_due(const struct console_window *window);
/* False for more than was spent, and for crumbs, with which one frame could be answered by many. */
WARN_UNUSED bool console_window_credit(struct console_window *window, uint32_t credit);

#endif
