/* Snapshots and restores, as the leader deals with them. */
#include "tests/unit/tcd/reconcile/disk_orders_world.h"

#include "tcd/reconcile/disk/snapshot_jobs.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static const struct vm_snapshot *snapshot_a(void)
{
    return snapshot_by_name(&vm()->disk, "a");
}

TEST(a_snapshot_is_ordered_at_once_and_again_until_its_taker_reports_its_number)
{
    const struct disk_state cut = fixture_disk_state(1, 5, true);

    bring_up();
    assert_string_equal(told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a"), "snapshot@0 #1 of 0;");
    (void)answer(1, EVENT(SNAPSHOT_TAKEN), 1, &cut);
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 2, &cut);
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 1, NULL);
    assert_string_equal(told_after(LATER_MS), "snapshot@0 #1 of 0;");
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 1, &cut);
    assert_true(snapshot_a()->status == SNAPSHOT_READY && snapshot_a()->state.sequence == 5);
    assert_string_equal(told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "b"), "snapshot@0 #2 of 1;");
}

TEST(a_snapshot_fails_whose_node_has_copied_another_disk)
{
    const struct disk_state cut = fixture_disk_state(9, 5, true);

    bring_up();
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    assert_string_equal(answer(0, EVENT(SNAPSHOT_TAKEN), 1, &cut), "tidy@0 #3 of 0;");
    assert_int_equal(snapshot_a()->status, SNAPSHOT_FAILED);
}

TEST(a_failure_has_its_reason_and_the_next_snapshot_follows_the_tidying_at_once)
{
    bring_up();
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    assert_string_equal(answer(0, EVENT(SNAPSHOT_FAILED), 1, NULL), "tidy@0 #3 of 0;");
    assert_string_equal(snapshot_a()->detail, "no room");
    assert_non_null(
        strstr(told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a"), "snapshot@0 #3 of 0;"));
    assert_string_equal(answer(1, EVENT(DISK_TIDIED), 3, NULL), "");
    assert_string_equal(answer(0, EVENT(DISK_TIDIED), 2, NULL), "");
    assert_string_equal(answer(0, EVENT(DISK_TIDIED), 3, NULL), "snapshot@0 #3 of 0;");
    assert_string_equal(told_after(LATER_MS), "snapshot@0 #3 of 0;");
}

TEST(another_node_takes_the_snapshot_of_a_stopped_vm_under_another_number)
{
    bring_up();
    (void)report(0, EVENT(ENDED), fixture_disk_state(1, 5, true));
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    fixture_expire(&world.core, 0);
    assert_string_equal(told_after(0), "tidy@1 #2 of 0;snapshot@1 #2 of 0;");
    (void)answer(1, EVENT(SNAPSHOT_TAKEN), 2, NULL);
    assert_true(snapshot_a()->status == SNAPSHOT_READY && snapshot_a()->state.sequence == 5);
}

TEST(progress_counts_from_the_taker_for_the_present_attempt_and_never_exceeds_the_size)
{
    bring_up();
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    assert_int_equal(snapshot_jobs_progress(world.leader.reconciler->snapshots, &vm()->disk).size,
                     0);
    say_progress(0, 1, 7, 5);
    say_progress(1, 1, 8, 9);
    say_progress(0, 0, 8, 9);
    assert_int_equal(
        snapshot_jobs_progress(world.leader.reconciler->snapshots, &vm()->disk).copied_size, 7);
    assert_int_equal(snapshot_jobs_progress(world.leader.reconciler->snapshots, &vm()->disk).size,
                     7);
    (void)report(0, EVENT(ENDED), (struct disk_state){0});
    assert_int_equal(snapshot_jobs_progress(world.leader.reconciler->snapshots, &vm()->disk).size,
                     0);
}

TEST(a_restore_has_the_progress_that_its_node_reports_however_long_it_takes)
{
    const struct disk_state last = fixture_disk_state(1, 5, true);
    uint64_t generation;

    bring_up();
    (void)report(0, EVENT(ENDED), last);
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 1, NULL);
    (void)told_when_owner(COMMAND_SNAPSHOT_RESTORED, "a");
    say_progress(0, 1, 7, 100);
    assert_int_equal(snapshot_jobs_progress(world.leader.reconciler->snapshots, &vm()->disk).size,
                     0);
    (void)told_when_owner(COMMAND_RESTART_AUTHORIZED, "");
    generation = vm()->generation;
    for (uint64_t copied = 1; copied <= 100; copied++) {
        (void)told_after(10 * 60 * 1000);
        say_progress(0, 1, copied, 100);
        say_progress(1, 1, 200, 200);
        say_progress(0, 0, 200, 200);
        assert_int_equal(
            snapshot_jobs_progress(world.leader.reconciler->snapshots, &vm()->disk).copied_size,
            copied);
    }
    assert_true(vm()->state == VM_LAUNCHING && vm()->generation == generation);
    (void)report(0, EVENT(DISK_OPENED), vm()->disk.state);
    assert_int_equal(snapshot_jobs_progress(world.leader.reconciler->snapshots, &vm()->disk).size,
                     0);
}

TEST(after_a_recovery_no_files_are_removed_before_the_node_has_returned_its_labels)
{
    const Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;

    bring_up();
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    fixture_must(&world.core, fixture_recovery(&world.core));
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_LOCATED, VM));
    fixture_register(&world.core, 0);
    assert_string_equal(told_after(LATER_MS), "");
    (void)say(0, MESSAGE(VM_INVENTORY), &inventory.base);
    assert_non_null(strstr(told_after(LATER_MS), "tidy@0"));
}

TEST(the_leader_deletes_a_replaced_disk_when_its_time_has_come)
{
    struct command schedule;

    bring_up();
    (void)report(0, EVENT(ENDED), fixture_disk_state(1, 5, true));
    fixture_allow_in_place(&world.core, 0);
    schedule = fixture_backup_command(&world.core, COMMAND_VM_BACKUP_SCHEDULED, VM);
    schedule.backup.plan.interval_s = 0;
    fixture_must(&world.core, schedule);
    fixture_must(&world.core,
                 fixture_in_place_command(&world.core, COMMAND_IN_PLACE_REQUESTED, VM));
    fixture_must(&world.core,
                 fixture_snapshot_command(&world.core, COMMAND_SNAPSHOT_TAKEN, VM, 0, ""));
    fixture_must(&world.core, fixture_in_place_command(&world.core, COMMAND_IN_PLACE_ENDED, VM));
    world.leader.steady_s = vm()->disk.snapshots.items[0].expires_s - 1;
    reconciler_visit(world.leader.reconciler, &vm()->id);
    assert_int_equal(vm()->disk.snapshots.count, 1);
    /* This leader puts no time into its commands, so another one advances the state's clock. */
    schedule.steady_s = ++world.leader.steady_s;
    schedule.rests.generation = vm()->generation;
    fixture_must(&world.core, schedule);
    (void)told_after(LATER_MS);
    assert_int_equal(vm()->disk.snapshots.count, 0);
}
