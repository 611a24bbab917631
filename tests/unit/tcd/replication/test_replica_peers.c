/* A member and who connects to it, on one loop. */
#include "tests/unit/tcd/replication/replica_fixture.h"

#include "lib/transport/connection.h"
#include "tcd/replication/replica_internal.h"

struct peer {
    struct connection *connection;
    bool is_open, is_closed;
};

static void on_peer_open(struct connection *connection, void *argument,
                         const struct connection_peer *peer)
{
    (void)connection, (void)peer;
    ((struct peer *)argument)->is_open = true;
}

static void on_peer_frame(struct connection *connection, void *argument, struct view frame)
{
    (void)connection, (void)argument, (void)frame;
}

static void on_peer_close(struct connection *connection, void *argument, enum status reason,
                          const char *detail)
{
    (void)connection, (void)reason, (void)detail;
    ((struct peer *)argument)->is_closed = true;
}

static void peer_dial(struct fixture *fixture, struct peer *peer)
{
    assert_ok(connection_dial(
        &(struct dial_config){.loop = &fixture->loop,
                              .address = fixture->address,
                              .tls = fixture->config.client_tls,
                              .callbacks = {on_peer_open, on_peer_frame, NULL, on_peer_close},
                              .argument = peer},
        &peer->connection));
    assert_true(loop_until(&fixture->loop, &peer->is_open, WAIT_MS));
}

static enum status identify_second(void *argument, struct view certificate, uint64_t *ret_raft_id,
                                   struct refusal *ret_refusal)
{
    (void)argument, (void)certificate, (void)ret_refusal;
    *ret_raft_id = 2;
    return STATUS_OK;
}

TEST(silent_strangers_keep_no_member_out)
{
    enum { STRANGERS = 200 };
    struct fixture *fixture = fixture_new();
    struct peer early = {0}, late = {0};
    struct address address;
    int fds[STRANGERS];

    fixture->config.identify = identify_second;
    fixture_start(fixture, true);
    peer_dial(fixture, &early);
    assert_ok(address_parse(fixture->address, &address));
    for (unsigned i = 0; i < STRANGERS; i++) {
        struct sockaddr_in name = {.sin_family = AF_INET,
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                   .sin_port = htons(address.port)};

        fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        assert_int_equal(connect(fds[i], (struct sockaddr *)&name, sizeof name), 0);
    }
    loop_for(&fixture->loop, 50);
    peer_dial(fixture, &late);
    loop_for(&fixture->loop, 50);
    assert_false(early.is_closed || late.is_closed);
    connection_close(early.connection);
    connection_close(late.connection);
    for (unsigned i = 0; i < STRANGERS; i++) {
        (void)close(fds[i]);
    }
    fixture_free(fixture);
}

/* --- a follower --- */

static enum status identify_first(void *argument, struct view certificate, uint64_t *ret_raft_id,
                                  struct refusal *ret_refusal)
{
    (void)argument, (void)certificate, (void)ret_refusal;
    *ret_raft_id = 1;
    return STATUS_OK;
}

static bool all_matters(void *argument, struct view command)
{
    (void)argument, (void)command;
    return true;
}

/* The follower as it is between its write of an entry and the acknowledgement. */
struct sight {
    const struct fixture *follower;
    uint64_t revision, applied_index;
    bool awaits;
};

static void sight_take(void *argument, void (*done)(void *done_argument), void *done_argument)
{
    struct sight *sight = argument;
    struct replica_statistics statistics;

    replica_statistics(sight->follower->replica, &statistics);
    sight->awaits = replica_awaits_what_matters(sight->follower->replica);
    sight->revision = sight->follower->revision;
    sight->applied_index = statistics.applied_index;
    done(done_argument);
}

static void voter_add(struct fixture *leader, const struct fixture *follower)
{
    struct answer added = {0}, assigned = {0};

    assert_ok(replica_add(leader->replica, 2, follower->address, on_answer, &added));
    assert_true(loop_until(&leader->loop, &added.is_done, WAIT_MS));
    assert_ok(replica_assign(leader->replica, 2, REPLICA_VOTER, on_answer, &assigned));
    assert_true(loop_until(&leader->loop, &assigned.is_done, WAIT_MS));
    assert_ok(assigned.status);
}

/* Makes the two fixtures voters on the leader's loop. No election happens by itself. */
static void pair_start(struct fixture *leader, struct fixture *follower)
{
    enum { PATIENT_MS = 30000 };

    leader->config.identify = identify_second;
    follower->config.identify = identify_first;
    leader->config.election_timeout_ms = follower->config.election_timeout_ms = PATIENT_MS;
    follower->config.raft_id = 2;
    follower->config.loop = &leader->loop;
    fixture_start(leader, true);
    fixture_start(follower, false);
    assert_true(loop_until(&leader->loop, &leader->leads, WAIT_MS));
    voter_add(leader, follower);
    propose_and_wait(leader, view_string("first"));
}

static void pair_free(struct fixture *leader, struct fixture *follower)
{
    fixture_stop(follower);
    fixture_free(follower);
    fixture_free(leader);
}

TEST(a_follower_acknowledges_an_entry_before_it_applies_the_one_before)
{
    enum { ROUNDS = 30 };
    struct fixture *leader = fixture_new(), *follower = fixture_new();
    struct sight sight = {.follower = follower};
    struct replica_statistics statistics;
    unsigned postponed_count = 0;

    follower->config.memory = (struct replica_memory){all_matters, sight_take, &sight};
    pair_start(leader, follower);
    for (unsigned round = 0; round < ROUNDS; round++) {
        propose_and_wait(leader, view_string("next"));
        /* Not each time: a heartbeat, or a slow disk, has it applied sooner. */
        postponed_count += sight.revision == leader->revision - 2;
        assert_true(follower->revision >= leader->revision - 1);
        assert_true(sight.awaits);
        /* What it tells others is what it has applied. */
        replica_statistics(leader->replica, &statistics);
        assert_true(statistics.applied_index - sight.applied_index >=
                    leader->revision - sight.revision);
    }
    assert_true(postponed_count > 0);
    while (follower->revision < leader->revision) {
        (void)uv_run(&leader->loop, UV_RUN_ONCE);
    }
    assert_false(replica_awaits_what_matters(follower->replica));
    pair_free(leader, follower);
}

/* The metrics rely on this: no member takes proposals at the moment at which it applies this. */
TEST(a_command_that_is_committed_during_a_handover_belongs_to_its_proposer_alone)
{
    struct fixture *first = fixture_new(), *second = fixture_new();
    struct answer proposed = {0}, handed_over = {0};
    uint64_t last_index;

    pair_start(first, second);
    last_index = raft_last_index(&first->replica->raft);
    assert_ok(replica_propose(first->replica, view_string("next"), NULL, on_answer, &proposed));
    while (raft_last_index(&first->replica->raft) == last_index) {
        (void)uv_run(&first->loop, UV_RUN_NOWAIT);
    }
    assert_int_equal(first->revision, 1);
    assert_ok(replica_step_down(first->replica, 2, on_answer, &handed_over));
    assert_true(loop_until(&first->loop, &second->leads, WAIT_MS));
    for (unsigned waited_ms = 0; first->revision < 2; waited_ms += 10) {
        assert_true(waited_ms < WAIT_MS);
        loop_for(&first->loop, 10);
    }
    assert_int_equal(second->revision, 2);
    assert_int_equal(first->applied_own, 2);
    assert_int_equal(second->applied_own, 0);
    pair_free(first, second);
}

/* --- configurations on a follower --- */

TEST(a_member_that_caught_up_with_a_configuration_can_change_it_as_the_leader)
{
    struct fixture *first = fixture_new(), *second = fixture_new();
    struct answer proposed = {0}, added = {0}, handed_over = {0}, removed = {0};
    uint64_t last_index;

    pair_start(first, second);
    /* The second member receives a command and a configuration in one message. */
    fixture_stop(second);
    last_index = raft_last_index(&first->replica->raft);
    assert_ok(replica_propose(first->replica, view_string("next"), NULL, on_answer, &proposed));
    while (raft_last_index(&first->replica->raft) == last_index) {
        (void)uv_run(&first->loop, UV_RUN_ONCE);
    }
    assert_ok(replica_add(first->replica, 3, NULL, on_answer, &added));
    loop_for(&first->loop, 200);
    fixture_start(second, false);
    assert_true(loop_until(&first->loop, &added.is_done, WAIT_MS));
    assert_ok(added.status);

    assert_ok(replica_step_down(first->replica, 2, on_answer, &handed_over));
    assert_true(loop_until(&first->loop, &second->leads, WAIT_MS));
    assert_ok(replica_remove(second->replica, 3, on_answer, &removed));
    assert_true(loop_until(&first->loop, &removed.is_done, WAIT_MS));
    assert_ok(removed.status);
    pair_free(first, second);
}

TEST(a_follower_would_return_to_the_configuration_just_before_an_uncommitted_one)
{
    struct fixture *leader = fixture_new(), *follower = fixture_new();
    struct answer third = {0}, fourth = {0};
    const struct raft *raft;

    pair_start(leader, follower);
    raft = &follower->replica->raft;
    /* The message with the second change also says that the first one is committed. */
    assert_ok(replica_add(leader->replica, 3, NULL, on_answer, &third));
    assert_true(loop_until(&leader->loop, &third.is_done, WAIT_MS));
    assert_ok(replica_add(leader->replica, 4, NULL, on_answer, &fourth));
    while (raft->configuration.n < 4) {
        (void)uv_run(&leader->loop, UV_RUN_ONCE);
    }
    assert_int_equal(raft->configuration_committed.n, 3);
    assert_true(loop_until(&leader->loop, &fourth.is_done, WAIT_MS));
    pair_free(leader, follower);
}
