/* A console's frames, windows and log, and both ends of its session joined in memory. */
#include "lib/protocol/console/console_frame.h"
#include "lib/protocol/console/console_session.h"

#include "tests/support/base/test.h"

#include <string.h>

static struct console_log ring;
static struct console_server server;
static struct console_client client;
static struct console_step step;

static int begin(void **state)
{
    (void)state;
    memset(&ring, 0, sizeof ring);
    client = (struct console_client){.line_count = CONSOLE_ALL_LINES, .follows = true};
    return 0;
}

TESTS_HAVE(.before_each = begin);

static void append(const char *text)
{
    for (size_t size; *text; text++, ring.end++) {
        *console_log_room(&ring, &size) = (uint8_t)*text;
    }
}

/* Returns the agent's first message. */
static struct console_message shake_hands(const char *agents_tls, const char *owners_tls,
                                          uint64_t start_generation)
{
    const struct digest agents = sha256(view_string(agents_tls));
    const struct digest owners = sha256(view_string(owners_tls));

    (void)console_client_detach(&client);
    console_client_begin(&client, view_string("key"), &owners);
    return console_server_begin(&server, view_string("key"), &agents, start_generation);
}

static bool deliver(void)
{
    struct console_message message;

    if (!console_server_next(&server, &ring, false, &message)) {
        return false;
    }
    assert_ok(console_client_take(&client, &message, &step));
    return true;
}

static void attach(uint64_t start_generation)
{
    const struct console_message proof = shake_hands("tls", "tls", start_generation);

    assert_ok(console_client_take(&client, &proof, &step));
    assert_ok(console_server_take(&server, &ring, &step.answer));
    assert_true(deliver());
}

static void assert_next(enum console_break before, const char *text)
{
    assert_true(deliver());
    assert_int_equal(step.before, before);
    assert_true(view_equal(step.output, view_string(text)));
}

/* --- refusals --- */

TEST(a_proof_from_another_tls_session_is_refused)
{
    const struct console_message proof = shake_hands("with the relay", "with the owner", 1);

    assert_status(console_client_take(&client, &proof, &step), STATUS_UNTRUSTED);
    assert_false(step.has_answer);
    assert_status(console_server_take(&server, &ring,
                                      &(struct console_message){.kind = CONSOLE_ATTACH,
                                                                .proof = client.owner_proof}),
                  STATUS_UNTRUSTED);
}

TEST(the_agents_proof_is_not_the_owners)
{
    struct console_message message = shake_hands("tls", "tls", 1);

    message.kind = CONSOLE_ATTACH;
    assert_status(console_server_take(&server, &ring, &message), STATUS_UNTRUSTED);
}

TEST(each_vm_has_a_key_of_its_own)
{
    OWN(secret) struct secret one = {0};
    OWN(secret) struct secret other = {0};

    assert_ok(console_key_derive(view_string("K_VM"), &(struct digest){{1}}, &one));
    assert_ok(console_key_derive(view_string("K_VM"), &(struct digest){{2}}, &other));
    assert_false(secret_equal(secret_view(&one), secret_view(&other)));
}

TEST(nothing_is_shown_or_typed_before_the_proofs)
{
    struct console_message message = {
        .kind = CONSOLE_INPUT, .position.start_generation = 1, .data = view_string("x")};

    append("secret");
    (void)shake_hands("tls", "tls", 1);
    assert_false(deliver());
    assert_status(console_server_take(&server, &ring, &message), STATUS_MALFORMED);
    message.kind = CONSOLE_OUTPUT;
    assert_status(console_client_take(&client, &message, &step), STATUS_MALFORMED);
}

TEST(no_more_is_typed_than_the_agent_has_room_for)
{
    static const uint8_t keys[CONSOLE_INPUT_SIZE_MAX];
    struct console_message message;

    attach(1);
    message = console_client_type(&client, VIEW_OF_ARRAY(keys));
    assert_ok(console_server_take(&server, &ring, &message));
    assert_int_equal(console_client_room(&client), 0);
    message.data.size = 1;
    assert_status(console_server_take(&server, &ring, &message), STATUS_MALFORMED);
    console_server_typed(&server, 100);
    assert_true(deliver());
    assert_int_equal(console_client_room(&client), 100);
    message = (struct console_message){.kind = CONSOLE_TYPED, .number = sizeof keys + 1};
    assert_status(console_client_take(&client, &message, &step), STATUS_MALFORMED);
    assert_int_equal(console_client_detach(&client), sizeof keys - 100);
}

TEST(a_window_bounds_bytes_and_frames_and_takes_no_crumbs)
{
    struct console_window window = {.size = CONSOLE_WINDOW_TO_NODE};
    unsigned count = 0;

    assert_false(console_window_spend(&window, CONSOLE_WINDOW_TO_NODE));
    assert_int_equal(console_window_due(&window), 0);
    while (console_window_spend(&window, 1)) {
        count++;
    }
    assert_int_equal(count, CONSOLE_WINDOW_TO_NODE / (1 + CONSOLE_FRAME_COST));
    assert_false(console_window_credit(&window, 100));
    assert_false(console_window_credit(&window, window.used + 1));
    assert_true(console_window_credit(&window, console_window_due(&window)));
    assert_int_equal(window.used, 0);
}

TEST(a_frame_has_the_fields_of_its_kind_and_no_others)
{
    static const uint8_t data[CONSOLE_DATA_SIZE_MAX + 1];
    Tccp__ConsoleFrame message = console_frame_message(
        &(struct console_frame){.kind = CONSOLE_DATA, .channel = 1, .data = VIEW_OF_ARRAY(data)});
    struct console_frame frame;

    assert_status(console_frame_read(&message, &frame), STATUS_MALFORMED);
    message.kind = TCCP__CONSOLE_FRAME_KIND__CONSOLE_FRAME_KIND_OPEN;
    assert_status(console_frame_read(&message, &frame), STATUS_MALFORMED);
    message.kind = TCCP__CONSOLE_FRAME_KIND__CONSOLE_FRAME_KIND_CLOSE;
    message.reason = (Tccp__ConsoleCloseReason)99;
    assert_ok(console_frame_read(&message, &frame));
    assert_int_equal(frame.data.size, 0);
    assert_int_equal(frame.reason, CONSOLE_AGAIN);
    message.channel = 0;
    assert_status(console_frame_read(&message, &frame), STATUS_MALFORMED);
}

TEST(a_piece_that_is_not_awaited_or_goes_back_is_refused)
{
    const struct view text = view_string("text");

    assert_status(console_log_receive(&ring, 0, 0, 0, text, false), STATUS_MALFORMED);
    console_log_await(&ring, 7);
    assert_ok(console_log_receive(&ring, 0, 0, 100, text, false));
    assert_int_equal(console_log_begin(&ring), 100);
    assert_status(console_log_receive(&ring, 0, 0, 103, text, false), STATUS_MALFORMED);
    assert_status(console_log_receive(&ring, 7, 0, 104, text, false), STATUS_MALFORMED);
    assert_status(console_log_receive(&ring, 0, 0, UINT64_MAX - 1, text, false), STATUS_MALFORMED);
}

/* --- positions --- */

TEST(the_last_lines_are_counted_as_tail_does)
{
    assert_int_equal(console_log_tail(&ring, 3), 0);
    append("a\n\nbb\n");
    assert_int_equal(console_log_tail(&ring, 0), 6);
    assert_int_equal(console_log_tail(&ring, 1), 3);
    assert_int_equal(console_log_tail(&ring, 2), 2);
    assert_int_equal(console_log_tail(&ring, 9), 0);
    append("$ ");
    assert_int_equal(console_log_tail(&ring, 1), 6);
}

TEST(a_line_goes_round_the_end_of_the_ring)
{
    ring.end = ring.floor = 3 * CONSOLE_LOG_SIZE - 4;
    append("a\nbcde\n");
    client.line_count = 1;
    attach(1);
    assert_int_equal(step.before, CONSOLE_SEAMLESS);
    assert_next(CONSOLE_SEAMLESS, "bc");
    assert_next(CONSOLE_SEAMLESS, "de\n");
}

TEST(who_asks_for_all_is_told_what_is_no_longer_there)
{
    ring.end = CONSOLE_LOG_SIZE + 5;
    attach(1);
    assert_int_equal(step.before, CONSOLE_OVERWRITTEN);
    assert_int_equal(step.missed, 5);
}

TEST(a_vm_that_was_started_anew_is_read_from_its_beginning)
{
    client.line_count = 1;
    append("old\n");
    attach(1);
    assert_next(CONSOLE_SEAMLESS, "old\n");
    ring.end = 0;
    append("new\nand longer\n");
    attach(5);
    assert_int_equal(step.before, CONSOLE_STARTED_ANEW);
    assert_next(CONSOLE_SEAMLESS, "new\nand longer\n");
}

TEST(a_log_that_went_back_is_followed_from_its_end)
{
    append("one\ntwo\n");
    attach(1);
    assert_true(deliver());
    ring.end = 4;
    attach(1);
    assert_next(CONSOLE_GAP, "");
    append("again\n");
    assert_next(CONSOLE_SEAMLESS, "again\n");
}

TEST(who_does_not_follow_gets_what_was_there_however_loud_the_guest)
{
    client.follows = false;
    append("there\n");
    attach(1);
    append("later\n");
    assert_next(CONSOLE_SEAMLESS, "there\n");
    assert_true(deliver());
    assert_true(client.is_over);
    assert_false(deliver());
}

TEST(a_follower_knows_which_bytes_are_old)
{
    append("old");
    attach(1);
    append("new");
    assert_next(CONSOLE_SEAMLESS, "oldnew");
    assert_int_equal(step.backlog_size, 3);
}

/* --- queries --- */

static void ask(enum console_query query)
{
    struct console_message proof;

    client.query = query;
    proof = shake_hands("tls", "tls", 1);
    assert_ok(console_client_take(&client, &proof, &step));
}

TEST(a_query_needs_the_owners_proof)
{
    ask(QUERY_SCREENSHOT);
    step.answer.proof.bytes[0] ^= 1;
    assert_status(console_server_take(&server, &ring, &step.answer), STATUS_UNTRUSTED);
    assert_int_equal(server.query, QUERY_NONE);
}

TEST(an_agent_of_an_earlier_release_is_not_sent_a_query)
{
    struct console_message proof;

    client.query = QUERY_USAGE;
    proof = shake_hands("tls", "tls", 1);
    proof.query = QUERY_NONE;
    assert_status(console_client_take(&client, &proof, &step), STATUS_UNSUPPORTED);
    assert_false(step.has_answer);
}

TEST(a_channel_with_a_query_is_good_for_nothing_else)
{
    struct console_message message;

    append("secret");
    ask(QUERY_USAGE);
    message = step.answer;
    message.query = QUERY_LATEST + 1;
    assert_status(console_server_take(&server, &ring, &message), STATUS_MALFORMED);
    assert_ok(console_server_take(&server, &ring, &step.answer));
    assert_false(deliver());
    for (message = step.answer, message.kind = CONSOLE_PROOF; message.kind <= CONSOLE_ANSWER;
         message.kind++) {
        assert_status(console_server_take(&server, &ring, &message), STATUS_MALFORMED);
    }
}

TEST(an_answer_arrives_in_parts_and_an_empty_one_in_one)
{
    static const uint8_t answer[CONSOLE_TEXT_SIZE_MAX + 1] = {[CONSOLE_TEXT_SIZE_MAX] = 'z'};

    ask(QUERY_SCREENSHOT);
    assert_ok(console_server_take(&server, &ring, &step.answer));
    console_server_answer(&server, VIEW_OF_ARRAY(answer));
    assert_true(deliver());
    assert_false(client.is_over);
    assert_next(CONSOLE_SEAMLESS, "z");
    assert_true(client.is_over);
    assert_false(deliver());

    ask(QUERY_SCREENSHOT);
    assert_ok(console_server_take(&server, &ring, &step.answer));
    console_server_answer(&server, (struct view){0});
    assert_next(CONSOLE_SEAMLESS, "");
    assert_true(client.is_over);
}

TEST(an_answer_keeps_to_its_size_and_to_the_limit)
{
    static const struct {
        const char *data;
        uint64_t size;
    } after_abc[] = {{"def", 5}, {"d", 6}, {"d", 2}, {"", 5}, {"", 0}};
    struct console_message part = {CONSOLE_ANSWER, .data = view_string("abc"),
                                   .number = CONSOLE_ANSWER_SIZE_MAX + 1};

    ask(QUERY_USAGE);
    assert_status(console_client_take(&client, &part, &step), STATUS_MALFORMED);
    part.number = 5;
    assert_ok(console_client_take(&client, &part, &step));
    for (size_t i = 0; i < ARRAY_SIZE(after_abc); i++) {
        part.data = view_string(after_abc[i].data);
        part.number = after_abc[i].size;
        assert_status(console_client_take(&client, &part, &step), STATUS_MALFORMED);
    }
}
