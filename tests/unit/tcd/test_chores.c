/* What a leader does from time to time. The state is real; whoever carries it out is the test's. */
#include "tcd/server/chores.h"

#include "lib/transport/timer.h"
#include "tcd/nodes/leases.h"
#include "tcd/nodes/node_server.h"
#include "tcd/reconcile/vm_orders.h"
#include "tcd/state/proposals.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/core_fixture.h"

static struct {
    struct fixture fixture;
    struct tcd tcd;
    uint64_t purged_until_s; /* 0: nobody asked for it */
} world;

const struct registry *machine_registry(const struct machine *machine)
{
    (void)machine;
    return world.fixture.registry;
}

void propose(struct replica *replica, struct command *command, proposal_done done, void *argument)
{
    (void)replica, (void)done, (void)argument;
    if (command->kind == COMMAND_TOMBSTONES_PURGED) {
        world.purged_until_s = command->tombstones_purged.horizon_s;
    }
}

void vm_orders_tick(struct vm_orders *orders, uint64_t now_ms)
{
    (void)orders, (void)now_ms;
}

void node_server_tick(struct node_server *server, uint64_t now_ms)
{
    (void)server, (void)now_ms;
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
    assert_ok(leases_new(&world.tcd.leases));
    world.tcd.started_wall_s = now_s;
    world.tcd.started_boot_ms = now_ms;

    delete_vm(1, now_s + 3600);
    chores_tick(&world.tcd, now_ms);
    assert_int_equal(world.purged_until_s, 0);
    delete_vm(2, now_s - 3600);
    chores_tick(&world.tcd, now_ms + 1000);
    assert_int_equal(world.purged_until_s, 0); /* It looks now and then. */
    chores_tick(&world.tcd, now_ms + 20 * 60 * 1000);
    assert_int_equal(world.purged_until_s, 0); /* The wall clock did not come along. */
    world.tcd.started_wall_s -= 20 * 60;
    chores_tick(&world.tcd, now_ms + 20 * 60 * 1000);
    assert_in_range(world.purged_until_s, now_s - 3600, now_s - 1);
    leases_free(world.tcd.leases);
    fixture_stop(&world.fixture);
}
