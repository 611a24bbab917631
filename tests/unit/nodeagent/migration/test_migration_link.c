/* Links of true sides: how they wait for each other, serve, and end. */
#include "nodeagent/migration/migration_link.h"

#include "lib/transport/timer.h"
#include "tests/support/migration/migration_link_fixture.h"
#include "tests/support/transport/loop.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

TESTS_HAVE(.before_all = vm_set_up, .after_all = vm_tear_down);

/* --- a disk that goes along --- */

static void link_with_disk(struct fixture *fixture, unsigned at_source, unsigned at_destination)
{
    struct migration_link_config config = config_of(fixture, &fixture->destination);

    config.disk_slots = at_destination;
    assert_ok(migration_link_expect(fixture->port, &config, &fixture->destination.link));
    config = config_of(fixture, &fixture->source);
    config.disk_slots = at_source;
    assert_ok(migration_link_dial(&config, fixture->address, &fixture->source.link));
    turn_until(fixture, &fixture->source.is_ready);
}

static void assert_carries(int from, int to, char sent)
{
    char received = 0;

    assert_int_equal(send(from, &sent, 1, 0), 1);
    assert_int_equal(recv(to, &received, 1, 0), 1);
    assert_int_equal(received, sent);
}

TEST(each_disk_has_a_channel_of_its_own)
{
    const unsigned slots = 1 << 0 | 1 << 2 | 1 << (DISK_SLOT_COUNT - 1);
    struct fixture *fixture = fixture_new(state);

    link_with_disk(fixture, slots, slots);
    turn_until(fixture, &fixture->destination.is_ready);
    for (unsigned slot = 0; slot < DISK_SLOT_COUNT; slot++) {
        const int from = migration_link_take_disk_channel(fixture->source.link, slot);
        const int to = migration_link_take_disk_channel(fixture->destination.link, slot);

        assert_int_equal(migration_link_take_disk_channel(fixture->source.link, slot), -1);
        if (slots >> slot & 1) {
            assert_carries(from, to, (char)('0' + slot));
            (void)close(from);
            (void)close(to);
        } else {
            assert_true(from < 0 && to < 0);
        }
    }
    assert_carries(fixture->source.fd, fixture->destination.fd, 'm');
    fixture_free(fixture);
}

TEST(a_destination_that_expects_no_disk_takes_no_channel_for_one)
{
    struct fixture *fixture = fixture_new(state);

    link_with_disk(fixture, 1, 0);
    turn_until(fixture, &fixture->destination.is_ready);
    assert_int_equal(migration_link_take_disk_channel(fixture->destination.link, 0), -1);
    assert_carries(fixture->source.fd, fixture->destination.fd, 'm');
    fixture_free(fixture);
}

/* --- waiting --- */

TEST(a_destination_that_does_not_answer_is_dialed_again)
{
    struct fixture *fixture = fixture_new(state);

    agent_listen(fixture, ANSWER_NOTHING);
    dial(fixture);
    turn_until(fixture, &fixture->agent.has_hello);
    turn_until(fixture, &fixture->agent.is_closed);
    fixture->agent.is_open = false;
    turn_until(fixture, &fixture->agent.is_open);
    assert_int_equal(fixture->agent.opened, 2);
    assert_false(fixture->source.is_ready || fixture->source.is_failed);
    fixture_free(fixture);
}

/* A socket that listens and has room for one who is not accepted. */
static int listen_for_one(struct fixture *fixture)
{
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof name;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&name, size), 0);
    assert_int_equal(listen(fd, 0), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&name, &size), 0);
    (void)snprintf(fixture->address, sizeof fixture->address, "127.0.0.1:%u", ntohs(name.sin_port));
    return fd;
}

TEST(a_channel_that_cannot_be_connected_is_not_waited_for)
{
    for (unsigned how = 0; how < 2; how++) {
        struct fixture *fixture = fixture_new(state);
        int listening = listen_for_one(fixture), fillers[3];
        struct sockaddr_in name;
        socklen_t size = sizeof name;
        uint64_t begin_ms;

        dial(fixture);
        agent_accept(fixture, listening);
        assert_int_equal(getsockname(listening, (struct sockaddr *)&name, &size), 0);
        if (how == 0) {
            assert_int_equal(close(listening), 0); /* is refused */
        }
        for (size_t i = 0; i < ARRAY_SIZE(fillers); i++) { /* or never answered */
            fillers[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
            (void)!connect(fillers[i], (struct sockaddr *)&name, size);
        }
        begin_ms = time_boot_ms();
        agent_say_hello(fixture, &fixture->ticket);
        turn_until(fixture, &fixture->agent.is_closed);
        assert_true(time_boot_ms() - begin_ms < SILENCE_MS + SILENCE_MS / 2);
        assert_true(how == 0 || time_boot_ms() - begin_ms >= SILENCE_MS);
        assert_false(fixture->source.is_ready || fixture->source.is_failed);
        for (size_t i = 0; i < ARRAY_SIZE(fillers); i++) {
            (void)close(fillers[i]);
        }
        if (how == 1) {
            (void)close(listening);
        }
        fixture_free(fixture);
    }
}

TEST(nobody_there_fails_both_sides_when_the_ticket_ends)
{
    struct fixture *fixture = fixture_new(state);
    uint64_t begin_ms = time_boot_ms(), lived_ms;

    fixture->ticket.lifetime_ms = SHORT_LIFE_MS;
    expect(fixture);
    (void)snprintf(fixture->address, sizeof fixture->address, "127.0.0.1:1");
    dial(fixture);
    turn_until(fixture, &fixture->source.is_failed);
    turn_until(fixture, &fixture->destination.is_failed);
    lived_ms = time_boot_ms() - begin_ms;
    assert_true(lived_ms >= SHORT_LIFE_MS && lived_ms < SHORT_LIFE_MS + SILENCE_MS / 2);
    assert_non_null(strstr(fixture->source.reason, "time is over"));
    /* Owners read the reason, and must not learn the destination's address. */
    assert_non_null(strstr(fixture->source.reason, "cannot connect to the destination"));
    assert_null(strstr(fixture->source.reason, "127.0.0.1"));
    assert_non_null(strstr(fixture->destination.reason, "time is over"));
    fixture_free(fixture);
}

TEST(a_ticket_that_came_long_ago_is_over)
{
    struct fixture *fixture = fixture_new(state);
    struct migration_link_config config = config_of(fixture, &fixture->source);

    fixture->ticket.lifetime_ms = SILENCE_MS;
    config.received_ms -= SILENCE_MS;
    assert_ok(migration_link_dial(&config, fixture->address, &fixture->source.link));
    turn_until(fixture, &fixture->source.is_failed);
    assert_true(time_boot_ms() - config.received_ms < SILENCE_MS + SILENCE_MS / 2);
    /* and one that lives for ever does not end before it began */
    fixture->ticket.lifetime_ms = UINT64_MAX;
    expect(fixture);
    loop_for(&fixture->loop, SHORT_MS);
    assert_false(fixture->destination.is_failed);
    fixture_free(fixture);
}

TEST(a_new_registration_or_the_ports_end_fails_who_waits)
{
    struct fixture *fixture = fixture_new(state);

    expect(fixture);
    assert_ok(migration_port_set_identity(
        fixture->port, bytes_view(&fixture->destination_certificate), fixture->vm->peer_sign));
    assert_false(fixture->destination.is_failed); /* never inside a call */
    turn_until(fixture, &fixture->destination.is_failed);
    assert_non_null(strstr(fixture->destination.reason, "registration"));
    migration_link_close(TAKE(fixture->destination.link));
    fixture->destination.is_failed = false;
    /* in the middle of it */
    expect(fixture);
    agent_dial(fixture);
    agent_say_hello(fixture, &fixture->ticket);
    turn_until(fixture, &fixture->agent.has_hello);
    migration_port_close(TAKE(fixture->port));
    turn_until(fixture, &fixture->destination.is_failed);
    assert_non_null(strstr(fixture->destination.reason, "closed"));
    turn_until(fixture, &fixture->agent.is_closed);
    fixture_free(fixture);
}

/* --- service --- */

static void assert_flows(int from, int to, const char *text)
{
    char buffer[64] = "";

    assert_int_equal(send(from, text, strlen(text), MSG_NOSIGNAL), strlen(text));
    assert_int_equal(recv(to, buffer, strlen(text), MSG_WAITALL), strlen(text));
    assert_string_equal(buffer, text);
}

TEST(both_sides_come_to_one_secret_and_a_channel)
{
    struct fixture *fixture = fixture_new(state);
    struct owner *source = &fixture->source, *destination = &fixture->destination;
    struct digest id;

    expect(fixture);
    dial(fixture);
    become_ready(fixture);
    assert_int_equal(source->secret.size, MIGRATION_SECRET_SIZE);
    assert_true(view_equal(bytes_view(&source->secret), bytes_view(&destination->secret)));
    id = migration_session_id(&fixture->vm->scope, bytes_view(&source->secret));
    assert_true(digest_equal(&id, &source->session));
    assert_true(digest_equal(&id, &destination->session));
    assert_flows(source->fd, destination->fd, "QEVM");
    assert_flows(destination->fd, source->fd, "and back");
    /* The ticket's time bounds the beginning only, and the port is not needed any more. */
    migration_port_close(TAKE(fixture->port));
    loop_for(&fixture->loop, SHORT_MS);
    assert_false(source->is_failed || destination->is_failed);
    assert_flows(source->fd, destination->fd, "still");
    fixture_free(fixture);
}

TEST(a_link_that_is_ready_outlives_ticket_and_identity)
{
    struct fixture *fixture = fixture_new(state);

    fixture->ticket.lifetime_ms = SHORT_LIFE_MS;
    expect(fixture);
    dial(fixture);
    become_ready(fixture);
    assert_ok(migration_port_set_identity(fixture->port, (struct view){0}, NULL));
    loop_for(&fixture->loop, 2 * SHORT_LIFE_MS);
    assert_false(fixture->source.is_failed || fixture->destination.is_failed);
    fixture_free(fixture);
}

TEST(every_session_has_a_secret_of_its_own)
{
    struct fixture *first = fixture_new(state), *second = fixture_new(state);

    expect(first);
    dial(first);
    become_ready(first);
    expect(second);
    dial(second);
    become_ready(second);
    assert_false(view_equal(bytes_view(&first->source.secret), bytes_view(&second->source.secret)));
    fixture_free(first);
    fixture_free(second);
}

TEST(the_destination_may_be_late)
{
    struct fixture *fixture = fixture_new(state);
    char error[LISTENER_ERROR_SIZE];

    migration_port_close(TAKE(fixture->port));
    dial(fixture); /* nobody listens */
    loop_for(&fixture->loop, 2 * SHORT_MS);
    assert_ok(migration_port_open(&fixture->loop, fixture->address, &fixture->port, error));
    loop_for(&fixture->loop, 2 * SHORT_MS); /* there is no registration */
    assert_ok(migration_port_set_identity(
        fixture->port, bytes_view(&fixture->destination_certificate), fixture->vm->peer_sign));
    loop_for(&fixture->loop, 2 * SHORT_MS); /* nothing is expected */
    expect(fixture);
    become_ready(fixture);
    fixture_free(fixture);
}

TEST(names_are_dialed)
{
    struct fixture *fixture = fixture_new(state);

    (void)snprintf(fixture->address, sizeof fixture->address, "localhost:%u",
                   migration_port_number(fixture->port));
    expect(fixture);
    dial(fixture);
    become_ready(fixture);
    fixture_free(fixture);
}

TEST(two_migrations_share_a_port)
{
    struct fixture *fixture = fixture_new(state);
    struct owner source = {.fd = -1}, destination = {.fd = -1};
    struct migration_ticket first = fixture->ticket;
    struct migration_link_config config;

    expect(fixture);
    fixture->ticket.migration = 10;
    fixture->ticket.digest = sha256(view_string("another ticket"));
    config = config_of(fixture, &destination);
    assert_ok(migration_link_expect(fixture->port, &config, &destination.link));
    config = config_of(fixture, &source);
    assert_ok(migration_link_dial(&config, fixture->address, &source.link));
    fixture->ticket = first;
    dial(fixture);
    become_ready(fixture);
    turn_until(fixture, &source.is_ready);
    turn_until(fixture, &destination.is_ready);
    assert_flows(fixture->source.fd, fixture->destination.fd, "first");
    assert_flows(source.fd, destination.fd, "second");
    assert_false(digest_equal(&source.session, &fixture->source.session));
    owner_free(&source);
    owner_free(&destination);
    fixture_free(fixture);
}

TEST(a_session_that_breaks_before_the_channel_costs_nothing)
{
    struct fixture *fixture = fixture_new(state);
    const uint8_t zeroes[MIGRATION_CHANNEL_GREETING_SIZE] = MIGRATION_CHANNEL_MAGIC;
    struct digest secret;
    char byte;
    int fd;

    expect(fixture);
    agent_dial(fixture);
    agent_say_hello(fixture, &fixture->ticket);
    turn_until(fixture, &fixture->agent.has_hello);
    secret = agent_secret(&fixture->agent, &fixture->ticket);
    connection_abort(fixture->agent.connection, STATUS_OK, "test");
    turn_until(fixture, &fixture->agent.is_closed);
    loop_for(&fixture->loop, SHORT_MS);
    /* Its token went with it, and left no other in its place. */
    for (unsigned i = 0; i < 2; i++) {
        fd = i ? raw_dial(fixture, zeroes, sizeof zeroes)
               : agent_channel(fixture, &secret, CHANNEL_MEMORY, SIDE_DESTINATION);
        loop_for(&fixture->loop, SHORT_MS);
        assert_int_equal(recv(fd, &byte, 1, MSG_DONTWAIT), 0);
        (void)close(fd);
    }
    dial(fixture);
    become_ready(fixture);
    fixture_free(fixture);
}

/* --- the end --- */

TEST(the_death_of_the_other_agent_is_noticed)
{
    for (unsigned how = 0; how < 3; how++) {
        struct fixture *fixture = fixture_new(state);
        struct digest secret;
        uint64_t begin_ms;
        int fd;

        expect(fixture);
        agent_dial(fixture);
        agent_say_hello(fixture, &fixture->ticket);
        turn_until(fixture, &fixture->agent.has_hello);
        secret = agent_secret(&fixture->agent, &fixture->ticket);
        fd = agent_channel(fixture, &secret, CHANNEL_MEMORY, SIDE_DESTINATION);
        turn_until(fixture, &fixture->destination.is_ready);
        begin_ms = time_boot_ms();
        if (how == 0) {
            connection_abort(fixture->agent.connection, STATUS_OK, "test");
        } else if (how == 1) {
            connection_close(fixture->agent.connection);
        } else { /* What it says now makes no sense. */
            agent_say_hello(fixture, &fixture->ticket);
        }
        turn_until(fixture, &fixture->destination.is_failed);
        assert_true(time_boot_ms() - begin_ms < SILENCE_MS); /* not by waiting for it */
        assert_true(fixture->destination.reason[0] != 0);
        /* The channel is its owner's, whatever became of the session. */
        assert_flows(fd, fixture->destination.fd, "rest");
        (void)close(fd);
        fixture_free(fixture);
    }
}

TEST(who_closes_a_link_ends_the_other_side)
{
    for (unsigned side = 0; side < 2; side++) {
        struct fixture *fixture = fixture_new(state);
        struct owner *one = side ? &fixture->source : &fixture->destination;
        struct owner *other = side ? &fixture->destination : &fixture->source;

        expect(fixture);
        dial(fixture);
        become_ready(fixture);
        migration_link_close(TAKE(one->link));
        turn_until(fixture, &other->is_failed);
        assert_non_null(strstr(other->reason, "gone"));
        assert_false(one->is_failed);
        fixture_free(fixture);
    }
}

TEST(nothing_is_said_after_the_close)
{
    for (unsigned turns = 0; turns < 40; turns++) {
        struct fixture *fixture = fixture_new(state);
        bool was_ready[2], was_failed[2];

        expect(fixture);
        dial(fixture);
        for (unsigned i = 0; i < turns; i++) {
            (void)uv_run(&fixture->loop, UV_RUN_NOWAIT);
        }
        was_ready[0] = fixture->source.is_ready;
        was_failed[0] = fixture->source.is_failed;
        migration_link_close(TAKE(fixture->source.link));
        if (turns % 2) {
            migration_port_close(TAKE(fixture->port));
        }
        was_ready[1] = fixture->destination.is_ready;
        was_failed[1] = fixture->destination.is_failed;
        migration_link_close(TAKE(fixture->destination.link));
        loop_for(&fixture->loop, 10);
        assert_true(fixture->source.is_ready == was_ready[0] &&
                    fixture->source.is_failed == was_failed[0]);
        assert_true(fixture->destination.is_ready == was_ready[1] &&
                    fixture->destination.is_failed == was_failed[1]);
        fixture_free(fixture);
    }
}

TEST(a_link_may_be_closed_from_its_callbacks)
{
    struct fixture *fixture = fixture_new(state);

    fixture->source.closes_when_ready = true;
    fixture->destination.closes_when_failed = true;
    expect(fixture);
    dial(fixture);
    become_ready(fixture);
    turn_until(fixture, &fixture->destination.is_failed);
    assert_null(fixture->destination.link);
    fixture_free(fixture);

    fixture = fixture_new(state);
    fixture->destination.closes_when_ready = true;
    fixture->source.closes_when_failed = true;
    expect(fixture);
    dial(fixture);
    become_ready(fixture);
    turn_until(fixture, &fixture->source.is_failed);
    fixture_free(fixture);
}
