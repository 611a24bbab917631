#include "lib/transport/connection.h"

#include "tests/support/base/test.h"
#include "tests/support/transport/loop.h"
#include "tests/support/transport/net_fixture.h"

#include <malloc.h>
#include <string.h>

TESTS_HAVE(.before_all = make_credentials, .after_all = free_credentials);

/* --- refusals --- */

TEST(a_frame_above_the_limit_closes)
{
    struct fixture *fixture = fixture_new();
    static uint8_t big[4097] = {1};

    fixture->config.limits.frame_size_max = 4096;
    fixture_listen(fixture);
    connect_both(fixture);
    assert_ok(connection_send(fixture->client.connection, (struct view){big, 4096}));
    assert_ok(connection_send(fixture->client.connection, VIEW_OF_ARRAY(big)));
    assert_ok(connection_send(fixture->client.connection, (struct view){big, 1}));
    assert_true(loop_until(&fixture->loop, &fixture->server.is_closed, WAIT_MS));
    assert_status(fixture->server.reason, STATUS_TOO_LARGE);
    assert_int_equal(fixture->server.frames, 1);
    assert_true(loop_until(&fixture->loop, &fixture->client.is_closed, WAIT_MS));
    fixture_free(fixture);
}

TEST(an_idle_connection_is_closed)
{
    struct fixture *fixture = fixture_new();

    fixture->config.limits.idle_timeout_ms = 3000;
    fixture_listen(fixture);
    connect_both(fixture);
    loop_for(&fixture->loop, 1600);
    assert_ok(connection_send(fixture->client.connection, view_string("\1")));
    loop_for(&fixture->loop, 1600);
    assert_false(fixture->server.is_closed); /* It was not silent. */
    assert_true(loop_until(&fixture->loop, &fixture->server.is_closed, WAIT_MS));
    assert_status(fixture->server.reason, STATUS_TIMEOUT);
    assert_true(loop_until(&fixture->loop, &fixture->client.is_closed, WAIT_MS));
    assert_status(fixture->client.reason, STATUS_CLOSED);
    fixture_free(fixture);
}

TEST(a_disowned_connection_says_nothing_more)
{
    struct fixture *fixture = fixture_new();
    struct connection *connection;

    fixture_listen(fixture);
    connect_both(fixture);
    connection = fixture->client.connection;
    fixture->client.connection = NULL;
    assert_ok(connection_send(fixture->server.connection, view_string("\1")));
    connection_disown(connection);
    loop_for(&fixture->loop, 50);
    assert_int_equal(fixture->client.frames, 0);
    connection_close(connection);
    assert_true(loop_until(&fixture->loop, &fixture->server.is_closed, WAIT_MS));
    loop_for(&fixture->loop, 50);
    assert_false(fixture->client.is_closed);
    fixture_free(fixture);
}

/* --- service --- */

TEST(a_connection_that_is_handed_over_speaks_to_its_new_owner)
{
    struct fixture *fixture = fixture_new();
    struct end owner = {.fixture = fixture};
    const struct connection_callbacks callbacks = dial_config(fixture).callbacks;

    fixture_listen(fixture);
    connect_both(fixture);
    connection_hand_over(fixture->server.connection, &callbacks, &owner);
    assert_ok(connection_send(fixture->client.connection, view_string("\1")));
    assert_true(loop_until(&fixture->loop, &owner.has_enough, WAIT_MS));
    assert_int_equal(fixture->server.frames, 0);
    connection_close(fixture->client.connection);
    assert_true(loop_until(&fixture->loop, &owner.is_closed, WAIT_MS));
    assert_false(fixture->server.is_closed || owner.is_open);
    fixture_free(fixture);
}

TEST(frames_arrive_whole_and_in_order)
{
    struct fixture *fixture = fixture_new();
    static uint8_t frame[50000];
    size_t sent = 0;

    fixture->echo = true;
    fixture_listen(fixture);
    connect_both(fixture);
    assert_true(fixture->server.has_certificate && fixture->client.has_certificate);
    fixture->client.frames_wanted = 200;
    for (unsigned i = 1; i <= 200; i++) {
        size_t size = i * 7919 % sizeof frame + 1;

        memset(frame, (int)i, sizeof frame);
        sent += size;
        assert_ok(connection_send(fixture->client.connection, (struct view){frame, size}));
    }
    assert_true(loop_until(&fixture->loop, &fixture->client.has_enough, WAIT_MS));
    assert_int_equal(fixture->client.bytes, sent);
    assert_false(fixture->client.is_order_broken || fixture->server.is_order_broken);
    fixture_free(fixture);
}

TEST(what_was_sent_before_the_close_arrives)
{
    struct fixture *fixture = fixture_new();
    static uint8_t frame[60000] = {1};

    fixture_listen(fixture);
    connect_both(fixture);
    /* The server has words of its own on the way, which would make a careless close a reset. */
    for (unsigned i = 0; i < 20; i++) {
        assert_ok(connection_send(fixture->server.connection, VIEW_OF_ARRAY(frame)));
        assert_ok(connection_send(fixture->client.connection, VIEW_OF_ARRAY(frame)));
    }
    connection_close(fixture->client.connection);
    assert_status(connection_send(fixture->client.connection, VIEW_OF_ARRAY(frame)), STATUS_CLOSED);
    assert_true(loop_until(&fixture->loop, &fixture->server.is_closed, WAIT_MS));
    assert_int_equal(fixture->server.frames, 20);
    assert_status(fixture->server.reason, STATUS_CLOSED);
    assert_true(loop_until(&fixture->loop, &fixture->client.is_closed, WAIT_MS));
    assert_status(fixture->client.reason, STATUS_OK);
    fixture_free(fixture);
}

TEST(a_cut_is_told_from_an_end)
{
    struct fixture *fixture = fixture_new();

    fixture_listen(fixture);
    connect_both(fixture);
    connection_abort(fixture->client.connection, STATUS_OK, "test");
    assert_true(loop_until(&fixture->loop, &fixture->server.is_closed, WAIT_MS));
    assert_status(fixture->server.reason, STATUS_IO);
    fixture_free(fixture);
}

TEST(a_slow_reader_stops_its_own_requests_and_drains_later)
{
    struct fixture *fixture = fixture_new();
    static uint8_t frame[60000] = {1};
    unsigned sent = 0;

    fixture_listen(fixture);
    connect_both(fixture);
    connection_pause(fixture->client.connection); /* does not read */
    while (!connection_is_congested(fixture->server.connection)) {
        assert_ok(connection_send(fixture->server.connection, VIEW_OF_ARRAY(frame)));
        sent++;
        loop_for(&fixture->loop, 1);
        assert_true(sent < 2000);
    }
    loop_for(&fixture->loop, 20);
    /* It is congested: what the client asks now is not taken. */
    assert_ok(connection_send(fixture->client.connection, view_string("\1")));
    loop_for(&fixture->loop, 50);
    assert_int_equal(fixture->server.frames, 0);
    assert_int_equal(fixture->client.frames, 0);
    fixture->client.frames_wanted = sent;
    connection_resume(fixture->client.connection);
    assert_true(loop_until(&fixture->loop, &fixture->client.has_enough, WAIT_MS));
    assert_true(loop_until(&fixture->loop, &fixture->server.is_drained, WAIT_MS));
    assert_true(loop_until(&fixture->loop, &fixture->server.has_enough, WAIT_MS));
    fixture_free(fixture);
}

TEST(requests_that_have_come_wait_until_answers_are_read)
{
    enum { COUNT = 1000 }; /* so many answers would be too much to keep */
    struct fixture *fixture = fixture_new();
    static uint8_t answer[60000] = {1};

    fixture->echo = true;
    fixture->answer = VIEW_OF_ARRAY(answer);
    fixture_listen(fixture);
    connect_both(fixture);
    connection_pause(fixture->client.connection);
    for (unsigned i = 0; i < COUNT; i++) {
        assert_ok(connection_send(fixture->client.connection, view_string("\1")));
    }
    loop_for(&fixture->loop, 100);
    assert_true(fixture->server.frames > 0 && fixture->server.frames < COUNT);
    fixture->client.frames_wanted = COUNT;
    connection_resume(fixture->client.connection);
    assert_true(loop_until(&fixture->loop, &fixture->client.has_enough, WAIT_MS));
    fixture_free(fixture);
}

TEST(a_peer_that_sends_much_leaves_turns_to_the_others)
{
    enum { CONTENT = 32 * 1024, COUNT = 256, TURN_MAX = 256 * 1024 + 64 * 1024 + CONTENT };
    struct fixture *fixture = fixture_new();
    uint8_t *content = calloc(1, CONTENT);
    size_t most = 0;

    fixture_listen(fixture);
    connect_both(fixture);
    fixture->server.frames_wanted = COUNT;
    for (unsigned i = 0; i < COUNT; i++) {
        content[0] = (uint8_t)(i + 1);
        assert_ok(connection_send(fixture->client.connection, (struct view){content, CONTENT}));
    }
    while (!fixture->server.has_enough) {
        size_t before = fixture->server.bytes;

        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
        most = fixture->server.bytes - before > most ? fixture->server.bytes - before : most;
    }
    assert_false(fixture->server.is_order_broken);
    assert_true(most > 0 && most <= TURN_MAX);
    free(content);
    fixture_free(fixture);
}

TEST(a_reader_that_stops_for_good_is_dropped)
{
    struct fixture *fixture = fixture_new();
    static uint8_t frame[60000] = {1};
    enum status status = STATUS_OK;

    fixture->config.limits.queue_max = 4 * 1024 * 1024;
    fixture_listen(fixture);
    connect_both(fixture);
    connection_pause(fixture->client.connection);
    loop_for(&fixture->loop, 5);
    for (unsigned i = 0; i < 2000 && status == STATUS_OK; i++) {
        status = connection_send(fixture->server.connection, VIEW_OF_ARRAY(frame));
    }
    assert_status(status, STATUS_BUSY);
    assert_true(loop_until(&fixture->loop, &fixture->server.is_closed, WAIT_MS));
    assert_status(fixture->server.reason, STATUS_BUSY);
    fixture_free(fixture);
}

TEST(a_paused_connection_delivers_nothing_until_resumed)
{
    struct fixture *fixture = fixture_new();

    fixture_listen(fixture);
    connect_both(fixture);
    fixture->server.pause_on_frame = true;
    fixture->server.frames_wanted = 3;
    assert_ok(connection_send(fixture->client.connection, view_string("\1")));
    assert_ok(connection_send(fixture->client.connection, view_string("\2")));
    assert_ok(connection_send(fixture->client.connection, view_string("\3")));
    loop_for(&fixture->loop, 50);
    assert_int_equal(fixture->server.frames, 1);
    connection_resume(fixture->server.connection);
    assert_int_equal(fixture->server.frames, 1); /* never inside a call */
    assert_true(loop_until(&fixture->loop, &fixture->server.has_enough, WAIT_MS));
    assert_false(fixture->server.is_order_broken);
    fixture_free(fixture);
}

TEST(a_held_connection_can_be_asked_after_its_end)
{
    struct fixture *fixture = fixture_new();
    struct connection *held;

    fixture_listen(fixture);
    connect_both(fixture);
    held = connection_hold(fixture->server.connection);
    connection_close(fixture->client.connection);
    assert_true(loop_until(&fixture->loop, &fixture->server.is_closed, WAIT_MS));
    assert_status(connection_send(held, view_string("late")), STATUS_CLOSED);
    assert_null(connection_tls(held));
    connection_release(held);
    fixture_free(fixture);
}

TEST(an_idle_connection_takes_little_memory)
{
    enum { COUNT = 100, BYTES_MAX = 20 * 1024 };
    struct fixture *fixture = fixture_new();
    static struct end ends[COUNT];
    struct dial_config config;
    struct connection *connection;
    size_t before, after;

    fixture->config.callbacks.on_close = ignore_close;
    fixture_listen(fixture);
    dial(fixture); /* What is made once is made before we count. */
    assert_true(loop_until(&fixture->loop, &fixture->client.is_open, WAIT_MS));
    loop_for(&fixture->loop, 20);
    before = mallinfo2().uordblks;
    for (size_t i = 0; i < COUNT; i++) {
        config = dial_config(fixture);
        config.argument = &ends[i];
        assert_ok(connection_dial(&config, &connection));
        assert_true(loop_until(&fixture->loop, &ends[i].is_open, WAIT_MS));
    }
    loop_for(&fixture->loop, 20);
    after = mallinfo2().uordblks;
    assert_int_equal(listener_connection_count(fixture->listener), COUNT + 1);
    print_message("# bytes per idle connection: %zu\n", (after - before) / (2 * COUNT));
    assert_true(after - before < (size_t)2 * COUNT * BYTES_MAX);
    for (size_t i = 0; i < COUNT; i++) {
        connection_close(ends[i].connection);
    }
    fixture_free(fixture);
}
