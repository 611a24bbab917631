#include "lib/transport/connection.h"

#include "tests/support/base/test.h"
#include "tests/support/transport/credentials.h"
#include "tests/support/transport/loop.h"
#include "tests/support/transport/net_fixture.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

#define HOSTS "/etc/hosts"

/* Names for this process alone, who sees another file there. */
static bool has_names;

static void names_make(void)
{
    static const char names[] = "127.0.0.1 localhost\n"
                                "127.0.0.1 several.test\n127.0.0.2 several.test\n"
                                "127.0.0.3 several.test\n";
    char path[] = "/tmp/tccp-hosts-XXXXXX";
    int fd = mkstemp(path);

    assert_true(fd >= 0);
    assert_int_equal(write(fd, names, strlen(names)), strlen(names));
    has_names = (unshare(CLONE_NEWNS) == 0 || unshare(CLONE_NEWUSER | CLONE_NEWNS) == 0) &&
                mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
                mount(path, HOSTS, NULL, MS_BIND, NULL) == 0;
    (void)close(fd);
    (void)unlink(path);
}

/* Before there is another thread. */
static int setup(void **state)
{
    names_make();
    return make_credentials(state);
}

TESTS_HAVE(.before_all = setup, .after_all = free_credentials);

/* A listener that nobody accepts from, as that of a process that sleeps. */
static int sleeper_new(const char *host, uint16_t port, int backlog, struct sockaddr_in *ret_name)
{
    socklen_t size = sizeof *ret_name;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    *ret_name = (struct sockaddr_in){
        .sin_family = AF_INET, .sin_addr.s_addr = inet_addr(host), .sin_port = htons(port)};
    assert_int_equal(bind(fd, (struct sockaddr *)ret_name, size), 0);
    assert_int_equal(listen(fd, backlog), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)ret_name, &size), 0);
    return fd;
}

/* --- refusals --- */

TEST(a_server_that_the_dialer_refuses_never_opens)
{
    struct fixture *fixture = fixture_new();
    struct dial_config config;
    struct connection *connection;

    fixture_listen(fixture);
    config = dial_config(fixture);
    config.verify = credentials_verify;
    config.verify_argument = (void *)(uintptr_t) "another server";
    assert_ok(connection_dial(&config, &connection));
    assert_true(loop_until(&fixture->loop, &fixture->client.is_closed, WAIT_MS));
    assert_false(fixture->client.is_open || fixture->server.is_open);
    assert_status(fixture->client.reason, STATUS_REFUSED);
    assert_non_null(strstr(fixture->client.detail, "server instead of another server"));
    fixture_free(fixture);
}

TEST(a_dialer_gives_up_on_a_server_that_says_nothing)
{
    struct fixture *fixture = fixture_new();
    struct sockaddr_in name;
    struct dial_config config;
    struct connection *connection;
    int fd = sleeper_new("127.0.0.1", 0, 1, &name);

    (void)snprintf(fixture->address, sizeof fixture->address, "127.0.0.1:%u", ntohs(name.sin_port));
    config = dial_config(fixture);
    config.limits.handshake_timeout_ms = 100;
    assert_ok(connection_dial(&config, &connection));
    assert_true(loop_until(&fixture->loop, &fixture->client.is_closed, WAIT_MS));
    assert_status(fixture->client.reason, STATUS_TIMEOUT);
    assert_non_null(strstr(fixture->client.detail, "does not answer"));
    (void)close(fd);
    fixture_free(fixture);
}

TEST(nobody_listening_is_told_with_the_address)
{
    struct fixture *fixture = fixture_new();

    fixture_listen(fixture);
    fixture_stop_listening(fixture);
    dial(fixture);
    assert_true(loop_until(&fixture->loop, &fixture->client.is_closed, WAIT_MS));
    assert_status(fixture->client.reason, STATUS_IO);
    assert_non_null(strstr(fixture->client.detail, fixture->address));
    assert_non_null(strstr(fixture->client.detail, "refused"));
    fixture_free(fixture);
}

TEST(a_name_that_does_not_resolve_is_told)
{
    struct fixture *fixture = fixture_new();

    (void)snprintf(fixture->address, sizeof fixture->address, "no-such-host.invalid:1");
    dial(fixture);
    assert_true(loop_until(&fixture->loop, &fixture->client.is_closed, WAIT_MS));
    assert_status(fixture->client.reason, STATUS_IO);
    assert_non_null(strstr(fixture->client.detail, "no-such-host.invalid"));
    fixture_free(fixture);
}

TEST(a_name_of_which_no_address_listens_is_told)
{
    struct fixture *fixture = fixture_new();

    if (!has_names) {
        fixture_free(fixture);
        skip();
    }
    fixture_listen(fixture);
    (void)snprintf(fixture->address, sizeof fixture->address, "several.test:%u",
                   listener_port(fixture->listener));
    fixture_stop_listening(fixture);
    dial(fixture);
    assert_true(loop_until(&fixture->loop, &fixture->client.is_closed, WAIT_MS));
    assert_status(fixture->client.reason, STATUS_IO);
    assert_non_null(strstr(fixture->client.detail, "refused"));
    fixture_free(fixture);
}

/* --- service --- */

/* A process sleeps at the first address, which is the nearest; at the third, nothing is heard of
 * those who knock: its only place is taken. */
TEST(silent_addresses_of_a_name_keep_nobody_from_the_others)
{
    struct fixture *fixture = fixture_new();
    struct sockaddr_in name;
    char address[32];
    uint16_t port;
    int sleeper, off, guest;

    if (!has_names) {
        fixture_free(fixture);
        skip();
    }
    /* The port is found at the address that all other tests use, too. */
    sleeper = sleeper_new("127.0.0.1", 0, 1, &name);
    port = ntohs(name.sin_port);
    (void)snprintf(address, sizeof address, "127.0.0.2:%u", port);
    fixture->config.address = address;
    fixture_listen(fixture);
    off = sleeper_new("127.0.0.3", port, 0, &name);
    guest = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(guest, (struct sockaddr *)&name, sizeof name), 0);
    (void)snprintf(fixture->address, sizeof fixture->address, "several.test:%u", port);
    connect_both(fixture);
    assert_int_equal(strncmp(fixture->client.peer_address, "127.0.0.2:", 10), 0);
    fixture_free(fixture);
    (void)close(guest);
    (void)close(off);
    (void)close(sleeper);
}

TEST(names_and_ipv6_are_dialed)
{
    struct fixture *fixture = fixture_new();

    fixture_listen(fixture);
    (void)snprintf(fixture->address, sizeof fixture->address, "localhost:%u",
                   listener_port(fixture->listener));
    connect_both(fixture);
    assert_int_equal(strncmp(fixture->client.peer_address, "127.0.0.1:", 10), 0);
    fixture_free(fixture);

    fixture = fixture_new();
    fixture->config.address = "[::1]:0";
    if (listener_open(&fixture->config, &fixture->listener, NULL) == STATUS_OK) {
        (void)snprintf(fixture->address, sizeof fixture->address, "[::1]:%u",
                       listener_port(fixture->listener));
        connect_both(fixture);
        assert_int_equal(strncmp(fixture->server.peer_address, "[::1]:", 6), 0);
    }
    fixture_free(fixture);
}

TEST(dialing_can_be_given_up_at_any_moment)
{
    for (unsigned turns = 0; turns < 12; turns++) {
        struct fixture *fixture = fixture_new();
        struct dial_config config;
        struct connection *connection;

        fixture_listen(fixture);
        config = dial_config(fixture);
        if (turns % 2) {
            (void)snprintf(fixture->address, sizeof fixture->address, "localhost:%u",
                           listener_port(fixture->listener));
        }
        assert_ok(connection_dial(&config, &connection));
        for (unsigned i = 0; i < turns; i++) {
            (void)uv_run(&fixture->loop, UV_RUN_NOWAIT);
        }
        connection_close(connection);
        fixture->client.connection = NULL;
        assert_true(loop_until(&fixture->loop, &fixture->client.is_closed, WAIT_MS));
        assert_status(fixture->client.reason, STATUS_OK);
        fixture_free(fixture);
    }
}
