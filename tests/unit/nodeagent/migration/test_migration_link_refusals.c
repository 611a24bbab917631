/* Agents that are not who the ticket names, lie, or fall silent; and links that are not begun. */
#include "nodeagent/migration/migration_link.h"

#include "lib/transport/timer.h"
#include "tests/support/migration/migration_link_fixture.h"
#include "tests/support/transport/loop.h"

#include <sys/socket.h>
#include <unistd.h>

TESTS_HAVE(.before_all = vm_set_up, .after_all = vm_tear_down);

static void assert_agent_is_shut_out(struct fixture *fixture)
{
    turn_until(fixture, &fixture->agent.is_closed);
    assert_false(fixture->agent.has_hello);
    assert_false(fixture->destination.is_ready || fixture->destination.is_failed);
}

/* By the TLS alert that says so, before anything that it may say is looked at. */
static void assert_agent_fails_the_handshake(struct fixture *fixture)
{
    assert_agent_is_shut_out(fixture);
    assert_status(fixture->agent.reason, STATUS_UNTRUSTED);
}

/* --- the VM's key --- */

static void assert_source_fails(struct fixture *fixture, const char *reason)
{
    turn_until(fixture, &fixture->source.is_failed);
    assert_false(fixture->source.is_ready);
    assert_non_null(strstr(fixture->source.reason, reason));
}

TEST(a_source_without_the_vm_key_gets_no_answer)
{
    struct fixture *fixture = fixture_new(state);
    struct migration_link_config config = config_of(fixture, &fixture->destination);
    const struct digest other = vm_other_digest(&fixture->vm_subkey);

    config.vm_subkey = digest_view(&other);
    assert_ok(migration_link_expect(fixture->port, &config, &fixture->destination.link));
    agent_dial(fixture);
    agent_say_hello(fixture, &fixture->ticket);
    assert_agent_is_shut_out(fixture);
    fixture_free(fixture);
}

TEST(a_destination_without_the_vm_key_can_neither_compute_nor_echo_a_proof)
{
    static const enum answer answers[] = {ANSWER_TRUE, ANSWER_ECHO};

    for (size_t i = 0; i < ARRAY_SIZE(answers); i++) {
        struct fixture *fixture = fixture_new(state);
        struct migration_link_config config = config_of(fixture, &fixture->source);
        const struct digest other = vm_other_digest(&fixture->vm_subkey);

        config.vm_subkey = digest_view(&other);
        agent_listen(fixture, answers[i]);
        assert_ok(migration_link_dial(&config, fixture->address, &fixture->source.link));
        assert_source_fails(fixture, "lacks the VM's key");
        fixture_free(fixture);
    }
}

TEST(two_current_agents_use_the_vm_key_although_the_ticket_does_not_need_it)
{
    struct fixture *fixture = fixture_new(state);
    struct migration_link_config config = config_of(fixture, &fixture->source);
    const struct digest other = vm_other_digest(&fixture->vm_subkey);

    assert_false(migration_needs_vm_key(&fixture->ticket, fixture->vm_format));
    fixture->ticket.lifetime_ms = SHORT_LIFE_MS;
    config.vm_subkey = digest_view(&other);
    expect(fixture);
    assert_ok(migration_link_dial(&config, fixture->address, &fixture->source.link));
    assert_source_fails(fixture, "time is over");
    assert_false(fixture->destination.is_ready);
    fixture_free(fixture);
}

static void assert_old_agent(void **state, bool needs_vm_key, unsigned vm_format, bool is_accepted)
{
    for (enum migration_side side = SIDE_SOURCE; side < SIDE_COUNT; side++) {
        struct fixture *fixture = fixture_new(state);

        fixture->agent_is_old = true;
        fixture->ticket.needs_vm_key = needs_vm_key;
        fixture->vm_format = vm_format;
        if (side == SIDE_SOURCE) {
            expect(fixture);
            agent_dial(fixture);
            agent_say_hello(fixture, &fixture->ticket);
        } else {
            agent_listen(fixture, ANSWER_TRUE);
            dial(fixture);
        }
        if (is_accepted) {
            turn_until(fixture,
                       side == SIDE_SOURCE ? &fixture->agent.has_hello : &fixture->source.is_ready);
        } else if (side == SIDE_SOURCE) {
            assert_agent_is_shut_out(fixture);
        } else {
            assert_source_fails(fixture, "does not use the VM's key");
        }
        fixture_free(fixture);
    }
}

TEST(a_ticket_that_needs_the_vm_key_rules_out_the_old_keying)
{
    for (unsigned format = 1; format <= 3; format++) {
        assert_old_agent(state, true, format, false);
        assert_old_agent(state, false, format, true);
    }
}

TEST(a_format_above_3_needs_the_vm_key_whatever_the_ticket_says)
{
    assert_old_agent(state, false, 4, false);
    assert_old_agent(state, false, 5, false);
}

/* --- who is not the source --- */

struct impostor {
    enum certificate_role role;
    uint64_t registration;
    bool has_tk, has_kem, is_by_tc;
};

static const struct impostor impostors[] = {
    {ROLE_NODE, 0, false, true, true},  /* another TK; the registration is right */
    {ROLE_NODE, 7, true, true, true},   /* another registration */
    {ROLE_NODE, 0, true, false, true},  /* another TK for sealing */
    {ROLE_MEMBER, 0, true, true, true}, /* a member of the coordinator */
    {ROLE_NODE, 0, true, true, false},  /* not by the coordinator */
};

/* An impostor's certificate and key, for the side of the ticket. */
static struct bytes impostor_certificate(const struct vm_fixture *vm,
                                         const struct impostor *impostor, enum migration_side side,
                                         const struct private_key **ret_key)
{
    bool is_source = side == SIDE_SOURCE;
    const struct public_key *tk = is_source ? vm->tk_public : vm->peer_public;
    const uint8_t *kem = is_source ? vm->tk_point : vm->peer_point;

    *ret_key = !impostor->has_tk ? vm->stranger : is_source ? vm->tk_sign : vm->peer_sign;
    return vm_certificate(vm, impostor->role,
                          impostor->registration ? impostor->registration
                          : is_source            ? 5
                                                 : 6,
                          impostor->has_tk ? tk : vm->stranger_public,
                          impostor->has_kem ? kem : vm->tc_point,
                          impostor->is_by_tc ? vm->tc_sign : vm->stranger);
}

TEST(who_is_not_the_tickets_source_is_shut_out)
{
    struct fixture *fixture = fixture_new(state);

    expect(fixture);
    for (size_t i = 0; i < ARRAY_SIZE(impostors); i++) {
        const struct private_key *key;
        OWN(bytes)
        struct bytes der = impostor_certificate(fixture->vm, &impostors[i], SIDE_SOURCE, &key);

        agent_dial_as(fixture, bytes_view(&der), key, MIGRATION_ALPN);
        assert_agent_fails_the_handshake(fixture);
    }
    agent_dial_as(fixture, (struct view){0}, NULL, MIGRATION_ALPN); /* no certificate */
    assert_agent_fails_the_handshake(fixture);
    agent_dial_as(fixture, bytes_view(&fixture->source_certificate), fixture->vm->tk_sign,
                  "tccp-node/1");
    assert_agent_fails_the_handshake(fixture);
    /* its own certificate, reflected */
    agent_dial_as(fixture, bytes_view(&fixture->destination_certificate), fixture->vm->peer_sign,
                  MIGRATION_ALPN);
    assert_agent_fails_the_handshake(fixture);
    /* None of them was in the way. */
    dial(fixture);
    become_ready(fixture);
    fixture_free(fixture);
}

TEST(nobody_is_let_in_while_no_migration_is_expected)
{
    struct fixture *fixture = fixture_new(state);

    agent_dial_as(fixture, bytes_view(&fixture->source_certificate), fixture->vm->tk_sign,
                  MIGRATION_ALPN);
    turn_until(fixture, &fixture->agent.is_closed);
    assert_int_equal(fixture->agent.opened, 0);
    fixture_free(fixture);
}

TEST(an_unknown_migration_is_refused)
{
    struct fixture *fixture = fixture_new(state);
    struct migration_ticket other = fixture->ticket;

    expect(fixture);
    other.migration = 10;
    agent_dial(fixture);
    agent_say_hello(fixture, &other);
    assert_agent_is_shut_out(fixture);
    dial(fixture);
    become_ready(fixture);
    fixture_free(fixture);
}

/* Each is the source of a migration to this node; neither is of the other's. */
TEST(the_source_of_one_migration_is_not_that_of_another)
{
    struct fixture *fixture = fixture_new(state);
    struct vm_fixture *vm = fixture->vm;
    struct owner second = {.fd = -1};
    struct migration_ticket first_ticket = fixture->ticket;
    OWN(bytes)
    struct bytes der =
        vm_certificate(vm, ROLE_NODE, 8, vm->stranger_public, vm->tc_point, vm->tc_sign);
    struct migration_link_config config;

    expect(fixture);
    fixture->ticket.migration = 10;
    vm_party(&fixture->ticket.parties[SIDE_SOURCE], "a third node", 8, vm->stranger_public,
             vm->tc_point);
    config = config_of(fixture, &second);
    assert_ok(migration_link_expect(fixture->port, &config, &second.link));
    /* The second one's source comes, with everything right, but names the first. */
    agent_dial_as(fixture, bytes_view(&der), vm->stranger, MIGRATION_ALPN);
    turn_until(fixture, &fixture->agent.is_open);
    agent_say_hello(fixture, &first_ticket);
    assert_agent_is_shut_out(fixture);
    assert_false(second.is_ready || second.is_failed);
    fixture->ticket = first_ticket;
    dial(fixture);
    become_ready(fixture);
    owner_free(&second);
    fixture_free(fixture);
}

TEST(another_ticket_is_another_session)
{
    struct fixture *fixture = fixture_new(state);
    struct digest digest = fixture->ticket.digest;

    fixture->ticket.lifetime_ms = SHORT_LIFE_MS;
    expect(fixture);
    fixture->ticket.digest = sha256(view_string("another ticket for the same"));
    dial(fixture);
    turn_until(fixture, &fixture->source.is_failed);
    turn_until(fixture, &fixture->destination.is_failed);
    assert_false(fixture->source.is_ready || fixture->destination.is_ready);
    assert_non_null(strstr(fixture->destination.reason, "its ticket is not ours"));
    fixture->ticket.digest = digest;
    fixture_free(fixture);
}

TEST(what_is_no_hello_is_refused)
{
    struct fixture *fixture = fixture_new(state);
    uint8_t large[MIGRATION_HELLO_SIZE_MAX + 1] = {8};

    expect(fixture);
    agent_dial(fixture);
    assert_ok(connection_send(fixture->agent.connection, view_string("nonsense")));
    assert_agent_is_shut_out(fixture);
    agent_dial(fixture);
    assert_ok(connection_send(fixture->agent.connection, VIEW_OF_ARRAY(large)));
    assert_agent_is_shut_out(fixture);
    dial(fixture);
    become_ready(fixture);
    fixture_free(fixture);
}

TEST(a_second_session_of_a_migration_is_refused)
{
    struct fixture *fixture = fixture_new(state);
    struct agent first;
    struct digest secret;
    int fd;

    expect(fixture);
    agent_dial(fixture);
    agent_say_hello(fixture, &fixture->ticket);
    turn_until(fixture, &fixture->agent.has_hello);
    secret = agent_secret(&fixture->agent, &fixture->ticket);
    first = fixture->agent;
    connection_set_argument(first.connection, &first);
    fixture->agent = (struct agent){0};
    agent_dial(fixture);
    agent_say_hello(fixture, &fixture->ticket);
    assert_agent_is_shut_out(fixture);
    assert_false(first.is_closed);
    fd = agent_channel(fixture, &secret, CHANNEL_MEMORY, SIDE_DESTINATION);
    turn_until(fixture, &fixture->destination.is_ready);
    (void)close(fd);
    agent_free(&first);
    turn_until(fixture, &fixture->destination.is_failed);
    tls_context_release(first.tls);
    fixture_free(fixture);
}

TEST(a_channel_of_another_purpose_or_session_is_shut_out)
{
    struct fixture *fixture = fixture_new(state);
    struct digest secret, other;
    int fds[4];

    expect(fixture);
    agent_dial(fixture);
    secret = agent_secret(&fixture->agent, &fixture->ticket);
    other = vm_other_digest(&secret);
    /* Before the hello no token is expected. */
    fds[0] = agent_channel(fixture, &secret, CHANNEL_MEMORY, SIDE_DESTINATION);
    loop_for(&fixture->loop, SHORT_MS);
    agent_say_hello(fixture, &fixture->ticket);
    turn_until(fixture, &fixture->agent.has_hello);
    fds[1] = agent_channel(fixture, &other, CHANNEL_MEMORY, SIDE_DESTINATION);
    fds[2] = agent_channel(fixture, &secret, CHANNEL_DISK, SIDE_DESTINATION);
    fds[3] = agent_channel(fixture, &secret, CHANNEL_MEMORY, SIDE_SOURCE);
    loop_for(&fixture->loop, SHORT_MS);
    for (size_t i = 0; i < ARRAY_SIZE(fds); i++) {
        char byte;

        assert_int_equal(recv(fds[i], &byte, 1, MSG_DONTWAIT), 0);
        (void)close(fds[i]);
    }
    assert_false(fixture->destination.is_ready);
    fds[0] = agent_channel(fixture, &secret, CHANNEL_MEMORY, SIDE_DESTINATION);
    turn_until(fixture, &fixture->destination.is_ready);
    assert_true(view_equal(bytes_view(&fixture->destination.secret), digest_view(&secret)));
    (void)close(fds[0]);
    fixture_free(fixture);
}

TEST(rogues_that_come_first_are_not_in_the_way)
{
    enum { COUNT = MIGRATION_STRANGER_MAX + 10 };
    struct fixture *fixture = fixture_new(state);
    int fds[COUNT];

    expect(fixture);
    for (size_t i = 0; i < COUNT; i++) {
        fds[i] = i % 3 == 0   ? raw_dial(fixture, "", 0)
                 : i % 3 == 1 ? raw_dial(fixture, "TCCP", 4)
                              : raw_dial(fixture, "\x16\x03\x01", 3);
    }
    loop_for(&fixture->loop, SHORT_MS);
    dial(fixture);
    become_ready(fixture);
    for (size_t i = 0; i < COUNT; i++) {
        (void)close(fds[i]);
    }
    fixture_free(fixture);
}

TEST(a_source_that_stops_after_its_hello_is_not_waited_for)
{
    struct fixture *fixture = fixture_new(state);
    uint64_t begin_ms = time_boot_ms();

    expect(fixture);
    agent_dial(fixture);
    agent_say_hello(fixture, &fixture->ticket);
    turn_until(fixture, &fixture->agent.is_closed);
    assert_true(time_boot_ms() - begin_ms >= SILENCE_MS);
    assert_false(fixture->destination.is_ready || fixture->destination.is_failed);
    dial(fixture);
    become_ready(fixture);
    fixture_free(fixture);
}

TEST(a_source_that_says_nothing_is_not_waited_for)
{
    struct fixture *fixture = fixture_new(state);
    uint64_t begin_ms = time_boot_ms();

    expect(fixture);
    agent_dial(fixture);
    turn_until(fixture, &fixture->agent.is_closed);
    assert_true(time_boot_ms() - begin_ms < MIGRATION_STRANGER_TIMEOUT_MS + SILENCE_MS / 2);
    fixture_free(fixture);
}

TEST(who_speaks_out_of_turn_loses_the_session)
{
    struct fixture *fixture = fixture_new(state);

    expect(fixture);
    agent_dial(fixture);
    agent_say_hello(fixture, &fixture->ticket);
    agent_say_hello(fixture, &fixture->ticket);
    turn_until(fixture, &fixture->agent.is_closed);
    assert_false(fixture->destination.is_ready || fixture->destination.is_failed);
    dial(fixture);
    become_ready(fixture);
    fixture_free(fixture);
}

/* --- who is not the destination --- */

TEST(who_is_not_the_tickets_destination_is_told_nothing)
{
    for (size_t i = 0; i < ARRAY_SIZE(impostors); i++) {
        struct fixture *fixture = fixture_new(state);
        const struct private_key *key;
        OWN(bytes)
        struct bytes der = impostor_certificate(fixture->vm, &impostors[i], SIDE_DESTINATION, &key);

        agent_listen_as(fixture, bytes_view(&der), key, ANSWER_TRUE);
        fixture->ticket.lifetime_ms = SHORT_LIFE_MS / 2;
        dial(fixture);
        turn_until(fixture, &fixture->source.is_failed);
        assert_non_null(strstr(fixture->source.reason, "time is over"));
        assert_null(strstr(fixture->source.reason, "was not there"));
        assert_false(fixture->source.is_ready || fixture->agent.has_hello);
        fixture_free(fixture);
    }
}

TEST(an_answer_that_is_wrong_fails_the_source)
{
    const struct {
        enum answer answer;
        const char *reason;
    } cases[] = {
        {ANSWER_OTHER_SESSION, "another session"},
        {ANSWER_OTHER_MIGRATION, "another session"},
        {ANSWER_GARBAGE, "malformed"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct fixture *fixture = fixture_new(state);

        agent_listen(fixture, cases[i].answer);
        dial(fixture);
        turn_until(fixture, &fixture->source.is_failed);
        assert_non_null(strstr(fixture->source.reason, cases[i].reason));
        assert_false(fixture->source.is_ready);
        turn_until(fixture, &fixture->agent.is_closed);
        fixture_free(fixture);
    }
}

TEST(an_answer_too_many_fails_the_source)
{
    struct fixture *fixture = fixture_new(state);

    fixture->ticket.lifetime_ms = SHORT_LIFE_MS;
    agent_listen(fixture, ANSWER_TWICE);
    dial(fixture);
    turn_until(fixture, &fixture->source.is_failed);
    assert_non_null(strstr(fixture->source.reason, "out of turn"));
    fixture_free(fixture);
}

/* --- what is not begun --- */

TEST(what_does_not_fit_the_ticket_is_not_begun)
{
    struct fixture *fixture = fixture_new(state);
    struct migration_link_config config = config_of(fixture, &fixture->source);
    static const char *const addresses[] = {"",      "host",           "127.0.0.1:0", "unix:/tmp/x",
                                            "a b:1", "127.0.0.1:65536"};
    struct migration_link *link = NULL;
    char longer[2 * ADDRESS_TEXT_SIZE];

    for (size_t i = 0; i < ARRAY_SIZE(addresses); i++) {
        assert_status(migration_link_dial(&config, addresses[i], &link), STATUS_MALFORMED);
    }
    memset(longer, 'a', sizeof longer);
    memcpy(longer + sizeof longer - 3, ":1", 3);
    assert_status(migration_link_dial(&config, longer, &link), STATUS_MALFORMED);
    config.tk_sign = fixture->vm->stranger;
    assert_status(migration_link_dial(&config, fixture->address, &link), STATUS_CONFLICT);
    config = config_of(fixture, &fixture->source);
    config.certificate = bytes_view(&fixture->destination_certificate);
    assert_status(migration_link_dial(&config, fixture->address, &link), STATUS_CRYPTO);
    config = config_of(fixture, &fixture->source);
    config.tc_sign = view_string("no key");
    assert_status(migration_link_dial(&config, fixture->address, &link), STATUS_MALFORMED);
    assert_status(migration_link_expect(fixture->port, &config, &link), STATUS_MALFORMED);
    /* the port of another registration, and of none */
    config = config_of(fixture, &fixture->destination);
    assert_ok(migration_port_set_identity(fixture->port, bytes_view(&fixture->source_certificate),
                                          fixture->vm->tk_sign));
    assert_status(migration_link_expect(fixture->port, &config, &link), STATUS_CONFLICT);
    assert_ok(migration_port_set_identity(fixture->port, (struct view){0}, NULL));
    assert_status(migration_link_expect(fixture->port, &config, &link), STATUS_CONFLICT);
    assert_null(link);
    fixture_free(fixture);
}

TEST(a_migration_is_expected_once)
{
    struct fixture *fixture = fixture_new(state);
    const struct migration_link_config config = config_of(fixture, &fixture->source);
    struct migration_link *link = NULL;

    expect(fixture);
    assert_status(migration_link_expect(fixture->port, &config, &link), STATUS_EXISTS);
    dial(fixture);
    become_ready(fixture);
    fixture_free(fixture);
}
