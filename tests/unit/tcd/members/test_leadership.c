/* To whom a leader hands over. The state is real; the log, the TPM and the other members are the
 * test's. */
#include "tcd/members/leadership.h"

#include "lib/attester/host.h"
#include "tcd/members/levels.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/core_fixture.h"

#include <stdio.h>

enum { MEMBERS = 3, NOW_MS = 1000000 };

static struct {
    struct fixture fixture;
    struct tcd tcd;
    uint64_t successor; /* 0: nobody was asked to lead */
} world;

const struct registry *machine_registry(const struct machine *machine)
{
    (void)machine;
    return world.fixture.registry;
}

const char *tcd_phase_name(enum tcd_phase phase)
{
    (void)phase;
    return "running";
}

bool levels_is_held(const struct tcd *tcd)
{
    (void)tcd;
    return false;
}

void own_pcrs_tick(struct tcd *tcd)
{
    (void)tcd;
}

bool host_is_well(const struct host *host)
{
    (void)host;
    return true;
}

size_t replica_members(const struct replica *replica,
                       struct replica_member ret_members[REPLICA_MEMBER_MAX])
{
    (void)replica;
    for (unsigned i = 0; i < MEMBERS; i++) {
        ret_members[i] = (struct replica_member){.raft_id = i + 1, .role = REPLICA_VOTER};
    }
    return MEMBERS;
}

void replica_statistics(const struct replica *replica, struct replica_statistics *ret_statistics)
{
    (void)replica;
    *ret_statistics = (struct replica_statistics){.last_index = 10};
}

bool replica_is_leader(const struct replica *replica)
{
    (void)replica;
    return true;
}

uint64_t replica_leader(const struct replica *replica)
{
    (void)replica;
    return world.tcd.raft_id;
}

enum status replica_step_down(struct replica *replica, uint64_t raft_id, replica_done done,
                              void *argument)
{
    (void)replica, (void)done, (void)argument;
    world.successor = raft_id;
    return STATUS_OK;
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
    world.tcd.peers.peers[world.tcd.peers.count++] = (struct peer){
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
    world.tcd.raft_id = MEMBERS;
    world.tcd.phase = PHASE_RUNNING;
    world.tcd.replica = (struct replica *)&world;
    says(1, true);
    says(2, true);
    leadership_tick(&world.tcd, NOW_MS);
    assert_int_equal(world.successor, 0);
    world.fixture.manifest.version++;
    world.fixture.manifest.members = MEMBERS - 1;
    fixture_apply_manifest(&world.fixture);
    /* Even to who has no room; which compares it with what this one says about itself. */
    leadership_tick(&world.tcd, NOW_MS);
    assert_int_not_equal(world.successor, 0);
    assert_false(world.tcd.own_report.can_lead);
    fixture_stop(&world.fixture);
}
