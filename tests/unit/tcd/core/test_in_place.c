/* The coordinator's rules for restoring a backup into the VM's own disks. */
#include "tcd/core/disk/in_place.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

#define KEPT REPLACED_SNAPSHOT_PREFIX "1"
#define IN_PLACE(kind) fixture_in_place_command(&fixture, COMMAND_IN_PLACE_##kind, VM)
#define EXPIRY() fixture_in_place_command(&fixture, COMMAND_SNAPSHOTS_EXPIRED, VM)
#define BACKUP(kind) fixture_backup_command(&fixture, COMMAND_VM_BACKUP_##kind, VM)
#define SNAPSHOT(kind, name)                                                                       \
    fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_##kind, VM, SHARING, name)

enum { BACKED_UP = 1 }; /* the last write that the fixture's backup has */

static void run_with_tpm(void)
{
    struct command host, launch;

    fixture_allow_in_place(&fixture, SHARING);
    fixture_upgrade(&fixture, ALSO_SHARING);
    for (unsigned node = SHARING; node <= ALSO_SHARING; node++) {
        host = OF_NODE(COMMAND_HOST_REPORTED, node);
        host.host_reported = fixture_node(&fixture, node)->host;
        host.host_reported.capabilities |= CAPABILITY_VTPM;
        assert_done(host);
    }
    launch = fixture_lasting_launch(&fixture, VM, SHARING);
    launch.launch_authorized.guest.traits.vtpm = true;
    launch.launch_authorized.guest.traits.version = guest_version_to_field(GUEST_VERSION_LATEST);
    run_by(launch);
    assert_done(BACKUP(SCHEDULED));
}

static void writing_begin(void)
{
    assert_done(IN_PLACE(REQUESTED));
    stop_cleanly();
    assert_done(SNAPSHOT(TAKEN, ""));
}

static void restore(void)
{
    writing_begin();
    assert_done(IN_PLACE(ENDED));
}

static struct disk_order order(void)
{
    return disk_order_of(&vm()->disk);
}

static void run_and_write(void)
{
    assert_string_equal(start_on(SHARING), "none");
    fixture_bring_up(&fixture, VM);
    assert_string_equal(note(at(vm()->disk.state.sequence + 1)), "none");
}

TEST(only_an_administrator_begins_or_cancels_a_restore)
{
    static const uint64_t others[] = {FIXTURE_OPERATOR, FIXTURE_AUDITOR, FIXTURE_BOB};

    run_with_tpm();
    assert_done(fixture_owners_change(
        &vm()->disk, (const enum owner_role[]){OWNER_ADMIN, OWNER_POWER, OWNER_NONE}));
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        assert_verdict_as(others[i], IN_PLACE(REQUESTED), "not-authorized");
    }
    writing_begin();
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        assert_verdict_as(others[i], IN_PLACE(ENDED), "not-authorized");
    }
}

TEST(a_refused_request_stops_nothing)
{
    struct command command;

    run_with_tpm();
    command = IN_PLACE(REQUESTED);
    command.in_place.disks[0].state.writer = vm()->generation + 1;
    assert_verdict(command, "malformed");
    command = IN_PLACE(REQUESTED);
    command.in_place.disks[command.in_place.disk_count++] = command.in_place.disks[0];
    assert_verdict(command, "malformed");
    command.in_place.disks[1].id = fixture_disk_id(DATA);
    assert_verdict(command, "not-found");
    command = IN_PLACE(REQUESTED);
    command.in_place.snapshot = (struct core_name){"tccp-backup-1"};
    assert_verdict(command, "malformed");
    assert_done(SNAPSHOT(REQUESTED, "a"));
    assert_verdict(IN_PLACE(REQUESTED), "wrong-state");
    assert_false(vm()->stop_requested);
}

TEST(an_old_node_is_not_asked_to_restore)
{
    fixture_upgrade(&fixture, SHARING);
    run_on(SHARING);
    assert_done(BACKUP(SCHEDULED));
    assert_verdict(IN_PLACE(REQUESTED), "no-placement");
}

TEST(nothing_is_overwritten_before_every_stopped_disk_has_its_snapshot)
{
    fixture_allow_in_place(&fixture, SHARING);
    run_with_data_on(SHARING);
    assert_done(BACKUP(SCHEDULED));
    assert_done(IN_PLACE(REQUESTED));
    assert_string_equal(pending_names(), "stop@0");
    stop_with_all_disks();
    assert_done(SNAPSHOT(TAKEN, ""));
    fixture_restore(&fixture);
    assert_false(in_place_may_write(vm()));
    assert_verdict(IN_PLACE(ENDED), "wrong-state");
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_TAKEN));
    assert_true(in_place_may_write(vm()));
    assert_done(IN_PLACE(ENDED));
    assert_int_equal(data()->state.sequence, BACKED_UP);
    assert_int_equal(snapshot_by_name(data(), KEPT)->state.sequence, WRITTEN);
}

TEST(the_vm_and_its_snapshots_are_held_while_a_node_writes)
{
    run_with_tpm();
    writing_begin();
    assert_string_equal(start_on(SHARING), "wrong-state");
    assert_verdict(SNAPSHOT(DELETED, KEPT), "wrong-state");
    assert_verdict(fixture_snapshot_command(&fixture, COMMAND_RESTORE_CANCELLED, VM, SHARING, ""),
                   "wrong-state");
    assert_verdict(IN_PLACE(REQUESTED), "wrong-state");
    assert_verdict(EXPIRY(), "wrong-state");
}

TEST(a_restore_and_a_rekey_exclude_each_other)
{
    struct command rekey;

    run_with_tpm();
    writing_begin();
    rekey = OF_VM(COMMAND_VM_REKEYED);
    rekey.vm.rekey_step = REKEY_BEGIN;
    assert_verdict_as(FIXTURE_ALICE, rekey, "wrong-state");
    assert_done(IN_PLACE(ENDED));
    rekey.rests.generation = vm()->generation;
    assert_verdict_as(FIXTURE_ALICE, rekey, "wrong-state");
    run_and_write();
    rekey.rests.generation = vm()->generation;
    assert_verdict_as(FIXTURE_ALICE, rekey, "none");
    assert_verdict(IN_PLACE(REQUESTED), "wrong-state");
}

TEST(a_cancelled_restore_leads_back_to_the_replaced_disk_and_can_be_repeated)
{
    struct command late;

    run_with_tpm();
    writing_begin();
    late = IN_PLACE(ENDED);
    assert_verdict_as(FIXTURE_ALICE, IN_PLACE(ENDED), "none");
    assert_int_equal(order().restore, snapshot_by_name(&vm()->disk, KEPT)->number);
    assert_int_equal(order().state.sequence, WRITTEN);
    assert_verdict(EXPIRY(), "wrong-state");

    assert_done(IN_PLACE(REQUESTED));
    assert_true(in_place_may_write(vm()));
    assert_int_equal(vm()->disk.snapshots.count, 1);
    late.rests.generation = vm()->generation;
    assert_verdict(late, "wrong-state");
}

TEST(a_disk_that_cannot_be_kept_is_left_as_it_was)
{
    struct command command;

    run_with_tpm();
    assert_done(IN_PLACE(REQUESTED));
    stop_cleanly();
    assert_true(order().may_be_missing);
    command = SNAPSHOT(FAILED, "");
    strcpy(command.vm.detail, "full");
    assert_done(command);
    assert_string_equal(in_place_failure(vm()), "full");
    command = IN_PLACE(ENDED);
    strcpy(command.in_place.failure, "full");
    assert_done(command);
    assert_int_equal(vm()->disk.snapshots.count, 0);
    assert_int_equal(order().restore, 0);
    assert_string_equal(start_on(SHARING), "none");
}

TEST(a_recovery_ends_the_restore)
{
    run_with_tpm();
    writing_begin();
    assert_done(fixture_recovery(&fixture));
    assert_false(in_place_may_write(vm()));
    assert_says(vm()->in_place.failure, "recovered");
}

TEST(a_vm_can_be_deleted_during_a_restore)
{
    run_with_tpm();
    writing_begin();
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_DELETED), "none");
    assert_false(in_place_is_under_way(vm()));
}

TEST(the_vtpm_comes_from_the_replaced_disk_until_the_restored_one_is_written)
{
    run_with_tpm();
    restore();
    assert_int_equal(order().state.sequence, BACKED_UP);
    assert_int_equal(order().restore, 0);
    assert_int_equal(order().saved_generation, 0);
    assert_int_equal(order().tpm_snapshot, snapshot_by_name(&vm()->disk, KEPT)->number);
    assert_int_equal(order().tpm_state.sequence, WRITTEN);
    assert_verdict(SNAPSHOT(DELETED, KEPT), "wrong-state");
    assert_verdict(SNAPSHOT(REQUESTED, "a"), "wrong-state");
    assert_verdict(EXPIRY(), "wrong-state");
    assert_string_equal(start_on(ALSO_SHARING), "no-placement");
    run_and_write();
    assert_int_equal(order().tpm_snapshot, 0);
    assert_done(SNAPSHOT(DELETED, KEPT));
}

TEST(an_undo_brings_its_own_vtpm)
{
    run_with_tpm();
    restore();
    assert_done(SNAPSHOT(RESTORED, KEPT));
    assert_int_equal(order().tpm_snapshot, 0);
    assert_done(fixture_snapshot_command(&fixture, COMMAND_RESTORE_CANCELLED, VM, SHARING, ""));
    assert_int_not_equal(order().tpm_snapshot, 0);
}

TEST(a_backup_of_the_very_last_write_needs_nothing_of_the_replaced_files)
{
    struct command command;

    run_with_tpm();
    stop_cleanly();
    command = IN_PLACE(REQUESTED);
    command.in_place.disks[0].state = vm()->disk.state;
    assert_done(command);
    assert_done(SNAPSHOT(TAKEN, ""));
    assert_done(IN_PLACE(ENDED));
    assert_int_equal(order().tpm_snapshot, 0);
}

TEST(the_replaced_disk_takes_no_quota_and_is_deleted_after_seven_days)
{
    struct command early;

    run_with_tpm();
    restore();
    run_and_write();
    assert_int_equal(registry_account(fixture.registry, &vm()->customer).used[BOUND_DISK],
                     FIXTURE_DISK_SIZE);
    early = EXPIRY();
    early.steady_s--;
    assert_verdict(early, "wrong-state");
    assert_done(EXPIRY());
    assert_int_equal(vm()->disk.snapshots.count, 0);
}
