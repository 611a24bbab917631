/*
 * The lines on a guest's token port (docs/reference/tokens.md). PURE.
 *
 *     guest: ID AUDIENCE [NONCE]
 *     agent: ID ok TOKEN, or ID refused REASON
 *
 * The members of a private network also ask for their peers (lib/protocol/net/private_network.h).
 *
 * Invariant: no field of a token_request holds a character that JSON or a line would have to
 * escape.
 */
#ifndef TCCP_PROTOCOL_TOKEN_LINE_H
#define TCCP_PROTOCOL_TOKEN_LINE_H

#include "lib/base/bytes.h"

enum {
    TOKEN_ID_LENGTH_MAX = 16,
    TOKEN_AUDIENCE_LENGTH_MAX = 200,
    TOKEN_NONCE_LENGTH_MIN = 8,
    TOKEN_NONCE_LENGTH_MAX = 88,
    TOKEN_LINE_LENGTH_MAX = 320,   /* of a request; longer than any valid one */
    TOKEN_MESSAGE_SIZE_MAX = 4096, /* bytes of a TokenRequest, or of a TokenReply with a token */
    /* The bytes of any TokenReply or its line. The longest is the list of a private network. */
    TOKEN_REPLY_SIZE_MAX = 32 * 1024,
};

struct token_request {
    char id[TOKEN_ID_LENGTH_MAX + 1];
    char audience[TOKEN_AUDIENCE_LENGTH_MAX + 1];
    char nonce[TOKEN_NONCE_LENGTH_MAX + 1]; /* may be empty */
};

enum token_decision {
    TOKEN_GRANTED,
    TOKEN_MALFORMED,
    TOKEN_NOT_ENABLED,
    TOKEN_UNHEALTHY,
    TOKEN_NOT_CHECKED,
    TOKEN_NODE_NOT_GOOD,
    TOKEN_NOT_RUNNING,
    TOKEN_NO_LEADER,
    TOKEN_NOT_READY, /* only for a list of peers */
};
/* The REASON of a refusal. Guests rely on these names. */
const char *token_decision_name(enum token_decision decision);

bool token_audience_is_valid(struct view audience);

/* Returns false if a field is not valid. Even then, request->id is set if the id is valid, so that
 * the refusal can name it. It is empty otherwise. */
bool token_request_set(struct token_request *request, struct view id, struct view audience,
                       struct view nonce);
bool token_request_is_for_peers(const struct token_request *request);

/* The line that the guest has not finished yet. It starts as zeroes. */
struct token_line {
    size_t length;
    uint8_t text[TOKEN_LINE_LENGTH_MAX];
};

enum token_line_result { TOKEN_LINE_NONE, TOKEN_LINE_REQUEST, TOKEN_LINE_MALFORMED };

/*
 * Consumes the guest's next bytes, and reports the last line that they complete and that begins
 * with an id. A port has one user at a time, so nobody waits for replies to earlier lines. For
 * TOKEN_LINE_MALFORMED, only the id of *ret_request is set.
 */
enum token_line_result token_line_feed(struct token_line *line, struct view bytes,
                                       struct token_request *ret_request);

#endif
