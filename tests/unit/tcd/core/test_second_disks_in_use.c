/* A second disk is opened, noted, closed, accepted, copied, moved and recovered as a first one is.
 */
#include "tcd/core/disk/disk_moves.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static struct command all_opened(void)
{
    struct command command = opened(vm()->disk.state);

    command.vm.seconds = fixture_second_states(vm(), false);
    return command;
}

/* --- opening --- */

TEST(a_start_is_granted_only_when_all_its_disks_open_as_they_are_remembered)
{
    struct command command;

    run_with_data_on(SHARING);
    stop_with_all_disks();
    assert_string_equal(start_on(SHARING), "none");
    assert_verdict(opened(vm()->disk.state), "wrong-state");
    assert_verdict(OF_DISK(COMMAND_DISKS_OPENED, DATA), "wrong-state");
    command = all_opened();
    command.vm.seconds.at[0].state = data_at(WRITTEN - 1, false);
    assert_verdict(command, "wrong-state");
    command = all_opened();
    command.vm.seconds.at[command.vm.seconds.count++].id = fixture_disk_id(LOGS);
    assert_verdict(command, "wrong-state");
    assert_verdict(OF_VM(COMMAND_GRANT_ISSUED), "wrong-state");
    assert_true(vm()->disk.is_opening && data()->is_opening);
    assert_done(all_opened());
    assert_done(OF_VM(COMMAND_GRANT_ISSUED));
}

TEST(on_a_vm_that_runs_it_opens_only_as_remembered_on_the_owner_and_for_this_attachment)
{
    struct command command, late;

    run_on(SHARING);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, DATA));
    assert_string_equal(note_data(fixture_disk_state(1, 1, false)), "wrong-state");
    late = OF_DISK(COMMAND_DISKS_OPENED, DATA);
    assert_done(OF_DISK(COMMAND_DISK_DETACHED, DATA));
    assert_verdict(late, "wrong-state");
    assert_done(OF_DISK(COMMAND_DISK_ATTACHED, DATA));
    assert_verdict(late, "wrong-state");
    late.kind = COMMAND_ATTACH_FAILED;
    assert_verdict(late, "wrong-state");
    assert_verdict(fixture_disk_command(&fixture, COMMAND_DISKS_OPENED, VM, ALSO_SHARING, DATA),
                   "registration");
    command = OF_DISK(COMMAND_DISKS_OPENED, DATA);
    command.vm.disk = fixture_disk_state(1, 1, false);
    assert_verdict(command, "wrong-state");
    assert_done(OF_DISK(COMMAND_DISKS_OPENED, DATA));
    assert_verdict(OF_DISK(COMMAND_DISKS_OPENED, DATA), "wrong-state");
    assert_int_equal(vm()->granted_generation, vm()->generation);
}

TEST(a_node_gives_back_only_a_disk_that_it_was_not_granted)
{
    struct command command;

    run_with_data_on(SHARING);
    assert_verdict(OF_DISK(COMMAND_ATTACH_FAILED, DATA), "wrong-state");
    assert_done(OF_DISK(COMMAND_DISK_ADDED, LOGS));
    assert_verdict(fixture_disk_command(&fixture, COMMAND_ATTACH_FAILED, VM, ALSO_SHARING, LOGS),
                   "registration");
    command = OF_DISK(COMMAND_ATTACH_FAILED, LOGS);
    strcpy(command.vm.detail, "no room");
    assert_done(command);
    assert_string_equal(fixture_second_disk(&fixture, LOGS)->detail, "no room");
    assert_int_equal(vm_data_disk_count(vm()), 1);
}

TEST(a_readoption_goes_on_with_an_attachment_and_opens_all_anew_where_one_was_closed)
{
    struct command end;

    run_with_data_on(SHARING);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, LOGS));
    fixture_register(&fixture, SHARING);
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    assert_string_equal(pending_names(), "grant@0");
    end = gone();
    end.vm.seconds = fixture_second_states(vm(), true);
    assert_done(end);
    fixture_register(&fixture, SHARING);
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    assert_state("launching");
    assert_done(all_opened());
}

/* --- notes, ends, and what owners decide --- */

TEST(notes_and_ends_move_each_disk_by_itself_and_only_forward)
{
    struct command end;

    run_with_data_on(SHARING);
    assert_string_equal(note_data(data_at(WRITTEN + 5, false)), "none");
    assert_string_equal(note_data(data_at(WRITTEN + 4, false)), "stale-version");
    assert_remembered(at(WRITTEN));
    end = end_of(STOP_ENDED, closed_at(WRITTEN));
    end.vm.seconds = fixture_second_states(vm(), true);
    end.vm.seconds.at[0].state = data_at(WRITTEN, true);
    assert_done(end);
    assert_true(vm()->disk.state.closed && !data()->state.closed);
    assert_done(OF_DISK(COMMAND_DISK_DETACHED, DATA));
    assert_string_equal(note_data(data_at(WRITTEN + 6, false)), "not-found");
    assert_int_equal(data()->state.sequence, WRITTEN + 5);
}

TEST(a_refused_one_is_named_and_accepted_by_itself)
{
    struct command command;
    struct disk_state older;

    run_with_data_on(SHARING);
    older = data_at(3, true);
    stop_with_all_disks();
    assert_string_equal(start_on(SHARING), "none");
    command = refused(older);
    command.vm.disk_id = data()->id;
    assert_done(command);
    assert_says(waits_for(false), "--disk disk-1`");
    assert_verdict_as(FIXTURE_ALICE, acceptance(older), "wrong-state");
    command = OF_DISK(COMMAND_DISK_ACCEPTED, DATA);
    command.vm.found = older;
    assert_done(command);
    assert_true(data()->state.sequence == 3 && vm()->disk.state.sequence == WRITTEN);
}

TEST(it_grows_by_itself)
{
    struct command command;

    run_with_data_on(ALONE);
    command = OF_DISK(COMMAND_DISK_RESIZED, DATA);
    command.vm.disk_size = 3 * FIXTURE_DISK_SIZE;
    assert_verdict(command, "no-placement");
    command.vm.disk_size = 2 * FIXTURE_DISK_SIZE;
    assert_done(command);
    assert_int_equal(vm()->disk.size, FIXTURE_DISK_SIZE);
    assert_int_equal(disk_used(), 3 * FIXTURE_DISK_SIZE);
}

/* --- snapshots --- */

TEST(its_snapshots_are_its_own_and_go_with_it_to_another_vm)
{
    run_with_data_on(SHARING);
    run_other_on(SHARING);
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_REQUESTED));
    assert_null(snapshot_wanted(&vm()->disk));
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_TAKEN));
    assert_string_equal(note_data(data_at(WRITTEN + 5, false)), "none");
    stop_with_all_disks();
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_RESTORED));
    assert_done(OF_DISK(COMMAND_DISK_DETACHED, DATA));
    fixture_restore(&fixture);
    assert_verdict(snapshot_of_data(COMMAND_SNAPSHOT_DELETED), "not-found");
    assert_refusal(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA), "wrong-state",
                   "stop the VM first");
    assert_done(fixture_vm_command(&fixture, COMMAND_VM_STOPPED, OTHER_VM));
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
    assert_true(disk_order_of(data()).restore != 0 && data()->state.sequence == WRITTEN);
}

TEST(none_is_begun_before_it_is_open_and_a_wanted_one_holds_it)
{
    run_on(SHARING);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, DATA));
    assert_refusal(snapshot_of_data(COMMAND_SNAPSHOT_REQUESTED), "wrong-state", "being attached");
    assert_done(OF_DISK(COMMAND_DISKS_OPENED, DATA));
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_REQUESTED));
    assert_verdict_as(FIXTURE_ALICE, fixture_migration(&fixture, VM, ALSO_SHARING), "wrong-state");
    stop_with_all_disks();
    assert_refusal(OF_DISK(COMMAND_DISK_DETACHED, DATA), "wrong-state", "being taken");
    assert_done(OF_VM(COMMAND_VM_DELETED));
    assert_int_equal(snapshot_by_name(data(), "a")->status, SNAPSHOT_FAILED);
}

TEST(no_node_of_an_earlier_release_is_asked_to_copy_it)
{
    run_with_data_on(SHARING);
    stop_with_all_disks();
    report_old_release(SHARING, "nas");
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_REQUESTED));
    assert_string_equal(pending_names(), "assign@1");
}

/* --- migrations --- */

TEST(a_source_has_to_report_each_disk_closed_and_each_gets_a_new_writer)
{
    struct command command;
    uint64_t writer;

    run_with_data_on(SHARING);
    writer = data()->state.writer;
    assert_done(fixture_migration(&fixture, VM, ALSO_SHARING));
    assert_verdict(released(closed_at(WRITTEN)), "wrong-state");
    command = all_released();
    command.migration.seconds.at[0].state = data_at(WRITTEN - 1, true);
    assert_verdict(command, "wrong-state");
    command = all_released();
    command.migration.seconds.at[command.migration.seconds.count++].id = fixture_disk_id(LOGS);
    assert_verdict(command, "wrong-state");
    assert_false(vm()->disk.state.closed);
    assert_done(all_released());
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_REPORTED));
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_DONE));
    assert_true(data()->state.writer > writer && !data()->state.closed);
}

TEST(an_owners_migration_waits_for_an_attachment_and_a_flight_gives_it_up)
{
    run_with_data_on(SHARING);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, LOGS));
    assert_verdict_as(FIXTURE_ALICE, fixture_migration(&fixture, VM, ALSO_SHARING), "wrong-state");
    assert_done(fixture_migration(&fixture, VM, ALSO_SHARING));
    assert_int_equal(vm_data_disk_count(vm()), 1);
    assert_says(fixture_second_disk(&fixture, LOGS)->detail, "had to leave");
}

TEST(local_ones_move_together_and_need_space_together)
{
    run_with_data_on(ALONE);
    assert_done(fixture_storage(&fixture, ELSEWHERE, "", FIXTURE_DISK_SIZE));
    assert_verdict(fixture_migration(&fixture, VM, ELSEWHERE), "stale-version");
    assert_done(fixture_storage(&fixture, ELSEWHERE, "", 2 * FIXTURE_DISK_SIZE));
    move_to(ELSEWHERE);
    assert_int_equal(data()->node, fixture_node(&fixture, ELSEWHERE)->id);
    assert_verdict(erased_on(ALONE), "registration");
    fixture_grant(&fixture, VM);
    assert_done(OF_VM(COMMAND_RESUMED));
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, ALONE));
    assert_string_equal(pending_names(), "erase@2 erase@2");
    assert_done(OF_VM_AT(COMMAND_DISK_ERASED, ALONE));
    assert_refusal(fixture_migration(&fixture, VM, ALONE), "no-placement", "still to erase");
}

TEST(its_leftover_is_erased_after_it_was_detached_and_by_no_word_about_an_earlier_one)
{
    struct pending pending[PENDING_COUNT_MAX];
    struct command late;

    run_with_data_on(ALONE);
    late = erased_on(SHARING);
    assert_done(fixture_migration(&fixture, VM, SHARING));
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_ABORTED));
    detach_data();
    assert_int_equal(pending_of_detached(fixture.registry, data(), pending), 1);
    assert_verdict(late, "generation");
    assert_done(erased_on(SHARING));
    assert_int_equal(fixture_node(&fixture, SHARING)->disk_taken, FIXTURE_DISK_SIZE);
}

TEST(while_the_files_left_behind_may_be_its_only_ones_it_stays_and_goes_back_with_its_vm)
{
    run_with_data_on(ALONE);
    move_to(SHARING);
    fence(SHARING);
    assert_done(OF_VM(COMMAND_VM_STOP_REQUESTED));
    assert_refusal(OF_DISK(COMMAND_DISK_DETACHED, DATA), "wrong-state", "vm disk accept");
    assert_refusal(OF_VM(COMMAND_VM_DELETED), "wrong-state", "vm disk accept");
    assert_refusal(OF_DISK(COMMAND_DISK_ADDED, LOGS), "wrong-state", "start it first");
    assert_verdict_as(FIXTURE_ALICE, acceptance(vm()->disk.found), "none");
    assert_int_equal(data()->node, fixture_node(&fixture, ALONE)->id);
    assert_done(OF_VM(COMMAND_VM_DELETED));
    assert_int_equal(data()->node, fixture_node(&fixture, ALONE)->id);
}

/* --- recoveries --- */

TEST(after_a_recovery_its_writers_are_of_the_new_era_and_a_forgotten_one_is_heard)
{
    run_with_data_on(SHARING);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, LOGS));
    assert_done(fixture_recovery(&fixture));
    assert_says(fixture_second_disk(&fixture, LOGS)->detail, "recovered");
    assert_int_equal(era_of(fixture_second_disk(&fixture, LOGS)->generation), 1);
    assert_int_equal(era_of(disk_generation(data())), 1);
    fixture_register(&fixture, SHARING);
    assert_done(located(SHARING));
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    assert_string_equal(note_data(by(99, data_at(1, false))), "none");
}

TEST(a_recovery_forgets_its_leftovers_and_it_is_where_its_vm_is_found)
{
    run_with_data_on(ALONE);
    assert_done(fixture_migration(&fixture, VM, SHARING));
    assert_done(fixture_recovery(&fixture));
    assert_int_equal(data()->leftover_count, 0);
    assert_done(located(SHARING));
    assert_int_equal(data()->node, fixture_node(&fixture, SHARING)->id);
    assert_int_equal(fixture_node(&fixture, ALONE)->disk_taken, 0);
}

TEST(no_copy_that_a_recovery_seeks_goes_on_once_a_disk_has_come_or_gone)
{
    run_with_data_on(SHARING);
    stop_with_all_disks();
    for (unsigned i = 0; i < 2; i++) {
        assert_done(fixture_recovery(&fixture));
        assert_done(OF_VM(COMMAND_VM_LOCATED));
        assert_true(recovery_seeks(fixture.registry, vm()));
        assert_done(OF_DISK(i == 0 ? COMMAND_DISK_DETACHED : COMMAND_DISK_ATTACHED, DATA));
        assert_verdict(located(SHARING), "wrong-state");
    }
}
