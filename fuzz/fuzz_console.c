/* A console's frames and messages: each piece of the input, behind its length in one byte, goes to
 * the relay's parser, to both ends of a session that has passed its proofs, and to a log that
 * awaits the source of a migration. */
#include "lib/base/arithmetic.h"
#include "lib/protocol/console/console_frame.h"
#include "lib/protocol/console/console_session.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A full ring has 70 outputs, and few more say where they begin. */
enum { OUTPUT_COUNT_MAX = 100 };

static void take_frame(struct view bytes, struct console_window *window)
{
    OWN(bytes) struct bytes storage = {0};
    OWN(bytes) struct bytes again = {0};
    struct console_frame frame;

    if (console_frame_parse(bytes, &frame, &storage) == STATUS_OK) {
        ASSERT(console_frame_pack(&frame, &again) == STATUS_OK);
        (void)!console_window_spend(window, frame.data.size);
        (void)!console_window_credit(window, frame.credit);
        ASSERT(window->used <= window->size);
    }
}

static void serve(struct console_server *server, const struct console_log *log)
{
    struct console_message output;

    for (unsigned count = 0; console_server_next(server, log, false, &output); count++) {
        ASSERT(count < OUTPUT_COUNT_MAX && output.data.size <= CONSOLE_TEXT_SIZE_MAX);
        ASSERT(output.data.size == 0 || (output.position.offset >= console_log_begin(log) &&
                                         output.position.offset + output.data.size <= log->end));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct console_log log;
    struct console_window window = {.size = 512};
    struct console_server server = {.start_generation = 1};
    struct console_client client = {.follows = true, .is_proven = true, .sent = 10};
    struct console_server asked = {.start_generation = 1};
    struct console_client asking = {.query = QUERY_USAGE, .is_proven = true};
    struct reader reader = reader_of((struct view){data, size});

    log.branch = log.seam = 0;
    console_log_await(&log, 7);
    while (reader.left > 0 && !reader.bad) {
        const struct view bytes = reader_view(&reader, reader_u8(&reader));
        OWN(bytes) struct bytes storage = {0};
        struct console_message message;
        struct console_step step;

        take_frame(bytes, &window);
        if (console_message_parse(bytes, &message, &storage) != STATUS_OK) {
            continue;
        }
        message.proof = server.owner_proof;
        if (message.kind >= CONSOLE_PIECE &&
            console_log_receive(&log, message.position.branch, message.number,
                                message.position.offset, message.data,
                                message.kind == CONSOLE_LAST_PIECE) != STATUS_OK) {
            console_log_give_up(&log);
        }
        (void)!console_server_take(&server, &log, &message);
        console_server_typed(&server, server.input_size / 2);
        serve(&server, &log);
        if (console_client_take(&client, &message, &step) == STATUS_OK) {
            ASSERT(step.backlog_size <= step.output.size && client.typed <= client.sent);
        }
        if (console_server_take(&asked, &log, &message) == STATUS_OK && asked.query != QUERY_NONE) {
            console_server_answer(&asked,
                                  (struct view){data, min_u64(size, CONSOLE_ANSWER_SIZE_MAX)});
            while (console_server_next(&asked, &log, false, &step.answer)) {
                ASSERT(step.answer.kind == CONSOLE_ANSWER && !asked.is_attached);
            }
        }
        if (console_client_take(&asking, &message, &step) == STATUS_OK) {
            ASSERT(asking.answer_received <= asking.answer_size &&
                   asking.answer_size <= CONSOLE_ANSWER_SIZE_MAX);
        }
    }
    return 0;
}
