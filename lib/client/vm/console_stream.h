/*
 * A VM's console as one stream, whatever happens to leader, node and VM: opens a channel through
 * the leader, and after each interruption another one that goes on at the same byte.
 *
 * A stream with a query instead asks until one channel has brought the whole answer.
 *
 * The timeout is for being without an answer: of the leader where the stream follows, of the node
 * where it does not.
 */
#ifndef TCCP_CLIENT_CONSOLE_STREAM_H
#define TCCP_CLIENT_CONSOLE_STREAM_H

#include "lib/client/session/session.h"
#include "lib/protocol/console/console_session.h"

struct console_stream;

enum stream_end {
    STREAM_STOPPED,   /* by console_stream_stop(), or by a failure that was reported */
    STREAM_CAUGHT_UP, /* it does not follow, and had all that there was */
    STREAM_VM_ENDED,  /* it follows, and had all that there will be */
    STREAM_LOG_GONE,  /* the VM has ended, and its node has no log, or not any more */
};

enum stream_loss { LOSS_NONE, LOSS_OF_OUTPUT, LOSS_OF_INPUT };

struct console_stream_config {
    struct client_session *session;
    struct digest vm;
    const char *name;
    struct view key;     /* K_VM */
    uint64_t line_count; /* as console_client's */
    bool follows;
    enum console_query query;

    /* The guest's bytes, perhaps none; the first backlog_size were there before the stream came.
     * A query's answer comes whole, in one call. */
    void (*on_output)(void *argument, struct view output, size_t backlog_size);
    /* A sentence for people; "" where a failure is about to be reported. */
    void (*on_notice)(void *argument, const char *text, enum stream_loss loss);
    /* console_stream_room() may have changed. May be NULL. */
    void (*on_room)(void *argument);
    void *argument;
};

/* Reports what fails. */
enum exit_code console_stream_open(const struct console_stream_config *config,
                                   struct console_stream **ret_stream);
void console_stream_close(struct console_stream *stream);
DEFINE_OWN_POINTER(console_stream, console_stream_close)

/* Runs the session's loop until the end. */
enum exit_code console_stream_run(struct console_stream *stream, enum stream_end *ret_end);
void console_stream_stop(struct console_stream *stream, enum exit_code result);

/* How many bytes may be typed now: CONSOLE_INPUT_SIZE_MAX when all before have reached QEMU, none
 * between two channels or while the guest is frozen. */
size_t console_stream_room(const struct console_stream *stream);
/* Sends between one byte and that many. */
void console_stream_type(struct console_stream *stream, struct view input);

#endif
