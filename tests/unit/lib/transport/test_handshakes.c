/* Very many handshakes at the same time, as after a change of leader. */
#include "lib/transport/connection.h"

#include "tests/support/base/test.h"
#include "tests/support/transport/credentials.h"
#include "tests/support/transport/loop.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#define ALPN "tccp-test/1"

enum { PEER_COUNT = 300, TURN_MAX = 10000, FRAME_SIZE = 50000, FRAME_COUNT = 3 };

struct fixture {
    uv_loop_t loop;
    struct credentials server, client;
    struct tls_context *server_tls, *client_tls;
    struct listener *listener;
    struct sockaddr_in name;
    int fds[PEER_COUNT];
    struct tls *tls[PEER_COUNT];
    unsigned frames, opened_count;
    bool has_heard_all;
};

static void on_open(struct connection *connection, void *argument,
                    const struct connection_peer *peer)
{
    struct fixture *fixture = argument;

    (void)connection, (void)peer;
    fixture->opened_count++;
}

static void on_frame(struct connection *connection, void *argument, struct view frame)
{
    struct fixture *fixture = argument;

    (void)connection;
    assert_int_equal(frame.size, FRAME_SIZE);
    fixture->has_heard_all = ++fixture->frames == FRAME_COUNT;
}

static void on_close(struct connection *connection, void *argument, enum status reason,
                     const char *detail)
{
    (void)connection, (void)argument, (void)reason, (void)detail;
}

static int begin(void **state)
{
    static struct fixture fixture;

    fixture = (struct fixture){.server = credentials_make("server"),
                               .client = credentials_make("client")};
    assert_int_equal(uv_loop_init(&fixture.loop), 0);
    fixture.server_tls = credentials_context(&fixture.server, TLS_SERVER, ALPN, "client");
    fixture.client_tls = credentials_context(&fixture.client, TLS_CLIENT, ALPN, "server");
    assert_ok(
        listener_open(&(struct listener_config){.loop = &fixture.loop,
                                                .address = "127.0.0.1:0",
                                                .tls = fixture.server_tls,
                                                .callbacks = {on_open, on_frame, NULL, on_close},
                                                .argument = &fixture},
                      &fixture.listener, NULL));
    fixture.name = (struct sockaddr_in){.sin_family = AF_INET,
                                        .sin_port = htons(listener_port(fixture.listener)),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    *state = &fixture;
    return 0;
}

static int end(void **state)
{
    struct fixture *fixture = *state;

    listener_close(fixture->listener, NULL, NULL);
    assert_true(loop_finish(&fixture->loop));
    tls_context_release(fixture->server_tls);
    tls_context_release(fixture->client_tls);
    credentials_free(&fixture->server);
    credentials_free(&fixture->client);
    return 0;
}

TESTS_HAVE(.before_each = begin, .after_each = end);

static int socket_connect(const struct fixture *fixture)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_true(fd >= 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&fixture->name, sizeof fixture->name), 0);
    return fd;
}

/* All have said ClientHello before the server looks at the first. */
static void peers_say_hello(struct fixture *fixture)
{
    for (unsigned i = 0; i < PEER_COUNT; i++) {
        struct view hello;

        fixture->fds[i] = socket_connect(fixture);
        assert_ok(tls_new(fixture->client_tls, &fixture->tls[i]));
        assert_ok(tls_feed(fixture->tls[i], (struct view){0}));
        hello = tls_output(fixture->tls[i]);
        assert_int_equal(write(fixture->fds[i], hello.data, hello.size), hello.size);
        tls_output_sent(fixture->tls[i], hello.size);
    }
}

static void peers_end(struct fixture *fixture)
{
    for (unsigned i = 0; i < PEER_COUNT; i++) {
        (void)close(fixture->fds[i]);
        tls_free(fixture->tls[i]);
    }
}

static unsigned answered_count(const struct fixture *fixture)
{
    struct pollfd polls[PEER_COUNT];
    int count;

    for (unsigned i = 0; i < PEER_COUNT; i++) {
        polls[i] = (struct pollfd){.fd = fixture->fds[i], .events = POLLIN};
    }
    count = poll(polls, PEER_COUNT, 0);
    assert_true(count >= 0);
    return (unsigned)count;
}

TEST(many_handshakes_leave_the_loop_its_turns)
{
    struct fixture *fixture = *state;
    unsigned turns = 0, answered;

    peers_say_hello(fixture);
    /* A signature and two key agreements each, even the fastest machine needs 30 ms for all. */
    for (unsigned all = 0; (answered = answered_count(fixture)) < PEER_COUNT; all++) {
        assert_true(all < TURN_MAX);
        (void)uv_run(&fixture->loop, UV_RUN_NOWAIT);
        turns += answered > 0;
    }
    assert_true(turns >= 4);
    peers_end(fixture);
}

static bool is_answered(int fd)
{
    struct pollfd waiting = {.fd = fd, .events = POLLIN};
    char byte;

    return poll(&waiting, 1, 0) == 1 && recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 1;
}

TEST(a_handshake_that_has_begun_goes_before_new_ones)
{
    struct fixture *fixture = *state;
    uint8_t answer[4096];
    struct view rest;
    ssize_t size;

    peers_say_hello(fixture);
    while (!is_answered(fixture->fds[0])) {
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
    size = read(fixture->fds[0], answer, sizeof answer);
    assert_true(size > 0);
    assert_ok(tls_feed(fixture->tls[0], (struct view){answer, (size_t)size}));
    rest = tls_output(fixture->tls[0]);
    assert_int_equal(write(fixture->fds[0], rest.data, rest.size), rest.size);
    while (fixture->opened_count == 0) {
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
    assert_true(answered_count(fixture) < PEER_COUNT - 1);
    peers_end(fixture);
}

TEST(handshakes_of_peers_that_went_are_forgotten)
{
    struct fixture *fixture = *state;

    peers_say_hello(fixture);
    for (unsigned i = 0; i + 1 < PEER_COUNT; i++) {
        assert_int_equal(shutdown(fixture->fds[i], SHUT_WR), 0);
    }
    for (unsigned turns = 0; !is_answered(fixture->fds[PEER_COUNT - 1]) ||
                             listener_connection_count(fixture->listener) != 1;
         turns++) {
        assert_true(turns < TURN_MAX);
        loop_for(&fixture->loop, 1);
    }
    /* Whoever was not served when it went was not served afterwards. */
    assert_false(is_answered(fixture->fds[PEER_COUNT - 2]));
    peers_end(fixture);
}

/* As far as the client's side is done, and what it says then; the server has not seen it yet. */
static struct view hello_and_talk(struct fixture *fixture)
{
    static uint8_t frame[FRAME_HEADER_SIZE + FRAME_SIZE], answer[16384];
    struct tls *tls;

    fixture->fds[0] = socket_connect(fixture);
    assert_ok(tls_new(fixture->client_tls, &fixture->tls[0]));
    tls = fixture->tls[0];
    assert_ok(tls_feed(tls, (struct view){0}));
    while (!tls_is_open(tls)) {
        struct view hello = tls_output(tls);
        ssize_t size;

        assert_int_equal(write(fixture->fds[0], hello.data, hello.size), hello.size);
        tls_output_sent(tls, hello.size);
        loop_for(&fixture->loop, 20);
        size = recv(fixture->fds[0], answer, sizeof answer, MSG_DONTWAIT);
        assert_true(size > 0);
        assert_ok(tls_feed(tls, (struct view){answer, (size_t)size}));
    }
    frame_header(FRAME_SIZE, frame);
    for (unsigned i = 0; i < FRAME_COUNT; i++) {
        assert_ok(tls_write(tls, VIEW_OF_ARRAY(frame)));
    }
    return tls_output(tls);
}

TEST(client_that_speaks_before_its_turn_is_heard_afterwards)
{
    struct fixture *fixture = *state;
    struct view talk = hello_and_talk(fixture);

    while (talk.size > 0) {
        ssize_t sent = send(fixture->fds[0], talk.data, talk.size, MSG_DONTWAIT | MSG_NOSIGNAL);

        talk = sent > 0 ? (struct view){talk.data + sent, talk.size - (size_t)sent} : talk;
        assert_true(sent > 0 || errno == EAGAIN);
        (void)uv_run(&fixture->loop, UV_RUN_NOWAIT);
    }
    assert_true(loop_until(&fixture->loop, &fixture->has_heard_all, 10000));
    (void)close(fixture->fds[0]);
    tls_free(fixture->tls[0]);
}
