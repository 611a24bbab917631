#include "lib/client/vm/console_stream.h"

#include "lib/base/format.h"
#include "lib/transport/console_tunnel.h"
#include "lib/transport/timer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    TICK_MS = 1000,
    ATTACH_TICKS_MAX = 10, /* for the node's part in opening a channel */
    AWAY_TICKS_MAX = 10,   /* for a node that still has its lease, where the VM has ended */
    NOTICE_TICKS = 2,      /* a shorter interruption is not worth a word */
    PAUSE_MIN_MS = 60,
    PAUSE_MAX_MS = 500,
    TEXT_SIZE = 256,
};

struct console_stream {
    struct console_stream_config config;
    const struct client_context *context;
    struct secret key;
    struct tls_context *tls;
    struct timer *ticker, *pause;
    struct backoff backoff;
    struct console_client client;
    enum stream_end end;
    bool is_over;

    uint64_t number; /* of the last channel that was asked for */
    bool is_dialed;  /* it is not closed yet */
    struct console_tunnel tunnel;
    bool has_begun;       /* its TLS is open */
    bool has_ended;       /* the VM, by the leader's word at that channel's opening */
    bool saw_end;         /* of QEMU, by the agent's */
    struct writer answer; /* what this channel has brought of it */

    unsigned dialed_ticks, detached_ticks;
    const char *cause; /* why there is no channel */
    bool has_told_cause;
    char waiting[TEXT_SIZE];
};

PRINTF_LIKE(3, 4)
static void notice(const struct console_stream *stream, enum stream_loss loss, const char *format,
                   ...)
{
    char text[TEXT_SIZE];

    FORMAT_ARGUMENTS(text, sizeof text, format);
    stream->config.on_notice(stream->config.argument, text, loss);
}

static const char *subject(const struct console_stream *stream)
{
    switch (stream->config.query) {
    case QUERY_USAGE:
        return "usage";
    case QUERY_SCREENSHOT:
        return "screen";
    case QUERY_NONE:
        break;
    }
    return stream->config.on_room ? "console" : "log";
}

static void set_cause(struct console_stream *stream, const char *cause)
{
    stream->cause = cause;
    (void)snprintf(stream->waiting, sizeof stream->waiting,
                   "the %s of %s was not reached in %u s: %s", subject(stream), stream->config.name,
                   session_timeout_s(stream->config.session), cause);
}

void console_stream_stop(struct console_stream *stream, enum exit_code result)
{
    if (!stream->is_over) {
        stream->is_over = true;
        session_stream_end(stream->config.session, result);
    }
}

static void end(struct console_stream *stream, enum stream_end how)
{
    stream->end = stream->is_over ? stream->end : how;
    console_stream_stop(stream, EXIT_DONE);
}

/* --- channels --- */

static enum status send_frame(void *argument, const struct console_frame *frame)
{
    const struct console_stream *stream = argument;
    Tccp__ConsoleFrame message = console_frame_message(frame);

    /* Where it cannot be sent the connection is lost, which is told by itself. */
    session_stream_send(stream->config.session, ADMIN_REQUEST(console, &message));
    return STATUS_OK;
}

static void dial(void *argument)
{
    struct console_stream *stream = argument;

    timer_stop(stream->pause);
    stream->is_dialed = true;
    stream->dialed_ticks = 0;
    (void)send_frame(stream, &(struct console_frame){.kind = CONSOLE_OPEN,
                                                     .channel = ++stream->number,
                                                     .vm = stream->config.vm});
}

static void hang_up(struct console_stream *stream)
{
    const bool was_attached = stream->client.is_attached;
    const uint64_t doubtful = console_client_detach(&stream->client);

    console_tunnel_free(&stream->tunnel);
    stream->answer.size = 0;
    stream->is_dialed = stream->has_begun = false;
    if (was_attached) {
        session_restart_timeout(stream->config.session);
    }
    if (doubtful > 0) {
        notice(stream, LOSS_OF_INPUT, "the last %" PRIu64 " typed byte%s may not have reached %s",
               doubtful, doubtful == 1 ? "" : "s", stream->config.name);
    }
    if (stream->config.on_room) {
        stream->config.on_room(stream->config.argument);
    }
}

static void dial_later(struct console_stream *stream, const char *cause)
{
    hang_up(stream);
    set_cause(stream, cause);
    /* Never so soon that the leader finds it too often. */
    timer_start(stream->pause, PAUSE_MIN_MS + backoff_next_ms(&stream->backoff));
}

static void fail(struct console_stream *stream, enum exit_code exit_code, const char *why)
{
    if (stream->is_over) {
        return;
    }
    stream->config.on_notice(stream->config.argument, "", LOSS_NONE);
    console_stream_stop(stream, client_fail(stream->context, exit_code,
                                            "try again; if the problem persists, tell the operator",
                                            "cannot read the %s of %s: %s", subject(stream),
                                            stream->config.name, why));
}

static void fail_too_old(struct console_stream *stream)
{
    const struct refusal refusal =
        refusal_make(REFUSAL_VERSION, "the agent of its node is from an earlier release");

    if (!stream->is_over) {
        console_stream_stop(
            stream,
            client_refuse_with(
                stream->context,
                phrase_of("read the %s of %s", subject(stream), stream->config.name).text, &refusal,
                "ask the operator to upgrade the node; the VM does not have to be restarted"));
    }
}

static void take_close(struct console_stream *stream, const struct console_frame *frame)
{
    static const char *const causes[] = {
        [CONSOLE_AGAIN] = "the channel was closed",
        [CONSOLE_BUSY] = "its node is busy",
        [CONSOLE_NODE_AWAY] = "its node is not connected",
        [CONSOLE_NODE_OUT] = "its node has no lease, or is not trusted",
        [CONSOLE_ABSENT] = "its node has not started it, or waits for its key",
    };
    const bool is_gone =
        frame->reason == CONSOLE_ABSENT || frame->reason == CONSOLE_NODE_OUT ||
        (frame->reason == CONSOLE_NODE_AWAY && stream->detached_ticks >= AWAY_TICKS_MAX);

    if (frame->reason == CONSOLE_REFUSED) {
        fail(stream, EXIT_UNTRUSTED, "its node refused this key, or the data that was sent");
    } else if (frame->has_ended && is_gone) {
        end(stream, stream->saw_end ? STREAM_VM_ENDED : STREAM_LOG_GONE);
    } else if (frame->reason == CONSOLE_ABSENT && stream->config.query != QUERY_NONE) {
        dial_later(stream, "its guest is not running at the moment");
    } else {
        dial_later(stream, causes[frame->reason]);
    }
}

/* --- inside a channel --- */

static enum status verify_agent(void *argument, const struct view *chain, size_t count,
                                struct refusal *ret_refusal)
{
    const struct console_stream *stream = argument;
    const struct cluster_trust *trust = session_trust(stream->config.session);

    if (!trust) {
        return refuse(ret_refusal, REFUSAL_CERTIFICATE_CHAIN, "the coordinator was not verified");
    }
    return console_agent_check(chain, count, perimeter_key_view(&trust->endorsement.tc_sign),
                               &(struct scope){trust->root.id, trust->endorsement.epoch},
                               ret_refusal);
}

static void tell_break(const struct console_stream *stream, const struct console_step *step)
{
    switch (step->before) {
    case CONSOLE_SEAMLESS:
        break;
    case CONSOLE_OVERWRITTEN:
        notice(stream, LOSS_OF_OUTPUT,
               "%" PRIu64 " bytes are missing here: the node keeps the last MiB", step->missed);
        break;
    case CONSOLE_GAP:
        notice(stream, LOSS_OF_OUTPUT,
               "lines may be missing here: they did not arrive with a migration");
        break;
    case CONSOLE_STARTED_ANEW:
        notice(stream, LOSS_OF_OUTPUT, "%s was restarted: this is its new log",
               stream->config.name);
        break;
    }
}

static void take_output(struct console_stream *stream, const struct console_step *step,
                        bool is_first)
{
    /* Its end was seen, and the next start came before the leader could be asked. */
    if (stream->saw_end && step->before == CONSOLE_STARTED_ANEW) {
        end(stream, STREAM_VM_ENDED);
        return;
    }
    if (is_first && stream->has_told_cause) {
        notice(stream, LOSS_NONE, "connected to %s", stream->config.name);
    }
    stream->has_told_cause = false;
    stream->saw_end &= step->output.size == 0;
    stream->detached_ticks = 0;
    if (!stream->saw_end) {
        backoff_reset(&stream->backoff);
    }
    session_restart_timeout(stream->config.session);
    tell_break(stream, step);
    stream->config.on_output(stream->config.argument, step->output, step->backlog_size);
}

static void take_last(struct console_stream *stream)
{
    if (!stream->config.follows) {
        end(stream, STREAM_CAUGHT_UP);
    } else if (stream->has_ended) {
        end(stream, STREAM_VM_ENDED);
    } else {
        /* Only the leader knows whether that was the VM, or the copy that a migration left. */
        stream->saw_end = true;
        dial_later(stream, "its QEMU has ended");
    }
}

static enum status take_answer_part(struct console_stream *stream, struct view part)
{
    struct writer *answer = &stream->answer;

    writer_view(answer, part);
    TRY(answer->status);
    stream->dialed_ticks = stream->detached_ticks = 0;
    session_restart_timeout(stream->config.session);
    if (stream->client.is_over) {
        stream->config.on_output(stream->config.argument, (struct view){answer->data, answer->size},
                                 0);
        end(stream, STREAM_CAUGHT_UP);
    }
    return STATUS_OK;
}

static enum status take_message(struct console_stream *stream,
                                const struct console_message *message)
{
    const bool was_attached = stream->client.is_attached;
    struct console_step step;

    TRY(console_client_take(&stream->client, message, &step));
    if (step.has_answer) {
        return console_tunnel_write(&stream->tunnel, &step.answer);
    }
    if (message->kind == CONSOLE_ANSWER) {
        return take_answer_part(stream, step.output);
    }
    if (message->kind == CONSOLE_OUTPUT) {
        take_output(stream, &step, !was_attached);
    }
    if (stream->client.is_over) {
        take_last(stream);
    } else if (stream->config.on_room && !stream->is_over) {
        stream->config.on_room(stream->config.argument);
    }
    return STATUS_OK;
}

static enum status take_data(struct console_stream *stream, const struct console_frame *frame)
{
    struct console_tunnel *tunnel = &stream->tunnel;
    struct console_message message;
    struct digest exporter;

    if (frame->kind == CONSOLE_OPENED && !tunnel->tls) {
        stream->has_ended = frame->has_ended;
        set_cause(stream, "its node does not answer");
        TRY(console_tunnel_open(tunnel, stream->number, TLS_CLIENT, stream->tls, verify_agent,
                                stream));
    } else {
        TRY(tunnel->tls ? console_tunnel_take(tunnel, frame) : STATUS_MALFORMED);
    }
    if (!stream->has_begun && tls_is_open(tunnel->tls)) {
        TRY(console_tunnel_exporter(tunnel, &exporter));
        console_client_begin(&stream->client, secret_view(&stream->key), &exporter);
        stream->has_begun = true;
    }
    while (stream->is_dialed && !stream->is_over) {
        const enum status status = console_tunnel_next(tunnel, &message);

        if (status == STATUS_NOT_READY) {
            return console_tunnel_flush(tunnel, send_frame, stream);
        }
        TRY(status);
        TRY(take_message(stream, &message));
    }
    return STATUS_OK;
}

size_t console_stream_room(const struct console_stream *stream)
{
    return stream->is_over || stream->has_ended ? 0 : console_client_room(&stream->client);
}

void console_stream_type(struct console_stream *stream, struct view input)
{
    const struct console_message message = console_client_type(&stream->client, input);

    if (console_tunnel_write(&stream->tunnel, &message) != STATUS_OK ||
        console_tunnel_flush(&stream->tunnel, send_frame, stream) != STATUS_OK) {
        fail(stream, EXIT_FAILED, tls_error(stream->tunnel.tls));
    }
}

/* --- the leader --- */

static void on_answer(void *argument, const Tccp__AdminResponse *answer)
{
    struct console_stream *stream = argument;
    struct console_frame frame;
    enum status status;

    if (answer->kind_case != TCCP__ADMIN_RESPONSE__KIND_CONSOLE ||
        console_frame_read(answer->console, &frame) != STATUS_OK) {
        fail(stream, EXIT_FAILED, "the coordinator sent an unexpected response");
        return;
    }
    if (stream->config.follows) {
        session_restart_timeout(stream->config.session);
    }
    if (frame.kind == CONSOLE_PING || !stream->is_dialed || frame.channel != stream->number) {
        return;
    }
    if (frame.kind == CONSOLE_CLOSE) {
        take_close(stream, &frame);
        return;
    }
    status = take_data(stream, &frame);
    if (status == STATUS_UNTRUSTED && tls_is_open(stream->tunnel.tls)) {
        fail(stream, EXIT_UNTRUSTED, "the node does not have the VM's key");
    } else if (status == STATUS_UNTRUSTED || status == STATUS_REFUSED) {
        fail(stream, EXIT_UNTRUSTED, tls_error(stream->tunnel.tls));
    } else if (status == STATUS_UNSUPPORTED) {
        fail_too_old(stream);
    } else if (status != STATUS_OK) {
        fail(stream, EXIT_FAILED, status_text(status));
    }
}

static void on_lost(void *argument)
{
    struct console_stream *stream = argument;

    timer_stop(stream->pause);
    hang_up(stream);
    set_cause(stream, "no leader answers");
}

static void on_tick(void *argument)
{
    struct console_stream *stream = argument;

    timer_start(stream->ticker, TICK_MS);
    (void)send_frame(stream, &(struct console_frame){.kind = CONSOLE_PING, .channel = 1});
    if (stream->client.is_attached) {
        return;
    }
    if (++stream->detached_ticks > NOTICE_TICKS && !stream->has_told_cause) {
        stream->has_told_cause = true;
        notice(stream, LOSS_NONE, "waiting for %s: %s ...", stream->config.name, stream->cause);
    }
    if (stream->is_dialed && ++stream->dialed_ticks > ATTACH_TICKS_MAX) {
        dial_later(stream, stream->cause);
    }
}

enum exit_code console_stream_run(struct console_stream *stream, enum stream_end *ret_end)
{
    struct client_session *session = stream->config.session;
    char what[TEXT_SIZE];
    enum exit_code exit_code;

    (void)snprintf(what, sizeof what, "read the %s of %s", subject(stream), stream->config.name);
    set_cause(stream, "no leader answers");
    session_set_waiting(session, stream->waiting, "`tccpctl vm get` shows the VM's state");
    timer_start(stream->ticker, TICK_MS);
    exit_code =
        session_stream(session, what, &(struct session_stream){dial, on_answer, on_lost, stream});
    stream->is_over = true;
    if (stream->is_dialed) {
        /* The session may stay open, and a VM has only a few channels. */
        (void)send_frame(stream,
                         &(struct console_frame){.kind = CONSOLE_CLOSE, .channel = stream->number});
    }
    timer_stop(stream->ticker);
    timer_stop(stream->pause);
    session_set_waiting(session, NULL, NULL);
    *ret_end = stream->end;
    return exit_code;
}

/* --- opening and closing --- */

static enum status stream_fill(struct console_stream *stream)
{
    const struct console_stream_config *config = &stream->config;
    struct uv_loop_s *loop = session_loop(config->session);
    const struct private_key *identity = session_identity(config->session)->key;

    if (!identity) {
        return STATUS_DENIED;
    }
    stream->client = (struct console_client){
        .line_count = config->line_count, .follows = config->follows, .query = config->query};
    stream->answer = writer_new(CONSOLE_ANSWER_SIZE_MAX);
    stream->backoff = (struct backoff){.base_ms = PAUSE_MIN_MS / 2, .max_ms = PAUSE_MAX_MS};
    TRY(console_key_derive(config->key, &config->vm, &stream->key));
    TRY(console_tls_of_owner(identity, now_s(), &stream->tls));
    TRY(timer_new(loop, on_tick, stream, &stream->ticker));
    return timer_new(loop, dial, stream, &stream->pause);
}

enum exit_code console_stream_open(const struct console_stream_config *config,
                                   struct console_stream **ret_stream)
{
    const struct client_context *context = session_context(config->session);
    struct console_stream *stream = calloc(1, sizeof *stream);
    enum status status = STATUS_NO_MEMORY;

    if (stream) {
        stream->config = *config;
        stream->context = context;
        status = stream_fill(stream);
    }
    if (status == STATUS_OK) {
        *ret_stream = stream;
    } else if (stream) {
        console_stream_close(stream);
    }
    return client_check(context, "open a console", status);
}

void console_stream_close(struct console_stream *stream)
{
    timer_free(stream->ticker);
    timer_free(stream->pause);
    console_tunnel_free(&stream->tunnel);
    tls_context_release(stream->tls);
    secret_free(&stream->key);
    writer_free(&stream->answer);
    free(stream);
}
