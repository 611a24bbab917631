/* When the command level rises. The state is real; the other members, and the log, are the test's.
 */
#include "tcd/members/levels.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { NOW_MS = 100000 };

static struct {
    struct fixture fixture;
    struct leader leader;
    struct peers peers;
    struct levels levels;
    char directory[64];
    uint32_t proposed; /* 0: nothing */
} world;

static void on_propose(struct command *command, proposal_done done, void *argument)
{
    (void)done, (void)argument;
    assert_int_equal(command->kind, COMMAND_LEVEL_RAISED);
    world.proposed = command->level_raised.level;
}

static void join(unsigned number)
{
    struct command command = fixture_command(&world.fixture, COMMAND_MEMBER_JOINED);

    command.rests.policy = registry_perimeter(world.fixture.registry)->member_policy;
    (void)snprintf(command.member_joined.name.text, sizeof command.member_joined.name.text, "tc-%u",
                   number);
    command.member_joined.ek_name = fixture_tpm_name(100 + number);
    command.member_joined.ak_name = fixture_tpm_name(200 + number);
    command.member_joined.key = fixture_digest("member", number);
    assert_int_equal(fixture_do(&world.fixture, &command), REFUSAL_NONE);
}

static int setup(void **state)
{
    (void)state;
    memset(&world, 0, sizeof world);
    fixture_start(&world.fixture, 1);
    (void)strcpy(world.directory, "/tmp/tccp-levels-XXXXXX");
    assert_non_null(mkdtemp(world.directory));
    leader_start(&world.leader, &world.fixture, (struct leader_hooks){.propose = on_propose});
    world.levels = (struct levels){.consensus = &world.leader.consensus,
                                   .peers = &world.peers,
                                   .state_directory = world.directory};
    join(0);
    join(1);
    return 0;
}

static int teardown(void **state)
{
    char path[96];

    (void)state;
    (void)snprintf(path, sizeof path, "%s/level-held", world.directory);
    (void)unlink(path);
    leader_stop(&world.leader);
    return rmdir(world.directory);
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

/* The other member says so. */
static void says(unsigned level, bool is_held)
{
    world.peers.count = 1;
    world.peers.peers[0] = (struct peer){
        .raft_id = 2,
        .heard_ms = NOW_MS,
        .reported_ms = NOW_MS,
        .report = {.raft_id = 2, .command_level = level, .is_level_held = is_held},
    };
}

static uint32_t tick(void)
{
    world.proposed = 0;
    levels_tick(&world.levels, NOW_MS);
    return world.proposed;
}

TEST(it_rises_once_every_member_said_that_it_knows_the_next_one)
{
    assert_int_equal(tick(), 0); /* Nothing was heard of the other one. */
    says(LEVEL_FIRST, false);
    assert_int_equal(tick(), 0);
    says(LEVEL_FIRST + 1, false);
    assert_int_equal(tick(), LEVEL_FIRST + 1);
    fixture_raise_level(world.fixture.registry);
    says(LEVEL_LATEST + 1, false);
    assert_int_equal(tick(), 0); /* We do not know that one ourselves. */
}

TEST(it_rises_to_the_latest_known_level_in_one_tick)
{
    says(LEVEL_LATEST, false);
    assert_int_equal(tick(), LEVEL_LATEST);
}

TEST(whoever_holds_it_keeps_it_where_it_is_over_a_restart)
{
    says(LEVEL_LATEST, true);
    assert_int_equal(tick(), 0);
    says(LEVEL_LATEST, false);
    assert_ok(levels_hold(&world.levels, NOW_MS));
    assert_int_equal(tick(), 0);
    world.levels.held = 0;
    assert_ok(levels_load(&world.levels));
    assert_true(levels_is_held(&world.levels));
    assert_int_equal(tick(), 0);
    fixture_raise_level(world.fixture.registry);
    assert_false(levels_is_held(&world.levels));
}

static uint64_t no_leader(UNUSED const struct consensus *consensus)
{
    return 0;
}

TEST(a_hold_right_after_a_start_applies_to_the_level_that_the_log_reaches)
{
    const struct consensus_calls *running = world.leader.consensus.calls;
    struct consensus_calls starting = *running;
    struct command raise = {.kind = COMMAND_LEVEL_RAISED, .level_raised = {LEVEL_FIRST + 1}};

    starting.leader = no_leader;
    world.leader.consensus.calls = &starting;
    assert_ok(levels_hold(&world.levels, NOW_MS));
    levels_settle(&world.levels, NOW_MS);
    assert_int_equal(fixture_do(&world.fixture, &raise), REFUSAL_NONE);
    assert_true(levels_is_held(&world.levels));
    world.leader.consensus.calls = running;
    levels_settle(&world.levels, NOW_MS);
    assert_true(levels_is_held(&world.levels));
    fixture_raise_level(world.fixture.registry);
    assert_false(levels_is_held(&world.levels));
}

static uint64_t other_leads(UNUSED const struct consensus *consensus)
{
    return 2;
}

static bool does_not_lead(UNUSED const struct consensus *consensus)
{
    return false;
}

static void has_applied_its_log(UNUSED const struct consensus *consensus,
                                struct replica_statistics *ret_statistics)
{
    *ret_statistics = (struct replica_statistics){.applied_index = 10, .last_index = 10};
}

TEST(a_follower_holds_all_levels_until_it_has_caught_up_with_the_leader)
{
    static struct consensus_calls following;

    following = *world.leader.consensus.calls;
    following.leader = other_leads;
    following.is_leader = does_not_lead;
    following.statistics = has_applied_its_log;
    world.leader.consensus.calls = &following;
    says(LEVEL_LATEST, false);
    world.peers.peers[0].report.last_index = 11;
    assert_ok(levels_hold(&world.levels, NOW_MS));
    assert_int_equal(world.levels.held, LEVEL_LATEST);
    world.peers.peers[0].report.last_index = 10;
    levels_settle(&world.levels, NOW_MS);
    assert_int_equal(world.levels.held, LEVEL_FIRST);
}

TEST(a_restarted_member_reports_its_hold_while_it_applies_earlier_levels)
{
    world.levels.held = LEVEL_LATEST - 1;
    assert_true(levels_is_held(&world.levels));
}
