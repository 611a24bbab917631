#include "lib/transport/client.h"

#include "lib/transport/timer.h"
#include "tests/support/base/test.h"
#include "tests/support/transport/credentials.h"
#include "tests/support/transport/loop.h"

#include <arpa/inet.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ALPN "tccp-test/1"

enum { WAIT_MS = 10000, MEMBERS = 3 };

static struct credentials server_credentials, client_credentials;

/* Answers "leader" or "ask ADDRESS"; counts its visitors. */
struct member {
    struct fixture *fixture;
    struct listener *listener;
    char address[64];
    unsigned visitors;
    bool is_leader;
    bool is_closed;
};

struct fixture {
    uv_loop_t loop;
    struct tls_context *server_tls, *client_tls;
    struct member members[MEMBERS];
    struct client *client;
    bool found, failed, failed_finally, was_answered;
    unsigned failures, election_ms, rival_ms, backoff_ms;
    char detail[300];
    char leader_hint[64]; /* what members that do not lead say */
    char answered_by[64];
};

static void member_on_open(struct connection *connection, void *argument,
                           const struct connection_peer *peer)
{
    (void)connection, (void)peer;
    ((struct member *)argument)->visitors++;
}

static void member_on_frame(struct connection *connection, void *argument, struct view frame)
{
    struct member *member = argument;
    char answer[80];

    (void)frame;
    (void)snprintf(answer, sizeof answer, "%s",
                   member->is_leader ? "leader" : member->fixture->leader_hint);
    assert_ok(connection_send(connection, (struct view){(uint8_t *)answer, strlen(answer) + 1}));
}

static void member_on_close(struct connection *connection, void *argument, enum status reason,
                            const char *detail)
{
    (void)connection, (void)argument, (void)reason, (void)detail;
}

static void member_start(struct fixture *fixture, struct member *member)
{
    struct listener_config config = {
        .loop = &fixture->loop,
        .address = member->address[0] ? member->address : "127.0.0.1:0",
        .tls = fixture->server_tls,
        .callbacks = {member_on_open, member_on_frame, NULL, member_on_close},
        .argument = member,
    };

    member->fixture = fixture;
    assert_ok(listener_open(&config, &member->listener, NULL));
    (void)snprintf(member->address, sizeof member->address, "127.0.0.1:%u",
                   listener_port(member->listener));
}

static void on_member_closed(void *argument)
{
    ((struct member *)argument)->is_closed = true;
}

static void member_stop(struct member *member)
{
    if (member->listener) {
        member->is_closed = false;
        listener_close(member->listener, on_member_closed, member);
        member->listener = NULL;
        assert_true(loop_until(&member->fixture->loop, &member->is_closed, WAIT_MS));
    }
}

static void on_open(struct client *client, void *argument, const struct connection_peer *peer)
{
    (void)argument, (void)peer;
    assert_ok(client_send(client, view_string("who leads?")));
}

static void on_frame(struct client *client, void *argument, struct view frame)
{
    struct fixture *fixture = argument;
    const char *answer = (const char *)frame.data;

    fixture->was_answered = true;
    if (strcmp(answer, "leader") == 0) {
        client_confirm(client);
        fixture->found = true;
        (void)snprintf(fixture->answered_by, sizeof fixture->answered_by, "%s",
                       client_address(client));
    } else {
        (void)client_redirect(client, strcmp(answer, "nobody") == 0 ? "" : answer);
    }
}

static void on_failure(struct client *client, void *argument, enum status reason,
                       const char *detail, bool is_final)
{
    struct fixture *fixture = argument;

    (void)client;
    assert_int_not_equal(reason, STATUS_OK);
    fixture->failed = true;
    fixture->failures++;
    fixture->failed_finally = is_final;
    (void)snprintf(fixture->detail, sizeof fixture->detail, "%s", detail);
}

static struct fixture *fixture_new(void)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);

    assert_non_null(fixture);
    assert_int_equal(uv_loop_init(&fixture->loop), 0);
    fixture->server_tls = credentials_context(&server_credentials, TLS_SERVER, ALPN, "client");
    fixture->client_tls = credentials_context(&client_credentials, TLS_CLIENT, ALPN, "server");
    for (unsigned i = 0; i < MEMBERS; i++) {
        member_start(fixture, &fixture->members[i]);
    }
    (void)snprintf(fixture->leader_hint, sizeof fixture->leader_hint, "nobody");
    return fixture;
}

static void client_start(struct fixture *fixture, unsigned attempt_max)
{
    const char *addresses[MEMBERS];
    struct client_config config = {
        .loop = &fixture->loop,
        .addresses = addresses,
        .address_count = MEMBERS,
        .tls = fixture->client_tls,
        .backoff_base_ms = fixture->backoff_ms ?: 5,
        .backoff_max_ms = fixture->election_ms || fixture->backoff_ms ? UINT_MAX : 40,
        .election_ms = fixture->election_ms,
        .rival_ms = fixture->rival_ms,
        .limits = {.handshake_timeout_ms = fixture->rival_ms ? 6 * WAIT_MS : 0},
        .attempt_max = attempt_max,
        .callbacks = {on_open, on_frame, on_failure},
        .argument = fixture,
    };

    for (unsigned i = 0; i < MEMBERS; i++) {
        addresses[i] = fixture->members[i].address;
    }
    assert_ok(client_open(&config, &fixture->client));
}

static void fixture_free(struct fixture *fixture)
{
    if (fixture->client) {
        client_close(fixture->client);
    }
    for (unsigned i = 0; i < MEMBERS; i++) {
        member_stop(&fixture->members[i]);
    }
    assert_true(loop_finish(&fixture->loop));
    tls_context_release(fixture->server_tls);
    tls_context_release(fixture->client_tls);
    free(fixture);
}

static unsigned visitor_count(const struct fixture *fixture)
{
    unsigned visitors = 0;

    for (unsigned i = 0; i < MEMBERS; i++) {
        visitors += fixture->members[i].visitors;
    }
    return visitors;
}

TEST(the_leader_is_found_by_its_name)
{
    struct fixture *fixture = fixture_new();

    fixture->members[2].is_leader = true;
    (void)snprintf(fixture->leader_hint, sizeof fixture->leader_hint, "%s",
                   fixture->members[2].address);
    client_start(fixture, 0);
    assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
    assert_string_equal(fixture->answered_by, fixture->members[2].address);
    assert_true(fixture->members[0].visitors + fixture->members[1].visitors <= 1);
    assert_int_equal(fixture->failures, 0);
    fixture_free(fixture);
}

TEST(the_leader_is_found_by_trying_while_nobody_knows_it)
{
    struct fixture *fixture = fixture_new();

    client_start(fixture, 0);
    loop_for(&fixture->loop, 100);
    assert_false(fixture->found);
    fixture->members[1].is_leader = true;
    assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
    assert_string_equal(fixture->answered_by, fixture->members[1].address);
    fixture_free(fixture);
}

TEST(members_that_are_down_are_passed_over)
{
    struct fixture *fixture = fixture_new();

    member_stop(&fixture->members[0]);
    member_stop(&fixture->members[1]);
    fixture->members[2].is_leader = true;
    client_start(fixture, 0);
    assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
    assert_true(fixture->failures <= 2);
    fixture_free(fixture);
}

TEST(a_lost_leader_is_told_and_its_successor_found)
{
    struct fixture *fixture = fixture_new();

    fixture->members[0].is_leader = true;
    (void)snprintf(fixture->leader_hint, sizeof fixture->leader_hint, "%s",
                   fixture->members[0].address);
    client_start(fixture, 0);
    assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
    fixture->found = false;
    fixture->members[1].is_leader = true;
    member_stop(&fixture->members[0]);
    assert_true(loop_until(&fixture->loop, &fixture->failed, WAIT_MS));
    assert_non_null(strstr(fixture->detail, fixture->members[0].address));
    assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
    assert_string_equal(fixture->answered_by, fixture->members[1].address);
    fixture_free(fixture);
}

/* In its place a port that takes connections, and never a word: a process that is stopped. */
static int member_freeze(struct member *member)
{
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    socklen_t size = sizeof name;

    member_stop(member);
    assert_int_equal(bind(fd, (struct sockaddr *)&name, sizeof name), 0);
    assert_int_equal(listen(fd, SOMAXCONN), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&name, &size), 0);
    (void)snprintf(member->address, sizeof member->address, "127.0.0.1:%u", ntohs(name.sin_port));
    return fd;
}

TEST(a_silent_leader_is_not_waited_for_while_others_answer)
{
    struct fixture *fixture = fixture_new();
    const int frozen[] = {member_freeze(&fixture->members[0]), member_freeze(&fixture->members[1])};
    const uint64_t begin_ms = time_boot_ms();

    fixture->rival_ms = 20;
    (void)snprintf(fixture->leader_hint, sizeof fixture->leader_hint, "%s",
                   fixture->members[0].address);
    client_start(fixture, 0);
    while (fixture->members[2].visitors < 2) {
        assert_true(time_boot_ms() - begin_ms < WAIT_MS);
        loop_for(&fixture->loop, 1);
    }
    fixture->members[2].is_leader = true;
    assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
    assert_string_equal(fixture->answered_by, fixture->members[2].address);
    assert_int_equal(fixture->failures, 0);
    fixture_free(fixture);
    (void)close(frozen[0]), (void)close(frozen[1]);
}

/* The loop of `distant` turns seldom, and an answer takes it several turns. */
static void distant_leader_find(struct fixture *fixture, struct fixture *distant)
{
    enum { DISTANCE_MS = 40 };
    const uint64_t begin_ms = time_boot_ms();
    uint64_t turn_ms = begin_ms;

    fixture->rival_ms = 1;
    distant->members[0].is_leader = true;
    client_start(fixture, 0);
    while (!fixture->found) {
        assert_true(time_boot_ms() - begin_ms < 6 * WAIT_MS);
        loop_for(&fixture->loop, 1);
        if (time_boot_ms() - turn_ms >= DISTANCE_MS) {
            (void)uv_run(&distant->loop, UV_RUN_NOWAIT);
            turn_ms = time_boot_ms();
        }
    }
    assert_string_equal(fixture->answered_by, distant->members[0].address);
}

TEST(a_distant_leader_is_reached_although_a_near_member_answers_sooner)
{
    struct fixture *fixture = fixture_new(), *distant = fixture_new();

    (void)snprintf(fixture->leader_hint, sizeof fixture->leader_hint, "%s",
                   distant->members[0].address);
    distant_leader_find(fixture, distant);
    fixture_free(fixture);
    fixture_free(distant);
}

static void assert_member_is_found_among_strangers(void)
{
    struct fixture *fixture = fixture_new(), *distant = fixture_new();
    struct tls_context *stranger = credentials_context(&client_credentials, TLS_SERVER, ALPN, NULL);

    listener_set_tls(fixture->members[0].listener, stranger);
    listener_set_tls(fixture->members[1].listener, stranger);
    member_stop(&fixture->members[2]);
    memcpy(fixture->members[2].address, distant->members[0].address,
           sizeof fixture->members[2].address);
    distant_leader_find(fixture, distant);
    assert_true(fixture->failures < MEMBERS);
    fixture_free(fixture);
    fixture_free(distant);
    tls_context_release(stranger);
}

/*
 * Its caller gives up after as many refusals as there are addresses. The client starts at a random
 * address, so the test is repeated.
 */
TEST(strangers_that_answer_sooner_than_a_member_are_not_asked_again_and_again)
{
    for (int i = 0; i < 20; i++) {
        assert_member_is_found_among_strangers();
    }
}

TEST(a_rival_that_fails_ends_nothing_and_one_that_waits_ends_with_its_client)
{
    struct fixture *fixture = fixture_new();
    const int frozen[] = {member_freeze(&fixture->members[0]), member_freeze(&fixture->members[1])};

    fixture->rival_ms = 5;
    member_stop(&fixture->members[2]);
    client_start(fixture, 2);
    loop_for(&fixture->loop, 100);
    assert_true(fixture->failures <= 1); /* where it began with the one that is down */
    fixture_free(fixture);
    (void)close(frozen[0]), (void)close(frozen[1]);
}

TEST(pauses_do_not_grow_during_an_election)
{
    enum { VISITS = 24 }; /* hours, if each pause were twice the last */
    struct fixture *fixture = fixture_new();
    const uint64_t begin_ms = time_boot_ms();

    fixture->election_ms = 6 * WAIT_MS;
    client_start(fixture, 0);
    while (visitor_count(fixture) < VISITS) {
        assert_true(time_boot_ms() - begin_ms < fixture->election_ms);
        loop_for(&fixture->loop, 1);
    }
    fixture_free(fixture);
}

TEST(after_a_long_election_a_leader_is_found_that_only_a_hint_names)
{
    struct fixture *fixture = fixture_new();
    struct member unlisted = {.is_leader = true};

    client_start(fixture, 0);
    while (visitor_count(fixture) <= 2 * CLIENT_REDIRECT_MAX) {
        loop_for(&fixture->loop, 1);
    }
    member_start(fixture, &unlisted);
    (void)snprintf(fixture->leader_hint, sizeof fixture->leader_hint, "%s", unlisted.address);
    assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
    member_stop(&unlisted);
    fixture_free(fixture);
}

TEST(hints_that_lead_in_circles_are_slowed_down)
{
    enum { MORE = 24 }; /* all but the first four wait for half of backoff_max_ms or longer */
    struct fixture *fixture = fixture_new();
    const uint64_t begin_ms = time_boot_ms();

    /* Each says: ask member 0, which says so too. */
    (void)snprintf(fixture->leader_hint, sizeof fixture->leader_hint, "%s",
                   fixture->members[0].address);
    client_start(fixture, 0);
    while (visitor_count(fixture) < CLIENT_REDIRECT_MAX + MORE) {
        assert_true(time_boot_ms() - begin_ms < 6 * WAIT_MS);
        loop_for(&fixture->loop, 1);
    }
    assert_true(time_boot_ms() - begin_ms >= (MORE - 6) * 20);
    fixture_free(fixture);
}

TEST(a_hint_that_is_no_address_or_a_local_socket_is_not_followed)
{
    struct fixture *fixture = fixture_new();

    client_start(fixture, 0);
    assert_status(client_redirect(fixture->client, "unix:/run/elsewhere"), STATUS_MALFORMED);
    assert_status(client_redirect(fixture->client, "nonsense"), STATUS_MALFORMED);
    fixture_free(fixture);
}

TEST(after_so_many_failures_it_gives_up_and_says_why)
{
    struct fixture *fixture = fixture_new();

    for (unsigned i = 0; i < MEMBERS; i++) {
        member_stop(&fixture->members[i]);
    }
    client_start(fixture, 7);
    assert_true(loop_until(&fixture->loop, &fixture->failed_finally, WAIT_MS));
    assert_int_equal(fixture->failures, 7);
    assert_non_null(strstr(fixture->detail, "refused"));
    loop_for(&fixture->loop, 100);
    assert_int_equal(fixture->failures, 7);
    fixture_free(fixture);
}

/* Found, and then lost: by the leader's end, or by its word. */
static void lose_leader(struct fixture *fixture, unsigned spread_ms, uint64_t until_ms,
                        bool is_redirected)
{
    fixture->members[0].is_leader = true;
    (void)snprintf(fixture->leader_hint, sizeof fixture->leader_hint, "%s",
                   fixture->members[0].address);
    client_start(fixture, 0);
    client_set_spread(fixture->client, spread_ms, until_ms);
    assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
    fixture->found = false;
    fixture->members[1].is_leader = true;
    if (is_redirected) {
        (void)client_redirect(fixture->client, fixture->members[1].address);
    } else {
        member_stop(&fixture->members[0]);
    }
}

TEST(one_of_many_does_not_come_back_with_the_others)
{
    for (unsigned redirected = 0; redirected < 2; redirected++) {
        struct fixture *fixture = fixture_new();
        unsigned before;

        lose_leader(fixture, UINT_MAX, 0, redirected);
        before = visitor_count(fixture);
        loop_for(&fixture->loop, 300);
        assert_int_equal(visitor_count(fixture), before);
        fixture_free(fixture);
    }
}

TEST(one_of_many_comes_back_within_the_spread)
{
    for (unsigned redirected = 0; redirected < 2; redirected++) {
        struct fixture *fixture = fixture_new();

        lose_leader(fixture, 50, 0, redirected);
        assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
        assert_string_equal(fixture->answered_by, fixture->members[1].address);
        fixture_free(fixture);
    }
}

TEST(who_has_to_be_back_by_a_time_does_not_wait_beyond_it)
{
    for (unsigned redirected = 0; redirected < 2; redirected++) {
        struct fixture *fixture = fixture_new();

        lose_leader(fixture, UINT_MAX, time_boot_ms() + 500, redirected);
        assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
        fixture_free(fixture);
    }
}

TEST(clients_that_start_over_wait_but_not_beyond_their_deadline)
{
    struct fixture *fixture = fixture_new();
    unsigned before;

    lose_leader(fixture, UINT_MAX, 0, false);
    assert_true(loop_until(&fixture->loop, &fixture->failed, WAIT_MS));
    client_start_over(fixture->client, 0);
    client_start_over(fixture->client, UINT64_MAX);
    before = visitor_count(fixture);
    loop_for(&fixture->loop, 100);
    assert_int_equal(visitor_count(fixture), before);
    client_start_over(fixture->client, time_boot_ms() + 100);
    assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
    fixture_free(fixture);
}

TEST(a_client_that_starts_over_and_is_turned_away_comes_back_before_its_deadline)
{
    struct fixture *fixture = fixture_new();

    fixture->backoff_ms = 100 * WAIT_MS;
    lose_leader(fixture, UINT_MAX, 0, false);
    fixture->members[1].is_leader = false;
    (void)snprintf(fixture->leader_hint, sizeof fixture->leader_hint, "nobody");
    assert_true(loop_until(&fixture->loop, &fixture->failed, WAIT_MS));
    fixture->was_answered = false;
    client_set_spread(fixture->client, 1, 0);
    client_start_over(fixture->client, time_boot_ms() + 3000);
    assert_true(loop_until(&fixture->loop, &fixture->was_answered, WAIT_MS));
    fixture->members[1].is_leader = fixture->members[2].is_leader = true;
    assert_true(loop_until(&fixture->loop, &fixture->found, WAIT_MS));
    fixture_free(fixture);
}

TEST(waiting_times_double_with_jitter_and_have_an_end)
{
    struct backoff backoff = {.base_ms = 100, .max_ms = 1000};
    static const unsigned full[] = {100, 200, 400, 800, 1000, 1000, 1000};

    for (size_t i = 0; i < ARRAY_SIZE(full); i++) {
        unsigned delay_ms = backoff_next_ms(&backoff);

        assert_in_range(delay_ms, full[i] / 2, full[i]);
    }
    backoff.attempt = UINT32_MAX - 1;
    assert_in_range(backoff_next_ms(&backoff), 500, 1000);
    backoff_reset(&backoff);
    assert_in_range(backoff_next_ms(&backoff), 50, 100);
}

static int make_credentials(void **state)
{
    (void)state;
    server_credentials = credentials_make("server");
    client_credentials = credentials_make("client");
    return 0;
}

static int free_credentials(void **state)
{
    (void)state;
    credentials_free(&server_credentials);
    credentials_free(&client_credentials);
    return 0;
}

TESTS_HAVE(.before_all = make_credentials, .after_all = free_credentials);
