/* Snapshots of disks: who takes, deletes and restores them, and which files may go. */
#include "lib/perimeter/era.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tests/unit/tcd/core/disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

#define ABOUT(kind, name) fixture_snapshot_command(&fixture, COMMAND_##kind, VM, 0, name)
#define SAID_BY(node, kind) fixture_snapshot_command(&fixture, COMMAND_##kind, VM, node, "")
#define assert_pending(names) assert_string_equal(pending_names(), names)
#define assert_snapshot(name, expected)                                                            \
    assert_string_equal(snapshot_status_name(named(name)->status), expected)

static const struct vm_snapshot *named(const char *name)
{
    return snapshot_by_name(&vm()->disk, name);
}

static struct command taken(unsigned node, struct disk_state cut)
{
    struct command command = SAID_BY(node, SNAPSHOT_TAKEN);

    command.vm.disk = cut;
    return command;
}

static void take(const char *name, unsigned node)
{
    assert_done(ABOUT(SNAPSHOT_REQUESTED, name));
    assert_done(taken(node, closed_at(vm()->disk.state.sequence)));
}

/* With the snapshot "a" at WRITTEN, and a disk that is further. */
static void stop_after_snapshot(unsigned node)
{
    run_on(node);
    take("a", node);
    assert_done(end_of(STOP_ENDED, closed_at(2 * WRITTEN)));
}

static uint64_t disks_used(void)
{
    return registry_account(fixture.registry, &vm()->customer).used[BOUND_DISK] / FIXTURE_DISK_SIZE;
}

/* --- who may --- */

TEST(nobody_but_an_owner_creates_deletes_or_restores_a_snapshot)
{
    static const uint64_t others[] = {FIXTURE_OPERATOR, FIXTURE_AUDITOR, FIXTURE_BOB};

    stop_after_snapshot(ALONE);
    take("b", ALONE);
    for (unsigned round = 0; round < 2; round++) {
        struct command commands[] = {ABOUT(SNAPSHOT_REQUESTED, "c"), ABOUT(SNAPSHOT_DELETED, "b"),
                                     ABOUT(SNAPSHOT_RESTORED, "b"), ABOUT(RESTORE_CANCELLED, "")};

        for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
            for (size_t k = 0; k < ARRAY_SIZE(others); k++) {
                assert_verdict_as(others[k], commands[i], "not-authorized");
            }
            commands[i].actor = (struct digest){{0}};
            assert_verdict(commands[i], "not-authorized");
        }
        assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    }
}

TEST(no_user_speaks_for_a_node_about_a_snapshot)
{
    run_on(ALONE);
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_verdict_as(FIXTURE_ALICE, taken(ALONE, closed_at(WRITTEN)), "not-authorized");
    assert_verdict_as(FIXTURE_OPERATOR, SAID_BY(ALONE, SNAPSHOT_FAILED), "not-authorized");
}

TEST(a_disk_that_does_not_last_has_no_snapshots)
{
    assert_done(fixture_guest_launch(&fixture, VM, ALONE));
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "a"), "wrong-state");
}

/* --- asking for one --- */

TEST(one_is_wanted_at_a_time_and_a_name_is_given_once)
{
    run_on(SHARING);
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "a"), "already-exists");
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "b"), "wrong-state");
    assert_done(taken(SHARING, closed_at(WRITTEN)));
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "a"), "already-exists");
    assert_verdict(ABOUT(SNAPSHOT_DELETED, "b"), "not-found");
}

TEST(a_vm_has_sixteen_at_most_and_the_coordinator_a_limit_of_its_own)
{
    run_on(SHARING);
    for (char name[] = "a"; name[0] < 'a' + DISK_SNAPSHOT_COUNT_MAX; name[0]++) {
        take(name, SHARING);
    }
    assert_int_equal(disk_order_of(&vm()->disk).snapshot_count, DISK_SNAPSHOT_COUNT_MAX);
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "z"), "limit");
    assert_done(ABOUT(SNAPSHOT_DELETED, "c"));
    assert_int_equal(fixture.registry->disk_snapshot_count, DISK_SNAPSHOT_COUNT_MAX - 1);
    fixture.registry->disk_snapshot_count = CORE_DISK_SNAPSHOT_COUNT_MAX;
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "z"), "limit");
}

TEST(each_counts_against_the_quota_until_it_fails_or_is_deleted)
{
    run_on(SHARING);
    assert_done(fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DISK, 2 * FIXTURE_DISK_SIZE));
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_int_equal(disks_used(), 2);
    assert_done(SAID_BY(SHARING, SNAPSHOT_FAILED));
    assert_int_equal(disks_used(), 1);
    take("b", SHARING);
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "c"), "quota");
    assert_done(ABOUT(SNAPSHOT_DELETED, "b"));
    assert_int_equal(disks_used(), 1);
}

TEST(only_one_snapshot_of_an_export_may_exceed_the_quota)
{
    run_on(SHARING);
    assert_done(fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DISK, FIXTURE_DISK_SIZE));
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "a"), "quota");
    fixture.registry->level = LEVEL_EXPORT_QUOTA - 1;
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "tccpctl-export-00000001"), "quota");
    fixture.registry->level = LEVEL_EXPORT_QUOTA;
    take("tccpctl-export-00000001", SHARING);
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "tccpctl-export-00000002"), "quota");
    fixture.registry->level = LEVEL_LATEST; /* The state has fields of that level. */
}

TEST(those_of_a_local_disk_take_the_space_of_its_node_until_the_vm_is_deleted)
{
    run_on(ALONE);
    take("a", ALONE);
    take("b", ALONE);
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "c"), "no-placement");
    fixture_delete(&fixture, VM);
    assert_int_equal(fixture_node(&fixture, ALONE)->disk_taken, 0);
    assert_true(vm()->disk.snapshots.count == 0 && fixture.registry->disk_snapshot_count == 0);
    assert_pending("erase@2");
}

TEST(a_failed_one_keeps_its_name_and_reason_until_it_is_asked_for_again)
{
    struct command failed;

    run_on(ALONE);
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    failed = SAID_BY(ALONE, SNAPSHOT_FAILED);
    strcpy(failed.vm.detail, "full");
    assert_done(failed);
    assert_string_equal(named("a")->detail, "full");
    assert_pending("tidy@2");
    assert_int_equal(disk_order_of(&vm()->disk).snapshot_count, 0);
    take("a", ALONE);
    assert_true(vm()->disk.snapshots.count == 1 && named("a")->number > failed.vm.snapshot_number);
}

TEST(nothing_is_resized_or_moved_on_request_while_one_is_wanted_nor_asked_for_while_it_moves)
{
    run_on(SHARING);
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_verdict_as(FIXTURE_ALICE, resizing(2 * FIXTURE_DISK_SIZE), "wrong-state");
    assert_verdict_as(FIXTURE_OPERATOR, fixture_migration(&fixture, VM, ALSO_SHARING),
                      "wrong-state");
    assert_done(taken(SHARING, closed_at(WRITTEN)));
    assert_verdict_as(FIXTURE_OPERATOR, fixture_migration(&fixture, VM, ALSO_SHARING), "none");
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "b"), "wrong-state");
    assert_verdict(ABOUT(SNAPSHOT_DELETED, "a"), "wrong-state");
    assert_verdict(ABOUT(SNAPSHOT_RESTORED, "a"), "wrong-state");
}

TEST(an_evacuation_fails_the_wanted_one)
{
    run_on(SHARING);
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_done(fixture_migration(&fixture, VM, ALSO_SHARING));
    assert_snapshot("a", "failed");
    assert_int_equal(disks_used(), 1);
}

/* --- taking it --- */

TEST(it_waits_until_the_vm_runs_under_its_grant)
{
    assert_done(fixture_lasting_launch(&fixture, VM, ALONE));
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_pending("launch@2");
    fixture_bring_up(&fixture, VM);
    assert_pending("snapshot@2");
    fixture_register(&fixture, ALONE);
    assert_pending("readopt@2");
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    assert_pending("grant@2");
    assert_verdict(taken(ALONE, closed_at(0)), "registration");
    fixture_grant(&fixture, VM);
    assert_pending("tidy@2 snapshot@2");
    assert_done(taken(ALONE, closed_at(0)));
}

TEST(of_a_running_vm_it_is_closed_by_the_writer_no_earlier_than_it_was_asked_for)
{
    run_on(SHARING);
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_string_equal(note(at(WRITTEN + 9)), "none");
    assert_verdict(taken(ALSO_SHARING, closed_at(WRITTEN)), "registration");
    assert_verdict(taken(SHARING, (struct disk_state){0}), "wrong-state");
    assert_verdict(taken(SHARING, at(WRITTEN)), "wrong-state");
    assert_verdict(taken(SHARING, closed_at(WRITTEN - 1)), "wrong-state");
    assert_verdict(taken(SHARING, forked(closed_at(WRITTEN))), "wrong-state");
    assert_verdict(taken(SHARING, by(9, closed_at(WRITTEN + 1))), "wrong-state");
    assert_done(taken(SHARING, closed_at(WRITTEN + 1)));
    assert_int_equal(named("a")->state.sequence, WRITTEN + 1);
    assert_remembered(at(WRITTEN + 9));
    assert_pending("");
}

TEST(of_a_vm_that_has_ended_it_gets_the_remembered_state_whatever_the_node_says)
{
    run_on(ALONE);
    assert_done(gone());
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_done(taken(ALONE, closed_at(WRITTEN + 1)));
    assert_true(named("a")->state.sequence == WRITTEN && !named("a")->state.closed);
}

TEST(no_stop_or_start_waits_for_it_and_each_begins_it_anew_under_another_number)
{
    struct command late;

    run_on(ALONE);
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    late = taken(ALONE, closed_at(WRITTEN));
    stop_cleanly();
    late.rests.generation = vm()->generation;
    assert_verdict(late, "wrong-state");
    assert_pending("tidy@2 snapshot@2");
    assert_string_equal(start_on(ALONE), "none");
    fixture_bring_up(&fixture, VM);
    assert_int_equal(named("a")->number, FIXTURE_NUMBER_FLOOR + 3);
    assert_done(taken(ALONE, closed_at(WRITTEN)));
}

TEST(an_accepted_disk_begins_it_anew)
{
    run_on(ALONE);
    stop_cleanly();
    assert_string_equal(start_on(ALONE), "none");
    assert_done(refused(closed_at(3)));
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_verdict_as(FIXTURE_ALICE, acceptance(closed_at(3)), "none");
    assert_int_equal(named("a")->number, FIXTURE_NUMBER_FLOOR + 2);
}

TEST(no_two_nodes_take_it_under_one_number)
{
    run_on(SHARING);
    stop_cleanly();
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_verdict(SAID_BY(SHARING, SNAPSHOT_ASSIGNED), "registration");
    assert_verdict(SAID_BY(ALSO_SHARING, SNAPSHOT_ASSIGNED), "registration");
    fixture_expire(&fixture, SHARING);
    assert_pending("assign@1");
    assert_verdict(SAID_BY(ALSO_SHARING, SNAPSHOT_TAKEN), "registration");
    assert_verdict(SAID_BY(ELSEWHERE, SNAPSHOT_ASSIGNED), "registration");
    assert_done(SAID_BY(ALSO_SHARING, SNAPSHOT_ASSIGNED));
    assert_int_equal(named("a")->number, FIXTURE_NUMBER_FLOOR + 2);
    fixture_register(&fixture, SHARING);
    assert_verdict(SAID_BY(SHARING, SNAPSHOT_TAKEN), "registration");
    assert_verdict(SAID_BY(SHARING, SNAPSHOT_FAILED), "registration");
    assert_done(SAID_BY(ALSO_SHARING, SNAPSHOT_TAKEN));
}

TEST(no_bad_node_takes_it_and_none_while_a_copy_may_write_unseen)
{
    struct command later = fixture_command(&fixture, COMMAND_AUDIT_NOTE);

    run_on(ALONE);
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_done(OF_NODE(COMMAND_NODE_QUARANTINED, ALONE));
    assert_verdict(taken(ALONE, closed_at(WRITTEN)), "registration");
    fixture_register(&fixture, ALONE);
    assert_done(end_of(STOP_FAILED, (struct disk_state){0}));
    assert_null(snapshot_taker(fixture.registry, &vm()->disk));
    later.time_s = vm()->guest.cards_held_until_s;
    assert_done(later);
    assert_non_null(snapshot_taker(fixture.registry, &vm()->disk));
}

/* --- tidying --- */

TEST(files_are_removed_below_the_wanted_number_until_a_node_that_reaches_them_says_so)
{
    struct command beyond;

    stop_after_snapshot(ALONE);
    assert_verdict(SAID_BY(ALONE, DISK_TIDIED), "wrong-state");
    assert_done(ABOUT(SNAPSHOT_DELETED, "a"));
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "b"));
    assert_int_equal(snapshots_bound(&vm()->disk), named("b")->number);
    beyond = SAID_BY(ALONE, DISK_TIDIED);
    beyond.vm.snapshot_number++;
    assert_verdict(beyond, "wrong-state");
    assert_verdict(SAID_BY(SHARING, DISK_TIDIED), "registration");
    assert_done(SAID_BY(ALONE, DISK_TIDIED));
    assert_pending("snapshot@2");
}

TEST(a_late_report_does_not_clear_a_newer_need)
{
    struct command late;

    run_on(SHARING);
    take("a", SHARING);
    take("b", SHARING);
    take("c", SHARING);
    assert_done(ABOUT(SNAPSHOT_DELETED, "a"));
    late = SAID_BY(SHARING, DISK_TIDIED);
    assert_done(ABOUT(SNAPSHOT_DELETED, "b"));
    assert_done(late);
    assert_pending("tidy@0");
    /* Also where the bound stays, since it is a wanted one's. */
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "d"));
    late = SAID_BY(SHARING, DISK_TIDIED);
    assert_done(ABOUT(SNAPSHOT_DELETED, "c"));
    assert_done(late);
    assert_done(taken(SHARING, closed_at(WRITTEN)));
    assert_pending("tidy@0");
    assert_done(SAID_BY(SHARING, DISK_TIDIED));
    assert_pending("");
}

/* --- restoring --- */

TEST(only_a_ready_one_is_restored_and_only_to_a_vm_that_has_ended_and_wants_none)
{
    run_on(ALONE);
    take("a", ALONE);
    assert_verdict(ABOUT(SNAPSHOT_RESTORED, "a"), "wrong-state");
    stop_cleanly();
    assert_verdict(ABOUT(SNAPSHOT_RESTORED, "b"), "not-found");
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "b"));
    assert_verdict(ABOUT(SNAPSHOT_RESTORED, "b"), "wrong-state");
    assert_verdict(ABOUT(SNAPSHOT_RESTORED, "a"), "wrong-state");
    assert_done(SAID_BY(ALONE, SNAPSHOT_FAILED));
    assert_verdict(ABOUT(SNAPSHOT_RESTORED, "b"), "wrong-state");
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
}

TEST(a_restored_disk_opens_only_as_the_snapshot_which_the_order_names_until_then)
{
    stop_after_snapshot(ALONE);
    assert_verdict_as(FIXTURE_ALICE, resizing(2 * FIXTURE_DISK_SIZE), "none");
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_remembered(closed_at(WRITTEN));
    assert_int_equal(disk_order_of(&vm()->disk).size, 2 * FIXTURE_DISK_SIZE);
    assert_string_equal(start_on(ALONE), "none");
    assert_done(gone());
    assert_string_equal(start_on(ALONE), "none");
    assert_int_equal(disk_order_of(&vm()->disk).restore, named("a")->number);
    assert_verdict(opened(at(2 * WRITTEN)), "wrong-state");
    assert_done(opened(at(WRITTEN)));
    assert_int_equal(disk_order_of(&vm()->disk).restore, 0);
    assert_done(ABOUT(SNAPSHOT_DELETED, "a"));
}

TEST(meanwhile_it_is_not_deleted_and_none_is_taken_but_another_may_replace_it)
{
    stop_after_snapshot(SHARING);
    take("b", SHARING);
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_verdict(ABOUT(SNAPSHOT_DELETED, "a"), "wrong-state");
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "c"), "wrong-state");
    assert_done(ABOUT(SNAPSHOT_RESTORED, "b"));
    assert_remembered(closed_at(2 * WRITTEN));
    assert_done(ABOUT(SNAPSHOT_DELETED, "a"));
}

TEST(no_old_copy_goes_on_after_a_restore)
{
    run_on(SHARING);
    take("a", SHARING);
    assert_done(fixture_migration(&fixture, VM, ALSO_SHARING));
    assert_done(released(closed_at(WRITTEN)));
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_REPORTED));
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_DONE));
    fence(ALSO_SHARING);
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_state("stopped");
    assert_verdict(OF_VM(COMMAND_OWNERSHIP_REVERTED), "wrong-state");
    fixture_register(&fixture, ALSO_SHARING);
    assert_verdict(OF_VM(COMMAND_VM_READOPTED), "wrong-state");
    assert_pending("destroy@0");
}

TEST(what_a_start_finds_in_its_files_may_be_accepted)
{
    stop_after_snapshot(ALONE);
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_string_equal(start_on(ALONE), "none");
    assert_done(refused(closed_at(3)));
    assert_verdict_as(FIXTURE_ALICE, acceptance(closed_at(3)), "none");
    assert_int_equal(disk_order_of(&vm()->disk).restore, named("a")->number);
    assert_string_equal(start_on(ALONE), "none");
    assert_done(opened(at(3)));
}

TEST(a_restore_that_no_start_has_completed_can_be_cancelled)
{
    stop_after_snapshot(ALONE);
    assert_verdict(ABOUT(RESTORE_CANCELLED, ""), "wrong-state");
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_string_equal(start_on(ALONE), "none");
    assert_verdict(ABOUT(RESTORE_CANCELLED, ""), "wrong-state");
    assert_done(end_of(STOP_FAILED, (struct disk_state){0}));
    assert_done(ABOUT(RESTORE_CANCELLED, ""));
    assert_remembered(closed_at(2 * WRITTEN));
    assert_int_equal(disk_order_of(&vm()->disk).restore, 0);
}

TEST(the_snapshot_of_a_restore_that_was_cancelled_halfway_stays_until_the_disk_opens)
{
    stop_after_snapshot(ALONE);
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_string_equal(start_on(ALONE), "none");
    assert_done(end_of(STOP_FAILED, (struct disk_state){0}));
    assert_done(ABOUT(RESTORE_CANCELLED, ""));
    fixture_restore(&fixture);
    assert_verdict(ABOUT(SNAPSHOT_DELETED, "a"), "wrong-state");
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "b"), "wrong-state");
    assert_says(fixture.outcome.detail, "may have overwritten its disk");
    assert_string_equal(start_on(ALONE), "none");
    assert_done(opened(closed_at(2 * WRITTEN)));
    assert_done(ABOUT(SNAPSHOT_DELETED, "a"));
}

TEST(the_snapshot_of_a_restore_that_never_began_can_be_deleted)
{
    stop_after_snapshot(ALONE);
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_done(ABOUT(RESTORE_CANCELLED, ""));
    assert_done(ABOUT(SNAPSHOT_DELETED, "a"));
}

TEST(a_snapshot_does_not_get_the_number_of_one_that_a_rollback_has_forgotten)
{
    stop_after_snapshot(ALONE);
    assert_done(fixture_command(&fixture, COMMAND_ROLLBACK_SUSPECTED));
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "b"));
    assert_true(named("b")->number > named("a")->number + 100);
}

/* --- after a recovery --- */

TEST(a_recovery_fails_the_wanted_one_and_gives_no_number_again)
{
    stop_after_snapshot(ALONE);
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "b"));
    assert_done(fixture_recovery(&fixture));
    fixture_restore(&fixture);
    fixture_register(&fixture, ALONE);
    assert_snapshot("b", "failed");
    assert_pending("");
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "b"), "wrong-state");
    assert_done(OF_VM(COMMAND_VM_LOCATED));
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "b"));
    assert_int_equal(named("b")->number, era_floor(1) + FIXTURE_NUMBER_FLOOR + 1);
    assert_pending("tidy@2 snapshot@2");
}

TEST(a_recovery_ends_a_restore_and_no_other_disk_than_the_snapshots_opens_unasked)
{
    run_on(ALONE);
    assert_done(gone());
    take("a", ALONE);
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_done(fixture_recovery(&fixture));
    assert_int_equal(disk_order_of(&vm()->disk).restore, 0);
    assert_remembered(closed_at(WRITTEN));
}

TEST(after_a_recovery_it_is_cut_by_no_writer_below_the_one_that_was_noted)
{
    run_on(ALONE);
    assert_done(fixture_recovery(&fixture));
    fixture_register(&fixture, ALONE);
    assert_done(located(ALONE));
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    fixture_grant(&fixture, VM);
    assert_done(OF_VM(COMMAND_RESUMED));
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    assert_string_equal(note(by(9, at(2))), "none");
    assert_verdict(taken(ALONE, by(1, closed_at(WRITTEN))), "wrong-state");
    assert_done(taken(ALONE, closed_at(3)));
}

TEST(a_vm_that_a_recovery_finds_running_has_finished_its_restore)
{
    stop_after_snapshot(ALONE);
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_string_equal(start_on(ALONE), "none");
    assert_done(fixture_recovery(&fixture));
    fixture_register(&fixture, ALONE);
    assert_done(located(ALONE));
    assert_done(ABOUT(SNAPSHOT_DELETED, "a"));
}

TEST(no_copy_that_turns_up_after_a_recovery_goes_on_after_a_restore)
{
    stop_after_snapshot(ALONE);
    assert_done(fixture_recovery(&fixture));
    assert_done(OF_VM(COMMAND_VM_LOCATED));
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_verdict(located(ALONE), "wrong-state");
}

/* --- records --- */

/* Of a running VM with a ready one and a wanted one. */
static void contradict(struct vm *record, unsigned way)
{
    struct vm_snapshots *all = &record->disk.snapshots;
    struct vm_snapshot *ready = &all->items[0], *wanted = &all->items[1];

    switch (way) {
    case 0:
        wanted->name = ready->name;
        break;
    case 1:
        wanted->number = ready->number;
        break;
    case 2:
        all->last_number--;
        break;
    case 3:
        ready->size += DISK_SECTOR_SIZE;
        break;
    case 4:
        ready->size--;
        break;
    case 5:
        ready->state.sequence = 0;
        break;
    case 6:
        ready->state.writer = record->generation + 1;
        break;
    case 7:
        ready->status = SNAPSHOT_WANTED;
        ready->taker = wanted->taker;
        break;
    case 8:
        wanted->taker = 0;
        break;
    case 9:
        wanted->taker = 99;
        break;
    case 10:
        strcpy(ready->detail, "failed");
        break;
    case 11:
        all->last_number = era_floor(1);
        break;
    case 12:
        all->untidy_below = all->last_number + 2;
        break;
    case 13:
        all->tidy_below = wanted->number + 1;
        break;
    case 14:
        all->before_restore = ready->state;
        break;
    case 15:
        all->count = 1;
        all->restore = ready->number;
        break;
    default:
        all->restore = all->last_number + 1;
        break;
    }
}

TEST(a_record_whose_snapshots_contradict_it_is_malformed)
{
    run_on(ALONE);
    take("a", ALONE);
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "b"));
    assert_malformed(contradict, 17);
}
