/* To whom a leader hands over. The state is real; the log, the TPM and the other members are the
 * test's. */
#include "tcd/members/leadership.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"

#include <stdio.h>

enum { MEMBERS = 3, NOW_MS = 1000000 };

static struct {
    struct fixture fixture;
    struct leader leader;
    struct peers peers;
    struct leadership leadership;
} world;

static struct peer_report describe(UNUSED void *argument)
{
    return (struct peer_report){.is_tpm_well = true, .can_lead = true};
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

static void says(uint64_t raft_id, bool is_disk_low)
{
    world.peers.peers[world.peers.count++] = (struct peer){
        .raft_id = raft_id,
        .heard_ms = NOW_MS,
        .reported_ms = NOW_MS,
        .report = {.raft_id = raft_id,
                   .command_level = LEVEL_LATEST,
                   .wall_s = time_wall_s(),
                   .is_disk_low = is_disk_low,
                   .is_tpm_well = true,
                   .can_lead = !is_disk_low},
    };
}

TEST(who_is_to_be_removed_hands_over_and_gets_nothing_back)
{
    fixture_start(&world.fixture, 1);
    for (unsigned i = 0; i < MEMBERS; i++) {
        join(i);
    }
    leader_start(&world.leader, &world.fixture, (struct leader_hooks){0});
    world.leader.consensus.raft_id = MEMBERS;
    world.leadership.config = (struct leadership_config){
        .consensus = &world.leader.consensus, .peers = &world.peers, .describe = describe};
    says(1, true);
    says(2, true);
    leadership_tick(&world.leadership, NOW_MS);
    assert_int_equal(world.leader.successor, 0);
    world.fixture.manifest.version++;
    world.fixture.manifest.members = MEMBERS - 1;
    fixture_apply_manifest(&world.fixture);
    /* Even to who has no room; which compares it with what this one says about itself. */
    leadership_tick(&world.leadership, NOW_MS);
    assert_int_not_equal(world.leader.successor, 0);
    assert_false(world.leadership.own_report.can_lead);
    leader_stop(&world.leader);
}
