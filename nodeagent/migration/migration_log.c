#include "nodeagent/migration/migration_log.h"

#include "lib/transport/timer.h"

#include <stdlib.h>

enum {
    INTERVAL_MS = 20,
    QUEUED_SIZE_MAX = 256 * 1024, /* bytes; a session that is congested would stop listening */
};

struct migration_log {
    struct console *console;
    struct connection *connection;
    struct timer *timer;
    uint64_t offset; /* of what is sent next */
};

static enum status send_piece(struct migration_log *sender, const struct console_log *log,
                              enum console_message_kind kind)
{
    const uint64_t begin = console_log_begin(log);
    const uint64_t offset = sender->offset > begin ? sender->offset : begin;
    const struct console_message piece = {
        .kind = kind,
        .position = {.branch = log->branch, .offset = offset},
        .data = console_log_view(log, offset, CONSOLE_TEXT_SIZE_MAX),
        .number = log->seam,
    };
    OWN(bytes) struct bytes frame = {0};

    TRY(console_message_pack(&piece, &frame));
    TRY(connection_send(sender->connection, bytes_view(&frame)));
    sender->offset = offset + piece.data.size;
    return STATUS_OK;
}

static enum status catch_up(struct migration_log *sender, const struct console_log *log,
                            size_t queued_size_max)
{
    while (sender->offset < log->end &&
           connection_queued_size(sender->connection) < queued_size_max) {
        TRY(send_piece(sender, log, CONSOLE_PIECE));
    }
    return STATUS_OK;
}

static void on_timer(void *argument)
{
    struct migration_log *sender = argument;

    if (catch_up(sender, console_drain(sender->console), QUEUED_SIZE_MAX) == STATUS_OK) {
        timer_start(sender->timer, INTERVAL_MS);
    }
}

struct migration_log *migration_log_start(struct uv_loop_s *loop, struct console *console,
                                          struct connection *connection)
{
    struct migration_log *sender = calloc(1, sizeof *sender);

    if (!sender || timer_new(loop, on_timer, sender, &sender->timer) != STATUS_OK) {
        free(sender);
        return NULL;
    }
    sender->console = console;
    sender->connection = connection;
    timer_start(sender->timer, 0);
    return sender;
}

void migration_log_finish(struct migration_log *sender)
{
    const struct console_log *log = sender ? console_drain(sender->console) : NULL;

    /* Without the last piece the destination tells its readers of a gap. */
    if (log && catch_up(sender, log, SIZE_MAX) == STATUS_OK) {
        (void)!send_piece(sender, log, CONSOLE_LAST_PIECE);
    }
    migration_log_free(sender);
}

void migration_log_free(struct migration_log *sender)
{
    if (sender) {
        timer_free(sender->timer);
        free(sender);
    }
}
