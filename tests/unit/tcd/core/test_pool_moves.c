/* Local disks that move into a pool. */
#include "tcd/core/disk/pool_moves.h"
#include "tests/unit/tcd/core/disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static struct command move_command(void)
{
    struct command command = OF_VM(COMMAND_DISKS_MOVED_TO_POOL);

    command.actor = fixture_key_id(FIXTURE_ALICE);
    command.vm.move_number = pool_move_number(fixture.registry, vm());
    return command;
}

static void run_locally(void)
{
    fixture_must(&fixture, fixture_lasting_launch(&fixture, VM, ALONE));
    fixture_bring_up(&fixture, VM);
}

static void pool_connect(void)
{
    fixture_must(&fixture, fixture_storage(&fixture, ALONE, "nas", 0));
    fixture_upgrade(&fixture, ALONE);
}

static void power_off(void)
{
    struct command command = OF_VM_AT(COMMAND_VM_STOPPED, ALONE);

    command.vm.cause = STOP_ENDED;
    command.vm.disk = closed_at(WRITTEN);
    assert_done(command);
}

TEST(a_move_needs_an_owner_a_stopped_vm_and_a_pool)
{
    run_locally();
    assert_verdict(move_command(), "wrong-state");
    power_off();
    assert_says(pool_move_obstacle(fixture.registry, vm()), "no Ceph pool");
    assert_verdict(move_command(), "wrong-state");
    pool_connect();
    assert_verdict_as(FIXTURE_BOB, move_command(), "not-authorized");
    assert_true(vm_disk_is_local(vm()));
}

TEST(a_copy_for_another_storage_or_state_is_not_accepted)
{
    struct command earlier;

    run_locally();
    power_off();
    earlier = move_command();
    pool_connect();
    assert_verdict(earlier, refusal_name(REFUSAL_GENERATION));
    assert_true(vm_disk_is_local(vm()));
}

TEST(a_moved_disk_keeps_its_state_and_frees_its_node)
{
    run_locally();
    power_off();
    pool_connect();
    assert_done(move_command());
    assert_string_equal(vm()->disk.storage, "nas");
    assert_int_equal(vm()->disk.state.sequence, WRITTEN);
    assert_int_equal(fixture_node(&fixture, ALONE)->disk_taken, 0);
    assert_verdict(move_command(), "wrong-state");
}
