#include "lib/transport/connection.h"

#include "tests/support/base/test.h"
#include "tests/support/transport/credentials.h"
#include "tests/support/transport/loop.h"
#include "tests/support/transport/net_fixture.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

TESTS_HAVE(.before_all = make_credentials, .after_all = free_credentials);

/* --- refusals --- */

TEST(a_client_with_the_wrong_certificate_never_opens)
{
    struct fixture *fixture = fixture_new();
    OWN(credentials) struct credentials wrong = credentials_make("server");

    tls_context_release(fixture->client_tls);
    fixture->client_tls = credentials_context(&wrong, TLS_CLIENT, ALPN, "server");
    fixture_listen(fixture);
    dial(fixture);
    assert_true(loop_until(&fixture->loop, &fixture->client.is_closed, WAIT_MS));
    assert_false(fixture->server.is_open || fixture->server.is_closed);
    assert_status(fixture->client.reason, STATUS_UNTRUSTED);
    fixture_free(fixture);
}

static int plain_socket(struct fixture *fixture)
{
    struct sockaddr_in name = {.sin_family = AF_INET,
                               .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                               .sin_port = htons(listener_port(fixture->listener))};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_true(fd >= 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&name, sizeof name), 0);
    return fd;
}

TEST(a_half_open_handshake_times_out)
{
    struct fixture *fixture = fixture_new();
    char byte;
    int fd;

    fixture->config.limits.handshake_timeout_ms = 1000;
    fixture_listen(fixture);
    fd = plain_socket(fixture);
    assert_int_equal(write(fd, "\x16\x03\x01", 3), 3); /* the beginning of a record */
    loop_for(&fixture->loop, 50);
    assert_int_equal(listener_connection_count(fixture->listener), 1);
    for (unsigned i = 0; i < 200 && listener_connection_count(fixture->listener) > 0; i++) {
        loop_for(&fixture->loop, 50);
    }
    assert_int_equal(listener_connection_count(fixture->listener), 0);
    assert_true(recv(fd, &byte, 1, MSG_DONTWAIT) <= 0);
    assert_false(fixture->server.is_open || fixture->server.is_closed);
    (void)close(fd);
    fixture_free(fixture);
}

TEST(connections_above_the_maximum_are_dropped_and_the_others_live)
{
    struct fixture *fixture = fixture_new();
    struct end extra = {.fixture = fixture};
    struct dial_config config;
    struct connection *connection;

    fixture->config.connection_max = 1;
    fixture->echo = true;
    fixture_listen(fixture);
    connect_both(fixture);
    connection_recognise(fixture->server.connection);
    config = dial_config(fixture);
    config.argument = &extra;
    assert_ok(connection_dial(&config, &connection));
    assert_true(loop_until(&fixture->loop, &extra.is_closed, WAIT_MS));
    assert_false(extra.is_open);
    assert_ok(connection_send(fixture->client.connection, view_string("\1")));
    assert_true(loop_until(&fixture->loop, &fixture->client.has_enough, WAIT_MS));
    fixture_free(fixture);
}

static bool is_cut(int fd)
{
    char byte;

    return recv(fd, &byte, 1, MSG_DONTWAIT) >= 0 || errno != EAGAIN;
}

TEST(strangers_do_not_keep_others_out)
{
    struct fixture *fixture = fixture_new();
    struct end newcomers[2] = {{.fixture = fixture}, {.fixture = fixture}};
    int silent[2];

    fixture->config.connection_max = 4;
    fixture->config.callbacks.on_close = ignore_close;
    fixture_listen(fixture);
    connect_both(fixture);
    connection_recognise(fixture->server.connection);
    for (unsigned i = 0; i < 2; i++) {
        silent[i] = plain_socket(fixture);
        loop_for(&fixture->loop, 20);
    }
    for (unsigned i = 0; i < 2; i++) {
        struct dial_config config = dial_config(fixture);
        struct connection *connection;

        config.argument = &newcomers[i];
        assert_ok(connection_dial(&config, &connection));
        assert_true(loop_until(&fixture->loop, &newcomers[i].is_open, WAIT_MS));
    }
    /* The oldest goes, and no more than have to. */
    assert_true(is_cut(silent[0]));
    assert_false(is_cut(silent[1]));
    assert_false(fixture->client.is_closed);
    for (unsigned i = 0; i < 2; i++) {
        connection_close(newcomers[i].connection);
        (void)close(silent[i]);
    }
    fixture_free(fixture);
}

TEST(a_taken_port_is_told)
{
    struct fixture *fixture = fixture_new();
    struct listener *second;
    char error[LISTENER_ERROR_SIZE];

    fixture_listen(fixture);
    fixture->config.address = fixture->address;
    assert_status(listener_open(&fixture->config, &second, error), STATUS_EXISTS);
    assert_non_null(strstr(error, fixture->address));
    assert_non_null(strstr(error, "in use"));
    fixture->config.address = "nonsense";
    assert_status(listener_open(&fixture->config, &second, error), STATUS_MALFORMED);
    assert_non_null(strstr(error, "nonsense"));
    fixture_free(fixture);
}

TEST(what_is_no_socket_is_not_adopted)
{
    struct fixture *fixture = raw_fixture_new();
    struct adopt_config config = adopt_config(fixture);
    struct connection *connection;

    config.fd = -1;
    assert_status(connection_adopt(&config, &connection), STATUS_IO);
    loop_for(&fixture->loop, 20);
    assert_false(fixture->server.is_closed); /* there never was one */
    fixture_free(fixture);
}

TEST(an_adopted_stranger_is_told_from_a_client)
{
    struct fixture *fixture = raw_fixture_new();
    int fd = plain_socket(fixture);

    assert_int_equal(write(fd, "no TLS at all", 13), 13);
    adopt(fixture);
    assert_true(loop_until(&fixture->loop, &fixture->server.is_closed, WAIT_MS));
    assert_status(fixture->server.reason, STATUS_UNTRUSTED);
    assert_false(fixture->server.is_open);
    (void)close(fd);
    fixture_free(fixture);
}

/* --- service --- */

TEST(an_accepted_socket_is_handed_over_untouched)
{
    struct fixture *fixture = raw_fixture_new();
    int fd = plain_socket(fixture);
    char text[16];

    assert_int_equal(write(fd, "hello", 5), 5);
    assert_true(loop_until(&fixture->loop, &fixture->has_socket, WAIT_MS));
    loop_for(&fixture->loop, 20);
    assert_int_equal(read(fixture->accepted_fd, text, sizeof text), 5);
    assert_memory_equal(text, "hello", 5);
    assert_int_equal(fcntl(fixture->accepted_fd, F_GETFD), FD_CLOEXEC);
    assert_int_equal(write(fixture->accepted_fd, "answer", 6), 6);
    assert_int_equal(read(fd, text, sizeof text), 6);
    (void)close(fixture->accepted_fd);
    (void)close(fd);
    fixture_free(fixture);
}

TEST(an_adopted_socket_serves_like_an_accepted_one)
{
    struct fixture *fixture = raw_fixture_new();

    fixture->echo = true;
    dial(fixture);
    adopt(fixture);
    assert_true(loop_until(&fixture->loop, &fixture->client.is_open, WAIT_MS));
    assert_true(loop_until(&fixture->loop, &fixture->server.is_open, WAIT_MS));
    assert_true(fixture->server.has_certificate && fixture->client.has_certificate);
    assert_ok(connection_send(fixture->client.connection, view_string("\1")));
    assert_true(loop_until(&fixture->loop, &fixture->client.has_enough, WAIT_MS));
    connection_close(fixture->client.connection);
    assert_true(loop_until(&fixture->loop, &fixture->server.is_closed, WAIT_MS));
    assert_status(fixture->server.reason, STATUS_CLOSED);
    fixture_free(fixture);
}

TEST(peers_that_make_work_leave_turns_to_the_others)
{
    /* The bound does not depend on the number of peers. A turn has 2 ms for new input and 2 ms for
     * the queue, which the last peer's share may exceed. */
    enum { PEERS = 50, COUNT = 20, WORK_US = 200, TURN_MAX = 3 * (2000 / WORK_US + 1) };
    struct fixture *fixture = fixture_new();
    static struct end ends[PEERS];
    size_t most = 0;

    fixture->work_us = WORK_US;
    fixture->config.callbacks.on_close = ignore_close;
    fixture_listen(fixture);
    for (unsigned i = 0; i < PEERS; i++) {
        struct dial_config config = dial_config(fixture);
        struct connection *connection;

        ends[i].fixture = fixture;
        config.argument = &ends[i];
        assert_ok(connection_dial(&config, &connection));
        assert_true(loop_until(&fixture->loop, &ends[i].is_open, WAIT_MS));
    }
    loop_for(&fixture->loop, 20);
    fixture->server.frames_wanted = (size_t)PEERS * COUNT;
    for (unsigned i = 0; i < PEERS * COUNT; i++) {
        assert_ok(connection_send(ends[i % PEERS].connection, view_string("\1")));
    }
    while (!fixture->server.has_enough) {
        size_t before = fixture->server.frames;

        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
        most = fixture->server.frames - before > most ? fixture->server.frames - before : most;
    }
    assert_true(most <= TURN_MAX);
    for (unsigned i = 0; i < PEERS; i++) {
        connection_close(ends[i].connection);
    }
    fixture_free(fixture);
}

/* The first frame has this number. What the server has to do takes many turns. */
static void send_and_close(struct fixture *fixture, uint8_t first)
{
    enum { LAST = 100 };

    fixture->work_us = 200;
    for (uint8_t i = first; i <= LAST; i++) {
        assert_ok(connection_send(fixture->client.connection, (struct view){&i, 1}));
    }
    connection_close(fixture->client.connection);
    assert_true(loop_until(&fixture->loop, &fixture->server.is_closed, WAIT_MS));
    assert_int_equal(fixture->server.frames, LAST);
    assert_false(fixture->server.is_order_broken);
    assert_status(fixture->server.reason, STATUS_CLOSED);
    fixture_free(fixture);
}

TEST(frames_that_wait_for_a_turn_come_before_the_end)
{
    struct fixture *fixture = fixture_new();

    fixture_listen(fixture);
    connect_both(fixture);
    send_and_close(fixture, 1);
}

TEST(a_new_certificate_serves_new_connections)
{
    struct fixture *fixture = fixture_new();
    OWN(credentials) struct credentials renewed = credentials_make("server");
    struct tls_context *context;

    fixture_listen(fixture);
    context = credentials_context(&renewed, TLS_SERVER, ALPN, "client");
    listener_set_tls(fixture->listener, context);
    tls_context_release(context);
    connect_both(fixture);
    assert_true(view_equal(connection_peer(fixture->client.connection)->certificate,
                           bytes_view(&renewed.certificate)));
    fixture_free(fixture);
}

/* Longer than the listener's slice, so that all other connections wait for a later turn. */
enum { SLOW_STEP_MS = 3 };

static void open_slowly(UNUSED struct connection *connection, UNUSED void *argument,
                        UNUSED const struct connection_peer *peer)
{
    uv_sleep(SLOW_STEP_MS);
}

static void answer_slowly_and_close(struct connection *connection, UNUSED void *argument,
                                    struct view frame)
{
    uv_sleep(SLOW_STEP_MS);
    assert_ok(connection_send(connection, frame));
    connection_close(connection);
}

static void count_close(UNUSED struct connection *connection, void *argument,
                        UNUSED enum status reason, UNUSED const char *detail)
{
    struct end *server = &((struct fixture *)argument)->server;

    server->has_enough = ++server->frames == server->frames_wanted;
}

/* Each client sends its request and its end of file before the listener has a turn for it. */
TEST(a_busy_unix_socket_answers_clients_that_do_not_wait)
{
    enum { PEERS = 8 };
    struct fixture *fixture = fixture_new();
    char folder[] = "/tmp/tccp-test-XXXXXX", address[64];
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    uint8_t frame[FRAME_HEADER_SIZE + 1] = {0};
    int fds[PEERS];

    assert_non_null(mkdtemp(folder));
    (void)snprintf(address, sizeof address, "unix:%s/socket", folder);
    (void)snprintf(name.sun_path, sizeof name.sun_path, "%s/socket", folder);
    fixture->config.tls = NULL;
    fixture->config.address = address;
    fixture->config.limits.close_timeout_ms = WAIT_MS;
    fixture->config.callbacks =
        (struct connection_callbacks){open_slowly, answer_slowly_and_close, NULL, count_close};
    fixture->server.frames_wanted = PEERS;
    fixture_listen(fixture);
    frame_header(1, frame);
    for (unsigned i = 0; i < PEERS; i++) {
        fds[i] = socket(AF_UNIX, SOCK_STREAM, 0);
        frame[FRAME_HEADER_SIZE] = (uint8_t)i;
        assert_int_equal(connect(fds[i], (struct sockaddr *)&name, sizeof name), 0);
        assert_int_equal(write(fds[i], frame, sizeof frame), sizeof frame);
        assert_int_equal(shutdown(fds[i], SHUT_WR), 0);
    }
    assert_true(loop_until(&fixture->loop, &fixture->server.has_enough, WAIT_MS));
    for (unsigned i = 0; i < PEERS; i++) {
        assert_int_equal(read(fds[i], frame, sizeof frame), sizeof frame);
        assert_int_equal(frame[FRAME_HEADER_SIZE], i);
        assert_int_equal(close(fds[i]), 0);
    }
    fixture_free(fixture);
    assert_int_equal(rmdir(folder), 0);
}

TEST(the_wait_for_a_turn_does_not_cost_a_closing_connection_its_last_frame)
{
    struct fixture *fixture = fixture_new();

    fixture->config.limits.close_timeout_ms = 1;
    fixture_listen(fixture);
    connect_both(fixture);
    assert_ok(connection_send(fixture->server.connection, view_string("\1")));
    connection_close(fixture->server.connection);
    uv_sleep(SLOW_STEP_MS);
    assert_true(loop_until(&fixture->loop, &fixture->client.is_closed, WAIT_MS));
    assert_int_equal(fixture->client.frames, 1);
    fixture_free(fixture);
}

TEST(a_unix_socket_tells_the_peer_and_keeps_others_out)
{
    struct fixture *fixture = fixture_new();
    char folder[] = "/tmp/tccp-test-XXXXXX", address[64];
    struct stat about;

    assert_non_null(mkdtemp(folder));
    (void)snprintf(address, sizeof address, "unix:%s/socket", folder);
    fixture->config.tls = NULL;
    fixture->config.address = address;
    fixture->echo = true;
    fixture_listen(fixture);
    assert_int_equal(stat(address + 5, &about), 0);
    assert_int_equal(about.st_mode & 0777, 0600);
    connect_both(fixture);
    assert_int_equal(fixture->server.uid, getuid());
    assert_string_equal(fixture->server.peer_address, "unix");
    assert_ok(connection_send(fixture->client.connection, view_string("\1")));
    assert_true(loop_until(&fixture->loop, &fixture->client.has_enough, WAIT_MS));
    fixture->echo = false;
    send_and_close(fixture, 2);
    (void)unlink(address + 5);
    assert_int_equal(rmdir(folder), 0);
}
