/* The messages inside a console's TLS, and those that carry its log to the destination of a
 * migration. proto/console.proto says which fields each kind has. */
#ifndef TCCP_PROTOCOL_CONSOLE_MESSAGE_H
#define TCCP_PROTOCOL_CONSOLE_MESSAGE_H

#include "lib/base/sha256.h"
#include "lib/protocol/console/console_log.h"

enum {
    /* Bytes. With all that is around it, the largest fits into one frame of the relay. */
    CONSOLE_TEXT_SIZE_MAX = 15 * 1024,
    CONSOLE_MESSAGE_SIZE_MAX = CONSOLE_TEXT_SIZE_MAX + 128,
    CONSOLE_ANSWER_SIZE_MAX = 8 * 1024 * 1024, /* of all messages that answer one query */
};

/* The numbers are those of proto/console.proto. */
enum console_message_kind {
    CONSOLE_PROOF = 1,
    CONSOLE_ATTACH,
    CONSOLE_OUTPUT,
    CONSOLE_INPUT,
    CONSOLE_TYPED,
    CONSOLE_CAUGHT_UP,
    CONSOLE_ENDED,
    CONSOLE_PIECE,
    CONSOLE_LAST_PIECE,
    CONSOLE_QUERY,
    CONSOLE_ANSWER,
};

/* Likewise. */
enum console_query { QUERY_NONE, QUERY_USAGE, QUERY_SCREENSHOT };
enum { QUERY_LATEST = QUERY_SCREENSHOT };

struct console_message {
    enum console_message_kind kind;
    struct digest proof;
    struct console_position position;
    struct view data;
    uint64_t number;
    bool follows, is_frozen;
    uint32_t query; /* an enum console_query, perhaps of a later release */
};

WARN_UNUSED enum status console_message_pack(const struct console_message *message,
                                             struct bytes *ret_bytes);
/* *ret_storage holds the data, and is the caller's to free. STATUS_MALFORMED. */
WARN_UNUSED enum status console_message_parse(struct view bytes,
                                              struct console_message *ret_message,
                                              struct bytes *ret_storage);

#endif
