/* Disks that last: what is remembered of them, and who moves it. */
#include "tests/unit/tcd/core/disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

/* --- launch --- */

TEST(below_its_level_nothing_of_it_is_applied)
{
    struct command raise = {.kind = COMMAND_LEVEL_RAISED};
    struct command storage, space, noted;

    fixture_stop(&fixture);
    fixture_start(&fixture, 2);
    fixture_register(&fixture, 0);
    fixture_register(&fixture, 1);
    while ((raise.level_raised.level = registry_level(fixture.registry) + 1) < LEVEL_GUESTS) {
        assert_done(raise);
    }
    fixture_run(&fixture, VM, 0);
    storage = space = OF_NODE(COMMAND_HOST_REPORTED, 0);
    strcpy(storage.host_reported.storage, "nas");
    space.host_reported.disk_space = 1;
    noted = fixture_command(&fixture, COMMAND_DISKS_NOTED);
    noted.disks_noted.count = 1;
    noted.disks_noted.items = &(struct disk_note){0};
    {
        const struct command commands[] = {
            storage,
            space,
            noted,
            opened(at(0)),
            end_of(STOP_ENDED, closed_at(0)),
            refused(closed_at(0)),
            released(closed_at(0)),
            acceptance(closed_at(0)),
            resizing(512),
            OF_VM(COMMAND_DISK_ERASED),
            fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_REQUESTED, VM, 0, "a"),
            fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_ASSIGNED, VM, 0, "a"),
            fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_TAKEN, VM, 0, "a"),
            fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_FAILED, VM, 0, "a"),
            fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_DELETED, VM, 0, "a"),
            fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_RESTORED, VM, 0, "a"),
            fixture_snapshot_command(&fixture, COMMAND_RESTORE_CANCELLED, VM, 0, "a"),
            fixture_snapshot_command(&fixture, COMMAND_DISK_TIDIED, VM, 0, "a"),
        };

        for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
            assert_verdict(commands[i], "level");
        }
    }
}

static enum status decoding_of(struct command command)
{
    OWN(bytes) struct bytes bytes = {0};
    OWN(command) struct command *decoded = NULL;

    assert_ok(command_encode(&command, &bytes));
    return command_decode(bytes_view(&bytes), &decoded);
}

TEST(a_disk_of_no_good_size_and_a_folder_of_no_name_are_malformed)
{
    const uint64_t sizes[] = {0, DISK_SECTOR_SIZE + 1, DISK_SIZE_MAX + DISK_SECTOR_SIZE};
    struct command launch = fixture_lasting_launch(&fixture, VM, ALONE);

    for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
        launch.launch_authorized.guest.traits.disk_size = sizes[i];
        assert_status(decoding_of(launch), STATUS_MALFORMED);
    }
    assert_status(decoding_of(fixture_storage(&fixture, ALONE, "../nas", 0)), STATUS_MALFORMED);
}

TEST(a_disk_is_shared_where_its_vm_may_migrate_and_its_node_has_a_folder)
{
    struct command fixed = fixture_lasting_launch(&fixture, 3, SHARING);

    fixed.launch_authorized.policy.may_migrate = false;
    assert_done(fixed);
    assert_true(vm_disk_is_local(fixture_vm(&fixture, 3)));
    assert_done(fixture_lasting_launch(&fixture, OTHER_VM, ALONE));
    assert_true(vm_disk_is_local(fixture_vm(&fixture, OTHER_VM)));
    assert_done(fixture_lasting_launch(&fixture, VM, SHARING));
    assert_string_equal(disk_order_of(&vm()->disk).storage, "nas");
    assert_int_equal(disk_order_of(&vm()->disk).size, FIXTURE_DISK_SIZE);
    assert_remembered((struct disk_state){0});
}

TEST(local_disks_are_placed_only_where_space_is_left_for_them)
{
    struct command large = fixture_lasting_launch(&fixture, OTHER_VM, ALONE);
    struct placement_demand demand;

    large.launch_authorized.guest.traits.disk_size = 3 * FIXTURE_DISK_SIZE;
    demand = placement_demand_of_launch(&large);
    run_on(ALONE);
    stop_cleanly();
    fixture_restore(&fixture);
    assert_verdict(large, "stale-version");
    assert_string_equal(
        placement_reasons(fixture.registry, &demand, fixture_node(&fixture, ALONE), 0, true).text,
        "too little space left for disks (2048 MiB at most): node-2");
    /* Neither a disk that does not last, nor one that is there already, asks for any. */
    assert_done(fixture_storage(&fixture, ALONE, "", 1));
    assert_done(fixture_guest_launch(&fixture, 3, ALONE));
    assert_string_equal(start_on(ALONE), "none");
    fixture_delete(&fixture, VM);
    assert_done(fixture_storage(&fixture, ALONE, "", 3 * FIXTURE_DISK_SIZE));
    assert_done(large);
    /* Nor one in the shared folder. */
    assert_done(fixture_storage(&fixture, SHARING, "nas", 1));
    assert_done(fixture_lasting_launch(&fixture, 4, SHARING));
}

TEST(nothing_is_remembered_of_a_disk_that_does_not_last)
{
    assert_done(fixture_guest_launch(&fixture, VM, SHARING));
    assert_verdict(opened(at(0)), "wrong-state");
    fixture_bring_up(&fixture, VM);
    assert_string_equal(note(fixture_disk_state(1, 1, false)), "wrong-state");
    assert_verdict_as(FIXTURE_ALICE, resizing(2 * FIXTURE_DISK_SIZE), "wrong-state");
    assert_done(refused(closed_at(0)));
    assert_verdict_as(FIXTURE_ALICE, acceptance(closed_at(0)), "wrong-state");
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_STOP_REQUESTED), "wrong-state");
    assert_string_equal(waits_for(true), "");
    assert_done(OF_VM(COMMAND_VM_DELETED));
    assert_string_equal(pending_names(), "");
    assert_true(purge_forgets_it());
}

/* --- opening --- */

TEST(nothing_is_granted_or_runs_before_the_opening_is_committed)
{
    assert_done(fixture_lasting_launch(&fixture, VM, ALONE));
    for (unsigned run = 0; run < 2; run++) {
        fixture_restore(&fixture);
        assert_string_equal(pending_names(), "launch@2");
        assert_verdict(OF_VM(COMMAND_GRANT_ISSUED), "wrong-state");
        assert_verdict(OF_VM(COMMAND_LAUNCHED), "wrong-state");
        assert_done(opened(at(0)));
        assert_int_equal(fixture.outcome.leaf_count, 1);
        assert_remembered(by(vm()->generation, at(0)));
        assert_verdict(opened(at(0)), "wrong-state");
        assert_string_equal(pending_names(), "grant@2 launch@2");
        fixture_grant(&fixture, VM);
        assert_done(end_of(STOP_ENDED, closed_at(0)));
        assert_string_equal(start_on(ALONE), "none");
    }
}

TEST(a_new_disk_opens_only_empty_and_only_on_its_owner)
{
    struct command foreign;

    assert_done(fixture_lasting_launch(&fixture, VM, SHARING));
    foreign = OF_VM_AT(COMMAND_DISKS_OPENED, ALSO_SHARING);
    assert_verdict(foreign, "registration");
    assert_verdict(opened(by(1, at(1))), "wrong-state");
    fixture_expire(&fixture, SHARING);
    assert_verdict(opened(at(0)), "no-lease");
}

TEST(a_closed_disk_opens_only_as_it_was_closed)
{
    run_on(ALONE);
    stop_cleanly();
    assert_string_equal(start_on(ALONE), "none");
    assert_verdict(opened(at(WRITTEN - 1)), "wrong-state");
    assert_verdict(opened(at(WRITTEN + 1)), "wrong-state");
    assert_verdict(opened(forked(at(WRITTEN))), "wrong-state");
    assert_done(opened(closed_at(WRITTEN)));
    assert_remembered(by(vm()->generation, at(WRITTEN)));
}

TEST(an_open_disk_opens_at_its_last_note_or_later)
{
    struct disk_state chainless;

    run_on(ALONE);
    assert_done(gone());
    assert_string_equal(start_on(ALONE), "none");
    chainless = at(0);
    chainless.sequence = WRITTEN + 1;
    assert_verdict(opened(chainless), "wrong-state");
    assert_verdict(opened(at(WRITTEN - 1)), "wrong-state");
    assert_verdict(opened(forked(at(WRITTEN))), "wrong-state");
    assert_done(opened(at(WRITTEN + 7)));
    assert_remembered(by(vm()->generation, at(WRITTEN + 7)));
}

TEST(a_copy_that_comes_back_unopened_has_yet_to_open_its_disk)
{
    assert_done(fixture_lasting_launch(&fixture, VM, ALONE));
    fence(ALONE);
    fixture_restore(&fixture);
    fixture_register(&fixture, ALONE);
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    assert_string_equal(pending_names(), "launch@2");
    fixture_bring_up(&fixture, VM);
    /* Nor does one go on whose store has closed it. */
    assert_done(end_of(STOP_FAILED, closed_at(WRITTEN)));
    fixture_register(&fixture, ALONE);
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    assert_string_equal(pending_names(), "launch@2");
    assert_verdict(OF_VM(COMMAND_LAUNCHED), "wrong-state");
}

TEST(a_copy_that_comes_back_frozen_goes_on_as_the_same_writer)
{
    uint64_t writer;

    run_on(ALONE);
    writer = vm()->disk.state.writer;
    fence(ALONE);
    fixture_register(&fixture, ALONE);
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    assert_string_equal(pending_names(), "grant@2");
    assert_string_equal(note(by(writer, at(WRITTEN + 1))), "none");
}

/* --- notes --- */

TEST(a_note_moves_the_state_only_forward_and_makes_no_leaf)
{
    struct disk_state chainless;
    uint64_t generation;

    run_on(ALONE);
    generation = vm()->generation;
    assert_int_equal(fixture.outcome.leaf_count, 0);
    assert_string_equal(note(at(WRITTEN - 1)), "stale-version");
    assert_string_equal(note(forked(at(WRITTEN))), "stale-version");
    chainless = at(0);
    chainless.sequence = WRITTEN + 1;
    assert_string_equal(note(chainless), "malformed");
    assert_string_equal(note(closed_at(WRITTEN + 1)), "none");
    assert_remembered(at(WRITTEN + 1));
    assert_int_equal(vm()->generation, generation);
}

TEST(a_node_cannot_turn_a_disk_back_by_naming_another_writer)
{
    uint64_t former;

    run_on(ALONE);
    former = vm()->disk.state.writer;
    stop_cleanly();
    assert_string_equal(start_on(ALONE), "none");
    fixture_bring_up(&fixture, VM);
    fixture_register(&fixture, ALONE);
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    assert_string_equal(note(by(former, at(WRITTEN + 1))), "stale-version");
    assert_string_equal(note(by(vm()->generation, at(1))), "stale-version");
    assert_done(end_of(STOP_ENDED, by(vm()->generation, closed_at(1))));
    assert_remembered(at(WRITTEN));
}

TEST(a_note_counts_only_from_the_live_registration_that_owns_the_vm)
{
    uint64_t former;

    run_on(SHARING);
    former = vm()->owner.registration;
    assert_string_equal(
        note_from(fixture_node(&fixture, ALSO_SHARING)->registration.id, at(WRITTEN + 1)),
        "registration");
    fixture_expire(&fixture, SHARING);
    assert_string_equal(note(at(WRITTEN + 1)), "no-lease");
    fixture_register(&fixture, SHARING);
    assert_string_equal(note_from(former, at(WRITTEN + 1)), "registration");
    assert_remembered(at(WRITTEN));
}

TEST(a_late_note_counts_neither_after_the_end_nor_before_the_next_opening)
{
    run_on(ALONE);
    assert_done(gone());
    assert_string_equal(note(at(WRITTEN + 1)), "wrong-state");
    assert_string_equal(start_on(ALONE), "none");
    assert_string_equal(note(at(WRITTEN + 1)), "wrong-state");
    assert_done(end_of(STOP_ENDED, closed_at(WRITTEN + 1)));
    assert_remembered(at(WRITTEN));
}

TEST(a_bad_note_costs_no_other)
{
    struct disk_note notes[2] = {{.disk = fixture_digest("vm", 99)}};

    run_on(ALONE);
    notes[1] = (struct disk_note){vm()->id, vm()->owner.registration, at(WRITTEN + 1)};
    note_all(notes, 2);
    assert_int_equal(fixture.outcome.items[0], REFUSAL_NOT_FOUND);
    assert_remembered(at(WRITTEN + 1));
}

/* --- the end of a run --- */

TEST(an_end_closes_the_disk_only_at_its_last_note_or_later)
{
    run_on(ALONE);
    for (unsigned i = 0; i < 4; i++) {
        const struct disk_state wrong[] = {closed_at(WRITTEN - 1),
                                           forked(closed_at(WRITTEN)),
                                           at(WRITTEN + 1),
                                           {vm()->disk.state.writer, WRITTEN + 1, .closed = true}};

        assert_done(end_of(STOP_ENDED, wrong[i]));
        assert_remembered(at(WRITTEN));
        assert_string_equal(start_on(ALONE), "none");
        fixture_bring_up(&fixture, VM);
    }
    assert_done(end_of(STOP_FAILED, closed_at(WRITTEN + 1)));
    assert_remembered(closed_at(WRITTEN + 1));
}

TEST(after_a_power_cut_it_starts_by_itself_when_its_node_is_back_before_the_fence)
{
    run_on(ALONE);
    fixture_register(&fixture, ALONE);
    assert_done(gone());
    assert_string_equal(pending_names(), "restart@2");
    assert_says(waits_for(false), "it starts again by itself; `vm start ");
    assert_done(OF_VM(COMMAND_RESTART_AUTHORIZED));
    assert_says(vm()->detail, "started again from its disk");
}

TEST(after_a_power_cut_it_waits_for_the_node_of_its_disk)
{
    run_on(ALONE);
    fence(ALONE);
    assert_string_equal(pending_names(), "");
    assert_false(pending_seeks_place(fixture.registry, vm()));
    assert_says(waits_for(true), "on node node-2 that is away; then it starts again by itself");
    assert_null(strstr(waits_for(false), "node-2"));
    assert_string_equal(start_on(SHARING), "no-placement");
    assert_says(fixture.outcome.detail, "not the node that holds its disk");
    fixture_register(&fixture, ALONE);
    assert_string_equal(pending_names(), "readopt@2");
    assert_says(waits_for(false), "may still hold a copy");
    assert_done(gone());
    assert_string_equal(pending_names(), "restart@2");
    assert_done(OF_NODE(COMMAND_NODE_CORDONED, ALONE));
    assert_string_equal(pending_names(), "");
    assert_says(waits_for(true), "(cordoned: node-2)");
}

TEST(it_outlasts_a_second_power_cut_during_its_start_unless_it_never_ran)
{
    assert_done(fixture_lasting_launch(&fixture, VM, ALONE));
    fixture_register(&fixture, ALONE);
    assert_done(gone());
    assert_string_equal(pending_names(), "");
    assert_string_equal(start_on(ALONE), "none");
    fixture_bring_up(&fixture, VM);
    for (unsigned cut = 0; cut < 2; cut++) {
        fixture_register(&fixture, ALONE);
        assert_done(gone());
        assert_done(OF_VM(COMMAND_RESTART_AUTHORIZED));
    }
}

TEST(a_start_that_fails_is_not_repeated_by_itself)
{
    run_on(SHARING);
    assert_done(gone());
    assert_done(OF_VM(COMMAND_RESTART_AUTHORIZED));
    assert_done(refused(closed_at(1)));
    assert_string_equal(pending_names(), "");
    assert_verdict(OF_VM(COMMAND_RESTART_AUTHORIZED), "wrong-state");
}

TEST(what_was_to_stop_stays_stopped_when_its_node_is_lost)
{
    run_on(ALONE);
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_STOP_REQUESTED), "none");
    fence(ALONE);
    assert_state("stopped");
    fixture_register(&fixture, ALONE);
    assert_int_equal(
        pending_copy_fate(fixture.registry, &vm()->id, fixture_node(&fixture, ALONE), 1),
        COPY_DESTROY);
    assert_string_equal(waits_for(false), "`vm start vm-1` starts it from its disk");
    assert_string_equal(start_on(ALONE), "none");
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_STOP_REQUESTED), "none");
    fixture_register(&fixture, ALONE);
    assert_done(gone());
    assert_state("stopped");
}

TEST(one_that_waits_for_its_node_can_be_stopped)
{
    run_on(ALONE);
    fence(ALONE);
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_STOP_REQUESTED), "none");
    fixture_register(&fixture, ALONE);
    assert_state("stopped");
    assert_string_equal(pending_names(), "");
}

TEST(without_may_restart_only_its_owner_starts_what_was_cut_off_however_old_its_ticket)
{
    struct command launch = fixture_lasting_launch(&fixture, VM, ALONE);

    launch.launch_authorized.policy.may_restart = false;
    run_by(launch);
    assert_false(purge_forgets_it());
    assert_done(gone());
    assert_string_equal(pending_names(), "");
    assert_says(waits_for(false), "by its owner");
    assert_verdict_as(FIXTURE_OPERATOR, OF_VM(COMMAND_VM_STOP_REQUESTED), "none");
    assert_verdict_as(FIXTURE_OPERATOR, OF_VM(COMMAND_RESTART_AUTHORIZED), "no-placement");
    assert_string_equal(start_on(ALONE), "none");
    fixture_bring_up(&fixture, VM);
    stop_cleanly();
    assert_verdict_as(FIXTURE_OPERATOR, OF_VM(COMMAND_RESTART_AUTHORIZED), "none");
}

TEST(a_shared_disk_starts_on_any_node_with_its_folder_and_on_no_other)
{
    run_on(SHARING);
    fence(SHARING);
    assert_string_equal(pending_names(), "restart@1");
    assert_string_equal(start_on(ALONE), "no-placement");
    assert_string_equal(start_on(ELSEWHERE), "no-placement");
    fixture_expire(&fixture, ALSO_SHARING);
    assert_says(waits_for(true), "without the shared folder nas: node-2, node-3");
    fixture_register(&fixture, ALSO_SHARING);
    assert_string_equal(start_on(ALSO_SHARING), "none");
    /* The old copy never goes on. */
    fixture_register(&fixture, SHARING);
    assert_verdict(OF_VM_AT(COMMAND_VM_READOPTED, SHARING), "registration");
    assert_string_equal(pending_names(), "launch@1 destroy@0");
}

TEST(a_shared_disk_starts_nowhere_else_while_a_copy_may_run_unseen)
{
    struct command later = fixture_command(&fixture, COMMAND_SESSION_OPENED);

    run_on(SHARING);
    fixture_register(&fixture, SHARING);
    assert_done(end_of(STOP_FAILED, (struct disk_state){0}));
    assert_string_equal(start_on(ALSO_SHARING), "no-placement");
    later.time_s = vm()->guest.cards_held_until_s;
    assert_done(later);
    assert_string_equal(start_on(ALSO_SHARING), "none");
}

/* --- accepting --- */

static struct disk_state refuse_older(void)
{
    struct disk_state found;

    run_on(ALONE);
    found = closed_at(3);
    stop_cleanly();
    assert_string_equal(start_on(ALONE), "none");
    assert_done(refused(found));
    return found;
}

TEST(nobody_but_an_owner_accepts_a_disk)
{
    const struct disk_state found = refuse_older();

    assert_says(waits_for(false), "found at write 3, and write 10 is remembered");
    assert_verdict_as(FIXTURE_OPERATOR, acceptance(found), "not-authorized");
    assert_verdict_as(FIXTURE_AUDITOR, acceptance(found), "not-authorized");
    assert_verdict_as(FIXTURE_BOB, acceptance(found), "not-authorized");
    assert_verdict(acceptance(found), "not-authorized");
    assert_remembered(closed_at(WRITTEN));
    fixture_restore(&fixture);
    assert_verdict_as(FIXTURE_ALICE, acceptance(found), "none");
    assert_int_equal(fixture.outcome.leaf_count, 1);
    assert_remembered(found);
    assert_string_equal(start_on(ALONE), "none");
    assert_done(opened(found));
}

TEST(an_operator_accepts_nothing_even_with_the_second_key)
{
    struct command launch = fixture_lasting_launch(&fixture, VM, ALONE);

    launch.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_OPERATOR);
    run_by(launch);
    assert_done(refused(closed_at(3)));
    assert_verdict_as(FIXTURE_OPERATOR, acceptance(closed_at(3)), "not-authorized");
}

TEST(an_owner_accepts_only_what_the_last_start_found_and_once)
{
    const struct disk_state found = refuse_older();

    assert_verdict_as(FIXTURE_ALICE, acceptance(closed_at(2)), "wrong-state");
    assert_verdict_as(FIXTURE_ALICE, acceptance(forked(found)), "wrong-state");
    assert_verdict_as(FIXTURE_ALICE, acceptance(by(found.writer + 1, found)), "wrong-state");
    assert_string_equal(start_on(ALONE), "none");
    assert_verdict_as(FIXTURE_ALICE, acceptance(found), "wrong-state");
    assert_done(gone());
    assert_verdict_as(FIXTURE_ALICE, acceptance(found), "wrong-state");
    assert_verdict_as(FIXTURE_ALICE, acceptance((struct disk_state){0}), "wrong-state");
    assert_remembered(closed_at(WRITTEN));
}

TEST(files_that_are_gone_can_be_accepted_as_an_empty_disk)
{
    const struct disk_state empty = {.closed = true};

    run_on(ALONE);
    assert_done(refused(empty));
    assert_verdict_as(FIXTURE_ALICE, acceptance(empty), "none");
    assert_string_equal(start_on(ALONE), "none");
    assert_done(opened(empty));
}

TEST(only_a_failure_offers_a_state)
{
    struct command ended;

    run_on(ALONE);
    ended = refused(closed_at(3));
    ended.vm.cause = STOP_ENDED;
    assert_done(ended);
    assert_false(vm()->disk.found.closed);
}

TEST(no_state_is_offered_that_a_bad_node_found_or_a_writer_to_come_wrote)
{
    run_on(ALONE);
    assert_done(refused(by(vm()->generation + 1, closed_at(3))));
    assert_false(vm()->disk.found.closed);
    assert_string_equal(start_on(ALONE), "none");
    assert_done(OF_NODE(COMMAND_NODE_QUARANTINED, ALONE));
    assert_done(refused(closed_at(3)));
    assert_false(vm()->disk.found.closed);
}

/* --- resizing --- */

TEST(only_an_owner_resizes_and_only_to_a_good_size_that_is_no_smaller)
{
    run_on(SHARING);
    assert_verdict_as(FIXTURE_OPERATOR, resizing(2 * FIXTURE_DISK_SIZE), "not-authorized");
    assert_verdict_as(FIXTURE_BOB, resizing(2 * FIXTURE_DISK_SIZE), "not-authorized");
    assert_verdict(resizing(2 * FIXTURE_DISK_SIZE), "not-authorized");
    assert_verdict_as(FIXTURE_ALICE, resizing(FIXTURE_DISK_SIZE - 512), "wrong-state");
    assert_verdict_as(FIXTURE_ALICE, resizing(FIXTURE_DISK_SIZE + 1), "malformed");
    assert_verdict_as(FIXTURE_ALICE, resizing(DISK_SIZE_MAX + 512), "malformed");
    assert_verdict_as(FIXTURE_ALICE, resizing(DISK_SIZE_MAX), "none");
    assert_int_equal(disk_order_of(&vm()->disk).size, DISK_SIZE_MAX);
    assert_done(fixture_migration(&fixture, VM, ALSO_SHARING));
    assert_verdict_as(FIXTURE_ALICE, resizing(DISK_SIZE_MAX), "wrong-state");
}

TEST(a_disk_grows_within_the_quota_and_the_space_of_its_node)
{
    const struct digest alice = fixture_key_id(FIXTURE_ALICE);

    run_on(ALONE);
    stop_cleanly();
    assert_verdict_as(FIXTURE_ALICE, resizing(3 * FIXTURE_DISK_SIZE + 512), "no-placement");
    assert_done(fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DISK, 2 * FIXTURE_DISK_SIZE));
    assert_verdict_as(FIXTURE_ALICE, resizing(2 * FIXTURE_DISK_SIZE + 512), "quota");
    assert_verdict_as(FIXTURE_ALICE, resizing(2 * FIXTURE_DISK_SIZE), "none");
    assert_int_equal(registry_account(fixture.registry, &alice).used[BOUND_DISK],
                     2 * FIXTURE_DISK_SIZE);
    assert_int_equal(placement_disk_space_left(fixture_node(&fixture, ALONE)), FIXTURE_DISK_SIZE);
}

/* --- migrations --- */

TEST(a_shared_disk_migrates_only_to_a_node_with_its_folder)
{
    run_on(SHARING);
    assert_verdict(fixture_migration(&fixture, VM, ALONE), "no-placement");
    assert_verdict(fixture_migration(&fixture, VM, ELSEWHERE), "no-placement");
}

TEST(a_local_disk_is_paused_on_a_quarantined_node_and_not_evacuated)
{
    struct command launch = fixture_lasting_launch(&fixture, VM, ALONE);

    launch.launch_authorized.policy.on_quarantine = ON_QUARANTINE_MIGRATE;
    run_by(launch);
    assert_done(OF_NODE(COMMAND_NODE_QUARANTINED, ALONE));
    assert_string_equal(pending_names(), "withdraw@2");
}

TEST(a_source_has_to_report_the_disk_closed_at_its_last_note_or_later)
{
    run_on(SHARING);
    assert_done(fixture_migration(&fixture, VM, ALSO_SHARING));
    assert_verdict(released((struct disk_state){0}), "wrong-state");
    assert_verdict(released(at(WRITTEN)), "wrong-state");
    assert_verdict(released(closed_at(WRITTEN - 1)), "wrong-state");
    assert_verdict(released(forked(closed_at(WRITTEN))), "wrong-state");
    assert_done(released(closed_at(WRITTEN)));
    assert_string_equal(note(at(WRITTEN + 1)), "wrong-state");
}

TEST(a_migration_that_is_done_makes_the_destination_the_writer)
{
    migrate();
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_DONE));
    assert_remembered(by(vm()->generation, at(WRITTEN + 5)));
    assert_string_equal(pending_names(), "grant@1");
}

TEST(after_an_abort_the_source_goes_on_as_the_same_writer)
{
    uint64_t writer;

    migrate();
    writer = vm()->disk.state.writer;
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_ABORTED));
    assert_remembered(by(writer, at(WRITTEN + 5)));
}

TEST(ownership_goes_back_with_a_new_writer_while_nobody_was_granted)
{
    migrate();
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_DONE));
    fence(ALSO_SHARING);
    assert_done(OF_VM(COMMAND_OWNERSHIP_REVERTED));
    assert_remembered(by(vm()->generation, at(WRITTEN + 5)));
}

TEST(ownership_never_goes_back_after_a_grant)
{
    migrate();
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_DONE));
    fixture_grant(&fixture, VM);
    fence(ALSO_SHARING);
    assert_verdict(OF_VM(COMMAND_OWNERSHIP_REVERTED), "wrong-state");
    assert_string_equal(pending_names(), "destroy@0");
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, SHARING));
    assert_string_equal(pending_names(), "restart@0");
}

TEST(ownership_never_goes_back_once_a_later_write_is_known)
{
    migrate();
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_ABORTED));
    assert_true(vm()->peer_complete);
    assert_string_equal(note(at(WRITTEN + 6)), "none");
    assert_false(vm()->peer_complete);
}

TEST(ownership_never_goes_back_once_the_disk_was_closed_at_a_later_write)
{
    migrate();
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_ABORTED));
    assert_done(end_of(STOP_FAILED, closed_at(WRITTEN + 6)));
    assert_verdict(OF_VM(COMMAND_OWNERSHIP_REVERTED), "wrong-state");
}

TEST(ownership_never_goes_back_to_an_accepted_disk)
{
    migrate();
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_DONE));
    assert_done(refused(closed_at(3)));
    assert_verdict_as(FIXTURE_ALICE, acceptance(closed_at(3)), "none");
    assert_verdict(OF_VM(COMMAND_OWNERSHIP_REVERTED), "wrong-state");
}

TEST(a_destination_is_worthless_after_an_abort_unless_the_source_had_reported)
{
    run_on(SHARING);
    assert_done(fixture_migration(&fixture, VM, ALSO_SHARING));
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_REPORTED));
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_ABORTED));
    fence(SHARING);
    assert_verdict(OF_VM(COMMAND_OWNERSHIP_REVERTED), "wrong-state");
}

/* --- erasing --- */

TEST(files_are_erased_only_after_a_delete_and_the_tombstone_waits_for_it)
{
    run_on(ALONE);
    fence(ALONE);
    assert_verdict(OF_VM(COMMAND_DISK_ERASED), "wrong-state");
    assert_done(OF_VM(COMMAND_VM_DELETED));
    assert_string_equal(pending_names(), "");
    assert_false(purge_forgets_it());
    fixture_restore(&fixture);
    fixture_register(&fixture, ALONE);
    assert_string_equal(pending_names(), "erase@2");
    assert_verdict(OF_VM_AT(COMMAND_DISK_ERASED, SHARING), "registration");
    assert_done(OF_VM_AT(COMMAND_DISK_ERASED, ALONE));
    assert_verdict(OF_VM_AT(COMMAND_DISK_ERASED, ALONE), "wrong-state");
    assert_string_equal(pending_names(), "");
    assert_true(purge_forgets_it());
}

TEST(a_shared_disk_is_erased_by_its_last_node_or_another_good_one_with_its_folder)
{
    run_on(ALSO_SHARING);
    fixture_delete(&fixture, VM);
    assert_string_equal(pending_names(), "erase@1");
    assert_done(OF_NODE(COMMAND_NODE_QUARANTINED, ALSO_SHARING));
    assert_string_equal(pending_names(), "erase@0");
    assert_verdict(OF_VM_AT(COMMAND_DISK_ERASED, ALSO_SHARING), "registration");
    assert_verdict(OF_VM_AT(COMMAND_DISK_ERASED, ELSEWHERE), "registration");
    assert_done(OF_NODE(COMMAND_NODE_REVOKED, ALSO_SHARING));
    assert_false(purge_forgets_it());
    assert_done(OF_VM_AT(COMMAND_DISK_ERASED, SHARING));
}

TEST(a_vm_whose_node_is_revoked_can_be_deleted_and_is_forgotten)
{
    run_on(ALONE);
    assert_done(OF_NODE(COMMAND_NODE_REVOKED, ALONE));
    fence(ALONE);
    assert_says(waits_for(false), "revoked: an operator brings it back");
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_DELETED), "none");
    assert_true(purge_forgets_it());
}

TEST(below_level_7_a_tombstone_outlives_the_record_of_its_replaced_node)
{
    run_on(ALONE);
    fence(ALONE);
    fixture.registry->level = LEVEL_DISK_RESCUE - 1;
    fixture.manifest.new_nodes = fixture.manifest.declared_nodes = 1U << ALONE;
    fixture.manifest.version++;
    fixture_apply_manifest(&fixture);
    assert_says(waits_for(false), "raise the command level");
    assert_done(OF_VM(COMMAND_VM_DELETED));
    fixture.manifest.version++;
    fixture_apply_manifest(&fixture);
    assert_null(fixture_node(&fixture, ALONE));
    fixture_raise_level(fixture.registry);
    fixture_restore(&fixture);
    assert_string_equal(pending_names(), "");
    assert_true(purge_forgets_it());
}

/* --- after a recovery --- */

static void recover_on(unsigned node)
{
    assert_done(fixture_recovery(&fixture));
    fixture_restore(&fixture);
    fixture_register(&fixture, node);
    assert_done(located(node));
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    fixture_grant(&fixture, VM);
    assert_done(OF_VM(COMMAND_RESUMED));
}

TEST(a_vm_that_ran_on_while_the_state_waited_for_its_opening_is_granted_and_noted)
{
    assert_done(fixture_lasting_launch(&fixture, VM, ALONE));
    recover_on(ALONE);
    assert_string_equal(note(by(1, at(WRITTEN))), "none");
}

TEST(a_vm_that_runs_elsewhere_under_a_writer_that_the_state_has_lost_is_noted_again)
{
    run_on(SHARING);
    stop_cleanly();
    recover_on(ALSO_SHARING);
    assert_string_equal(note(by(vm()->generation, at(WRITTEN + 1))), "stale-version");
    assert_string_equal(note(by(9, at(2))), "none");
    assert_string_equal(note(by(8, at(3))), "stale-version");
    assert_done(end_of(STOP_ENDED, closed_at(4)));
    assert_remembered(by(9, closed_at(4)));
}

TEST(a_vm_that_was_stopped_unknown_to_the_state_starts_once_its_owner_has_accepted)
{
    struct disk_state newer;

    run_on(ALONE);
    newer = by(9, closed_at(WRITTEN + 20));
    assert_done(gone());
    assert_done(fixture_recovery(&fixture));
    assert_says(waits_for(false), "was recovered");
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_STOP_REQUESTED), "wrong-state");
    fixture_register(&fixture, ALONE);
    assert_done(OF_VM(COMMAND_VM_LOCATED));
    assert_string_equal(start_on(ALONE), "none");
    assert_done(refused(newer));
    assert_verdict_as(FIXTURE_ALICE, acceptance(newer), "none");
    assert_string_equal(start_on(ALONE), "none");
    assert_done(opened(newer));
}

TEST(a_local_disk_that_may_not_migrate_is_located_nowhere_but_on_its_node)
{
    struct sighting sighting = {.is_exact = true, .grant_generation = 9};
    struct command launch = fixture_lasting_launch(&fixture, VM, ALONE);

    launch.launch_authorized.policy.may_migrate = false;
    launch.launch_authorized.policy.may_revert = false;
    run_by(launch);
    assert_done(fixture_recovery(&fixture));
    sighting.node = fixture_node(&fixture, SHARING)->id;
    assert_null(recovery_choose(vm(), &sighting, 1));
    assert_verdict(located(SHARING), "no-placement");
}

TEST(no_source_is_chosen_whose_destination_may_have_written_whatever_the_policy_allows)
{
    struct sighting source = {.is_exact = true, .grant_generation = 1, .was_handed_on = true};

    run_on(SHARING);
    assert_done(fixture_recovery(&fixture));
    source.node = vm()->owner.node;
    assert_true(vm()->policy.may_revert);
    assert_null(recovery_choose(vm(), &source, 1));
    source.was_handed_on = false;
    assert_non_null(recovery_choose(vm(), &source, 1));
}

/* --- records --- */

static void contradict(struct vm *record, unsigned way)
{
    struct disk *disk = &record->disk;

    switch (way) {
    case 0:
        record->guest.traits.disk_lasts = false;
        break;
    case 1:
        *disk = (struct disk){0};
        break;
    case 2:
        record->disk.size++;
        break;
    case 3:
        disk->node++;
        break;
    case 4:
        strcpy(disk->storage, "nas");
        break;
    case 5:
        disk->node = 0;
        strcpy(disk->storage, "no name");
        break;
    case 6:
        disk->state.writer = record->generation + 1;
        break;
    case 7:
        disk->state.sequence = 0;
        break;
    case 8:
        disk->state.closed = true;
        break;
    case 9:
        disk->is_opening = true;
        break;
    case 10:
        disk->found.closed = true;
        break;
    default:
        disk->is_to_erase = true;
        break;
    }
}

TEST(a_record_whose_disk_contradicts_its_vm_is_malformed)
{
    run_on(ALONE);
    assert_malformed(contradict, 12);
}
