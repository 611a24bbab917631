#include "tests/support/transport/net_fixture.h"

#include "tests/support/base/test.h"
#include "tests/support/transport/credentials.h"
#include "tests/support/transport/loop.h"

#include <stdio.h>
#include <stdlib.h>

static struct credentials server_credentials, client_credentials;

int make_credentials(void **state)
{
    (void)state;
    server_credentials = credentials_make("server");
    client_credentials = credentials_make("client");
    return 0;
}

int free_credentials(void **state)
{
    (void)state;
    credentials_free(&server_credentials);
    credentials_free(&client_credentials);
    return 0;
}

static void on_open(struct connection *connection, void *argument,
                    const struct connection_peer *peer)
{
    struct end *end = argument;

    end->connection = connection;
    end->is_open = true;
    end->has_certificate = peer->certificate.size > 0;
    end->uid = peer->uid;
    (void)snprintf(end->peer_address, sizeof end->peer_address, "%s", peer->address);
}

static void on_accepted(struct connection *connection, void *argument,
                        const struct connection_peer *peer)
{
    struct fixture *fixture = argument;

    connection_set_argument(connection, &fixture->server);
    on_open(connection, &fixture->server, peer);
}

static void work_for(unsigned duration_us)
{
    uint64_t end_ns = uv_hrtime() + duration_us * UINT64_C(1000);

    while (uv_hrtime() < end_ns) {
    }
}

static void on_frame(struct connection *connection, void *argument, struct view frame)
{
    struct end *end = argument;

    work_for(end == &end->fixture->server ? end->fixture->work_us : 0);
    end->frames++;
    end->bytes += frame.size;
    if (frame.data[0] != (uint8_t)(end->last + 1)) {
        end->is_order_broken = true;
    }
    end->last = frame.data[0];
    end->has_enough = end->frames >= end->frames_wanted;
    if (end->fixture->echo && end == &end->fixture->server) {
        assert_ok(
            connection_send(connection, end->fixture->answer.size ? end->fixture->answer : frame));
    }
    if (end->pause_on_frame) {
        end->pause_on_frame = false;
        connection_pause(connection);
    }
}

static void on_drain(struct connection *connection, void *argument)
{
    (void)connection;
    ((struct end *)argument)->is_drained = true;
}

static void on_close(struct connection *connection, void *argument, enum status reason,
                     const char *detail)
{
    struct end *end = argument;

    (void)connection;
    assert_false(end->is_closed); /* exactly once */
    end->is_closed = true;
    end->connection = NULL;
    end->reason = reason;
    (void)snprintf(end->detail, sizeof end->detail, "%s", detail);
}

void ignore_close(struct connection *connection, void *argument, enum status reason,
                  const char *detail)
{
    (void)connection, (void)argument, (void)reason, (void)detail;
}

void fixture_listen(struct fixture *fixture)
{
    char error[LISTENER_ERROR_SIZE];

    if (listener_open(&fixture->config, &fixture->listener, error) != STATUS_OK) {
        fail_msg("%s", error);
    }
    if (fixture->config.tls) {
        (void)snprintf(fixture->address, sizeof fixture->address, "127.0.0.1:%u",
                       listener_port(fixture->listener));
    } else {
        (void)snprintf(fixture->address, sizeof fixture->address, "%s", fixture->config.address);
    }
}

struct fixture *fixture_new(void)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);

    assert_non_null(fixture);
    assert_int_equal(uv_loop_init(&fixture->loop), 0);
    fixture->server_tls = credentials_context(&server_credentials, TLS_SERVER, ALPN, "client");
    fixture->client_tls = credentials_context(&client_credentials, TLS_CLIENT, ALPN, "server");
    fixture->server.fixture = fixture->client.fixture = fixture;
    fixture->config = (struct listener_config){
        .loop = &fixture->loop,
        .address = "127.0.0.1:0",
        .tls = fixture->server_tls,
        .callbacks = {on_accepted, on_frame, on_drain, on_close},
        .argument = fixture,
    };
    return fixture;
}

static void on_listener_closed(void *argument)
{
    ((struct fixture *)argument)->listener_is_closed = true;
}

void fixture_stop_listening(struct fixture *fixture)
{
    listener_close(TAKE(fixture->listener), on_listener_closed, fixture);
    assert_true(loop_until(&fixture->loop, &fixture->listener_is_closed, WAIT_MS));
}

void fixture_free(struct fixture *fixture)
{
    if (fixture->client.connection) {
        connection_close(fixture->client.connection);
    }
    if (fixture->listener) {
        fixture_stop_listening(fixture);
    }
    assert_true(loop_finish(&fixture->loop)); /* No handle is left. */
    tls_context_release(fixture->server_tls);
    tls_context_release(fixture->client_tls);
    free(fixture);
}

struct dial_config dial_config(struct fixture *fixture)
{
    return (struct dial_config){
        .loop = &fixture->loop,
        .address = fixture->address,
        .tls = fixture->config.tls ? fixture->client_tls : NULL,
        .callbacks = {on_open, on_frame, on_drain, on_close},
        .argument = &fixture->client,
    };
}

void dial(struct fixture *fixture)
{
    struct dial_config config = dial_config(fixture);
    struct connection *connection;

    assert_ok(connection_dial(&config, &connection));
}

void connect_both(struct fixture *fixture)
{
    dial(fixture);
    assert_true(loop_until(&fixture->loop, &fixture->client.is_open, WAIT_MS));
    assert_true(loop_until(&fixture->loop, &fixture->server.is_open, WAIT_MS));
}

static void on_socket(void *argument, int fd)
{
    struct fixture *fixture = argument;

    fixture->accepted_fd = fd;
    fixture->has_socket = true;
}

struct fixture *raw_fixture_new(void)
{
    struct fixture *fixture = fixture_new();

    fixture->config.tls = NULL;
    fixture->config.on_socket = on_socket;
    fixture_listen(fixture);
    (void)snprintf(fixture->address, sizeof fixture->address, "127.0.0.1:%u",
                   listener_port(fixture->listener));
    fixture->config.tls = fixture->server_tls; /* for dial() and adopt() */
    return fixture;
}

struct adopt_config adopt_config(struct fixture *fixture)
{
    return (struct adopt_config){
        .loop = &fixture->loop,
        .fd = fixture->accepted_fd,
        .tls = fixture->server_tls,
        .callbacks = {on_open, on_frame, on_drain, on_close},
        .argument = &fixture->server,
    };
}

void adopt(struct fixture *fixture)
{
    struct adopt_config config;

    assert_true(loop_until(&fixture->loop, &fixture->has_socket, WAIT_MS));
    config = adopt_config(fixture);
    assert_ok(connection_adopt(&config, &fixture->server.connection));
}
