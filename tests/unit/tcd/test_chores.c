/* What a leader does from time to time. The state is real; whoever carries it out is the test's. */
#include "tcd/server/chores.h"

#include "lib/transport/timer.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"

static struct {
    struct fixture fixture;
    struct leader leader;
    struct chores chores;
    uint64_t purged_until_s; /* 0: nobody asked for it */
} world;

static void on_propose(struct command *command, proposal_done done, void *argument)
{
    (void)done, (void)argument;
    if (command->kind == COMMAND_TOMBSTONES_PURGED) {
        world.purged_until_s = command->tombstones_purged.horizon_s;
    }
}

static void delete_vm(unsigned vm, uint64_t ticket_expiry_s)
{
    struct command command = fixture_launch(&world.fixture, vm, 0);

    command.launch_authorized.ticket_expiry_s = ticket_expiry_s;
    assert_int_equal(fixture_do(&world.fixture, &command), REFUSAL_NONE);
    command = fixture_vm_command(&world.fixture, COMMAND_VM_STOPPED, vm);
    assert_int_equal(fixture_do(&world.fixture, &command), REFUSAL_NONE);
    command = fixture_vm_command(&world.fixture, COMMAND_VM_DELETED, vm);
    assert_int_equal(fixture_do(&world.fixture, &command), REFUSAL_NONE);
}

/* Else they would count among the VMs for ever, until none could be launched. */
TEST(deleted_vms_are_forgotten_when_their_tickets_have_expired)
{
    uint64_t now_s = time_wall_s(), now_ms = time_boot_ms();

    fixture_start(&world.fixture, 1);
    fixture_register(&world.fixture, 0);
    leader_start(&world.leader, &world.fixture, (struct leader_hooks){.propose = on_propose});
    world.chores = (struct chores){.consensus = &world.leader.consensus,
                                   .leases = world.leader.leases,
                                   .started_wall_s = now_s,
                                   .started_boot_ms = now_ms};

    delete_vm(1, now_s + 3600);
    chores_tick(&world.chores, HINDRANCE_NONE, now_ms);
    assert_int_equal(world.purged_until_s, 0);
    delete_vm(2, now_s - 3600);
    chores_tick(&world.chores, HINDRANCE_NONE, now_ms + 1000);
    assert_int_equal(world.purged_until_s, 0); /* It looks now and then. */
    chores_tick(&world.chores, HINDRANCE_NONE, now_ms + 20 * 60 * 1000);
    assert_int_equal(world.purged_until_s, 0); /* The wall clock did not come along. */
    world.chores.started_wall_s -= 20 * 60;
    chores_tick(&world.chores, HINDRANCE_NONE, now_ms + 20 * 60 * 1000);
    assert_in_range(world.purged_until_s, now_s - 3600, now_s - 1);
    leader_stop(&world.leader);
}
