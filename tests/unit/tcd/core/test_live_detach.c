/* A data disk leaves a running VM. Every test ends by restoring the state from a snapshot. */
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static struct command request(void)
{
    struct command command = OF_DISK(COMMAND_DETACH_REQUESTED, DATA);

    command.vm.grace_ms = 30000;
    return command;
}

static struct command release_at(uint64_t sequence)
{
    struct command command = OF_DISK(COMMAND_DISK_RELEASED, DATA);

    command.vm.disk = data_at(sequence, true);
    return command;
}

static void begin_detach(void)
{
    fixture_upgrade(&fixture, SHARING);
    run_with_data_on(SHARING);
    assert_done(request());
    assert_int_equal(second_disk_order_of(data()).closing, data()->generation);
}

TEST(a_live_detach_needs_an_owner_a_new_node_and_a_disk_at_rest)
{
    run_with_data_on(SHARING);
    assert_refusal(request(), "wrong-state", "its node runs a release that cannot");
    fixture_upgrade(&fixture, SHARING);
    assert_verdict_as(FIXTURE_BOB, request(), "not-authorized");
    assert_verdict_as(FIXTURE_OPERATOR, request(), "not-authorized");
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_REQUESTED));
    assert_refusal(request(), "wrong-state", "being taken");
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_DELETED));
    assert_done(OF_VM(COMMAND_VM_STOP_REQUESTED));
    assert_refusal(request(), "wrong-state", "stopping");
    assert_false(disk_is_being_detached(data()));
}

TEST(a_disk_is_free_only_when_its_node_has_released_it_in_this_attempt)
{
    struct command late;

    begin_detach();
    run_other_on(ALSO_SHARING);
    assert_verdict(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA), "wrong-state");
    assert_verdict(OF_DISK(COMMAND_DISK_DETACHED, DATA), "wrong-state");
    assert_verdict(fixture_disk_command(&fixture, COMMAND_DISK_RELEASED, VM, ALSO_SHARING, DATA),
                   "registration");
    late = release_at(WRITTEN);
    assert_done(OF_DISK(COMMAND_DETACH_FAILED, DATA));
    assert_verdict(late, "wrong-state");
    assert_done(request());
    assert_verdict(late, "wrong-state");
    assert_done(release_at(WRITTEN + 3));
    assert_true(!data()->vm && data()->state.closed && data()->state.sequence == WRITTEN + 3);
    assert_int_equal(vm()->granted_generation, vm()->generation);
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
}

TEST(a_release_cannot_take_the_disk_back_behind_its_checkpoint)
{
    begin_detach();
    assert_done(release_at(WRITTEN - 1));
    assert_true(!data()->vm && !data()->state.closed && data()->state.sequence == WRITTEN);
}

TEST(a_guest_that_does_not_release_the_disk_keeps_it)
{
    struct command failure;

    begin_detach();
    failure = OF_DISK(COMMAND_DETACH_FAILED, DATA);
    strcpy(failure.vm.detail, "too slow");
    assert_done(request());
    assert_done(failure);
    assert_ptr_equal(data()->vm, vm());
    assert_string_equal(data()->detail, "too slow");
    assert_int_equal(second_disk_order_of(data()).closing, 0);
    assert_string_equal(note_data(data_at(WRITTEN + 1, false)), "none");
    assert_verdict_as(FIXTURE_ALICE, fixture_migration(&fixture, VM, ALSO_SHARING), "none");
}

TEST(a_vm_that_releases_a_disk_is_not_migrated_or_copied)
{
    begin_detach();
    fixture_restore(&fixture);
    assert_verdict_as(FIXTURE_ALICE, fixture_migration(&fixture, VM, ALSO_SHARING), "wrong-state");
    assert_refusal(fixture_migration(&fixture, VM, ALSO_SHARING), "wrong-state", "being detached");
    assert_refusal(snapshot_of_data(COMMAND_SNAPSHOT_REQUESTED), "wrong-state", "being detached");
}

TEST(an_attempt_outlasts_a_lost_node_that_returns_with_the_vm)
{
    begin_detach();
    fence(SHARING);
    fixture_restore(&fixture);
    fixture_register(&fixture, SHARING);
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    assert_int_equal(second_disk_order_of(data()).closing, data()->generation);
}

TEST(the_end_of_the_run_ends_an_attempt_and_leaves_the_disk_attached)
{
    begin_detach();
    stop_with_all_disks();
    assert_true(data()->vm && !disk_is_being_detached(data()));
    assert_says(data()->detail, "ended before");
    assert_done(OF_DISK(COMMAND_DISK_DETACHED, DATA));
}

TEST(a_lost_vm_starts_again_with_the_disk)
{
    begin_detach();
    fence(SHARING);
    fixture_upgrade(&fixture, ALSO_SHARING);
    assert_string_equal(start_on(ALSO_SHARING), "none");
    assert_true(data()->is_opening && !disk_is_being_detached(data()));
}
