/*
 * Both ends of a console inside its TLS, step by step (docs/internals/protocol.md, "Console").
 *
 *     agent   PROOF          OUTPUT ...   TYPED ...   CAUGHT_UP or ENDED
 *     owner         ATTACH      INPUT ...
 *
 * An owner can instead use the channel for one query, and then neither reads nor types.
 *
 *     agent   PROOF         ANSWER ...
 *     owner         QUERY
 *
 *     key   = HKDF-SHA256(K_VM, info = "tccp-console" | vm)
 *     proof = HMAC-SHA256(key, "agent" or "owner" | exporter)
 */
#ifndef TCCP_PROTOCOL_CONSOLE_SESSION_H
#define TCCP_PROTOCOL_CONSOLE_SESSION_H

#include "lib/base/secret.h"
#include "lib/protocol/console/console_message.h"

#define CONSOLE_ALPN "tccp-console/1"
#define CONSOLE_EXPORTER_LABEL "EXPORTER-tccp-console"
#define CONSOLE_ALL_LINES UINT64_MAX

enum { CONSOLE_INPUT_SIZE_MAX = 4096 }; /* bytes that were typed, and that no TYPED has counted */

/* vm_key: K_VM. */
WARN_UNUSED enum status console_key_derive(struct view vm_key, const struct digest *vm,
                                           struct secret *ret_key);
/* What one side, "agent" or "owner", sends to prove that it has that key. */
struct digest console_proof_of(struct view key, const char *side, const struct digest *exporter);

/* --- the agent's end of one channel --- */

struct console_server {
    struct digest owner_proof;
    bool is_attached, follows, has_begun, is_over;
    uint64_t start_generation;
    struct console_position position; /* of the next output */
    uint64_t backlog_end;
    uint8_t input[CONSOLE_INPUT_SIZE_MAX];
    size_t input_size;
    uint64_t typed, typed_told;
    bool is_frozen, is_frozen_told; /* the guest; the first is the caller's to set */

    enum console_query query; /* The owner has proved itself, and asked this. */
    bool has_answer;
    struct view answer; /* what has not been sent yet */
    size_t answer_size;
};

/* When TLS is open. Returns the first message. */
struct console_message console_server_begin(struct console_server *server, struct view key,
                                            const struct digest *exporter,
                                            uint64_t start_generation);
/* STATUS_UNTRUSTED: the proof is wrong; STATUS_MALFORMED: out of turn, or too much is typed. The
 * channel ends then. */
WARN_UNUSED enum status console_server_take(struct console_server *server,
                                            const struct console_log *log,
                                            const struct console_message *message);
/* False while there is nothing to say. The data lies in the log, or in the answer. */
bool console_server_next(struct console_server *server, const struct console_log *log,
                         bool has_ended, struct console_message *ret_message);
/* So many of the first bytes of `input` went to QEMU. */
void console_server_typed(struct console_server *server, size_t size);
/* Answers its query. An empty answer reports a failure. It must stay valid until `is_over`. */
void console_server_answer(struct console_server *server, struct view answer);

/* --- the owner's end, through all its channels --- */

struct console_client {
    /* Set by the caller; all else is zero at first. */
    uint64_t line_count; /* the last ones with which to begin, or CONSOLE_ALL_LINES */
    bool follows;
    enum console_query query; /* If there is one, the two above do not matter. */

    struct console_position position; /* of the next output */

    /* Of the channel. */
    struct digest agent_proof, owner_proof;
    bool is_proven, is_attached, is_over, is_frozen;
    uint64_t sent, typed; /* bytes of input */
    size_t answer_size, answer_received;
};

/* What lies between the output before and this one. */
enum console_break {
    CONSOLE_SEAMLESS,
    CONSOLE_OVERWRITTEN, /* `missed` bytes, which the log no longer holds */
    CONSOLE_GAP,         /* whatever a migration has lost */
    CONSOLE_STARTED_ANEW,
};

struct console_step {
    bool has_answer;
    struct console_message answer;
    enum console_break before;
    uint64_t missed;
    struct view output;  /* in the message; after a query, the next part of the answer */
    size_t backlog_size; /* so much of it was written before this channel was attached */
};

/* When the TLS of a channel is open. */
void console_client_begin(struct console_client *client, struct view key,
                          const struct digest *exporter);
/* Statuses as console_server_take(). Nothing is answered before the agent's proof holds.
 * STATUS_UNSUPPORTED: the agent does not know the query. */
WARN_UNUSED enum status console_client_take(struct console_client *client,
                                            const struct console_message *message,
                                            struct console_step *ret_step);

/* How many bytes may be typed now. */
size_t console_client_room(const struct console_client *client);
/* Of 1 to so many bytes. Whatever becomes of the channel, they are not to be sent again. */
struct console_message console_client_type(struct console_client *client, struct view input);
/* The channel is gone. Returns how many typed bytes may not have reached the guest. */
uint64_t console_client_detach(struct console_client *client);

#endif
