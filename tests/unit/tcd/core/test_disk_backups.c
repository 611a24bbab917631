/* Second disks in backups: snapshots of several disks at once, and disks that come with a launch.
 */
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

enum { COPY = 11, OTHER_COPY = 12 }; /* second disks that come from a backup */

static const struct disk *logs(void)
{
    return fixture_second_disk(&fixture, LOGS);
}

static void report_release_without_backups(unsigned node, const char *storage)
{
    struct command command = fixture_storage(&fixture, node, storage, 0);

    command.host_reported.capabilities &= ~CAPABILITY_DATA_DISK_EXPORTS;
    assert_done(command);
}

/* --- snapshots --- */

static struct command snapshots_with(unsigned disk)
{
    struct command command = OF_DISK(COMMAND_SNAPSHOTS_REQUESTED, disk);

    command.vm.snapshot = (struct core_name){"a"};
    return command;
}

TEST(snapshots_of_several_disks_are_wanted_all_or_none)
{
    run_with_data_on(SHARING);
    assert_done(fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DISK, 4 * FIXTURE_DISK_SIZE - 1));
    assert_verdict(snapshots_with(DATA), "quota");
    assert_done(fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DISK, 4 * FIXTURE_DISK_SIZE));
    fixture.registry->disk_snapshot_count += CORE_DISK_SNAPSHOT_COUNT_MAX - 1;
    assert_verdict(snapshots_with(DATA), "limit");
    fixture.registry->disk_snapshot_count -= CORE_DISK_SNAPSHOT_COUNT_MAX - 1;
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_REQUESTED));
    assert_verdict(snapshots_with(DATA), "already-exists");
    assert_null(snapshot_wanted(&vm()->disk));
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_DELETED));
    assert_done(snapshots_with(DATA));
    assert_int_equal(fixture.outcome.leaf_count, 2);
    assert_true(snapshot_wanted(&vm()->disk) && snapshot_wanted(data()));
    assert_int_equal(disk_used(), 4 * FIXTURE_DISK_SIZE);
}

/* The command for the boot disk's snapshot "a", and with it for that of a data disk. */
static struct command jointly(enum command_kind kind, unsigned disk)
{
    struct command command = snapshot_of_data(kind);

    command.vm.disk_id = (struct digest){{0}};
    command.vm.more_disk_ids[command.vm.more_count++] = fixture_disk_id(disk);
    return command;
}

TEST(snapshots_of_several_disks_are_restored_and_deleted_all_or_none)
{
    struct command taken;

    run_with_data_on(SHARING);
    stop_with_all_disks();
    assert_done(snapshots_with(DATA));
    taken = OF_VM(COMMAND_SNAPSHOT_TAKEN);
    taken.vm.snapshot_number = snapshot_wanted(&vm()->disk)->number;
    assert_done(taken);
    assert_verdict(jointly(COMMAND_SNAPSHOT_RESTORED, DATA), "wrong-state");
    assert_int_equal(vm()->disk.snapshots.restore, 0);
    taken.vm.disk_id = data()->id;
    taken.vm.snapshot_number = snapshot_wanted(data())->number;
    assert_done(taken);

    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_RESTORED));
    assert_verdict(jointly(COMMAND_SNAPSHOT_DELETED, DATA), "wrong-state");
    assert_verdict(jointly(COMMAND_SNAPSHOT_DELETED, LOGS), "not-found");
    assert_int_equal(vm()->disk.snapshots.count, 1);
    assert_verdict(jointly(COMMAND_RESTORE_CANCELLED, DATA), "wrong-state");
    assert_done(jointly(COMMAND_SNAPSHOT_RESTORED, DATA));
    assert_true(vm()->disk.snapshots.restore != 0);
    assert_done(jointly(COMMAND_RESTORE_CANCELLED, DATA));
    assert_verdict_as(FIXTURE_BOB, jointly(COMMAND_SNAPSHOT_DELETED, DATA), "not-authorized");
    assert_done(jointly(COMMAND_SNAPSHOT_DELETED, DATA));
    assert_int_equal(fixture.outcome.leaf_count, 2);
    assert_int_equal(vm()->disk.snapshots.count + data()->snapshots.count, 0);
}

TEST(only_an_owner_of_each_of_the_disks_asks_for_them_and_names_each_once)
{
    struct command launch = fixture_lasting_launch(&fixture, OTHER_VM, SHARING), twice;

    run_with_data_on(SHARING);
    assert_verdict_as(FIXTURE_BOB, snapshots_with(DATA), "not-authorized");
    assert_verdict_as(FIXTURE_OPERATOR, snapshots_with(DATA), "not-authorized");
    assert_verdict(snapshots_with(LOGS), "not-found");
    twice = snapshots_with(DATA);
    twice.vm.disk_ids[twice.vm.disk_count++] = data()->id;
    assert_verdict(twice, "not-found");
    detach_data();
    /* Bob holds the second key of this VM, and none of the disk. */
    launch.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_BOB);
    assert_done(launch);
    assert_done(fixture_vm_command(&fixture, COMMAND_VM_STOPPED, OTHER_VM));
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
    twice = of_disk_on(COMMAND_SNAPSHOTS_REQUESTED, OTHER_VM, DATA);
    twice.vm.snapshot = (struct core_name){"a"};
    assert_verdict_as(FIXTURE_BOB, twice, "not-authorized");
    assert_done(twice);
}

TEST(a_node_that_cannot_cut_them_at_one_instant_is_asked_only_for_those_of_a_stopped_vm)
{
    run_with_data_on(SHARING);
    report_release_without_backups(SHARING, "nas");
    assert_refusal(snapshots_with(DATA), "no-placement", "stop the VM first");
    stop_with_all_disks();
    assert_done(snapshots_with(DATA));
}

TEST(they_wait_for_each_other_and_for_none_that_has_another_name_or_has_failed)
{
    struct command other;

    run_with_data_on(SHARING);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, LOGS));
    assert_done(OF_DISK(COMMAND_DISKS_OPENED, LOGS));
    other = OF_DISK(COMMAND_SNAPSHOT_REQUESTED, LOGS);
    other.vm.snapshot = (struct core_name){"b"};
    assert_done(other);
    assert_done(snapshots_with(DATA));
    assert_int_equal(snapshot_joint_count(&vm()->disk), 2);
    assert_int_equal(snapshot_joint_count(data()), 2);
    assert_int_equal(snapshot_joint_count(logs()), 0);
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_FAILED));
    assert_int_equal(snapshot_joint_count(&vm()->disk), 0);
}

/* --- launches --- */

/* Its disk is named as DATA is. */
static struct command import_on(unsigned of_vm, unsigned node, unsigned disk)
{
    struct command launch = fixture_lasting_launch(&fixture, of_vm, node);

    fixture_add_to_launch(&launch, disk)->name = (struct core_name){"disk-1"};
    return launch;
}

static const struct disk *copy(void)
{
    return fixture_second_disk(&fixture, COPY);
}

static enum status try_decode(struct command command)
{
    OWN(bytes) struct bytes bytes = {0};
    OWN(command) struct command *decoded = NULL;

    assert_ok(command_encode(&command, &bytes));
    return command_decode(bytes_view(&bytes), &decoded);
}

TEST(below_level_6_nothing_of_it_enters_the_state)
{
    struct command host = fixture_host(&fixture, SHARING), without = import_on(OTHER_VM, 0, COPY);

    run_with_data_on(SHARING);
    without.launch_authorized.disk_count = 0;
    fixture.registry->level = LEVEL_SECOND_DISKS;
    assert_verdict(host, "level");
    assert_verdict(snapshots_with(DATA), "level");
    assert_verdict(import_on(OTHER_VM, SHARING, COPY), "level");
    assert_verdict(without, "level");
    fixture.registry->level = LEVEL_LATEST;
}

TEST(a_launch_with_a_disk_that_cannot_be_is_malformed)
{
    const struct command good = import_on(VM, SHARING, COPY);
    struct command wrong[] = {good, good, good, good, good, good};

    wrong[0].launch_authorized.guest.traits.disk_lasts = false;
    wrong[1].launch_authorized.guest.traits.image_has_disks = false;
    wrong[2].launch_authorized.disks[0].id = (struct digest){{0}};
    wrong[3].launch_authorized.disks[0].name = (struct core_name){"a@b"};
    wrong[4].launch_authorized.disks[0].size++;
    wrong[5].launch_authorized.disks[0].origin.size = 0;
    assert_ok(try_decode(good));
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_status(try_decode(wrong[i]), STATUS_MALFORMED);
    }
}

TEST(an_imported_vm_does_not_run_before_its_disks_are_opened)
{
    struct command opened;

    assert_done(import_on(VM, ALONE, COPY));
    assert_int_equal(fixture.outcome.leaf_count, 2);
    assert_true(copy()->is_opening && disks_lie_together(copy(), &vm()->disk));
    assert_int_equal(second_disk_orders_of(vm()).at[0].origin_size, copy()->origin.size);
    fixture_restore(&fixture);
    opened = fixture_vm_command(&fixture, COMMAND_DISKS_OPENED, VM);
    assert_refusal(opened, "wrong-state", "second disks were not opened");
    opened.vm.seconds = fixture_second_states(vm(), false);
    assert_done(opened);
    assert_int_equal(copy()->state.writer, copy()->generation);
}

TEST(a_launch_makes_all_its_disks_or_nothing)
{
    struct command launch = import_on(OTHER_VM, ALONE, COPY);
    struct new_disk *last = fixture_add_to_launch(&launch, OTHER_COPY);
    const struct new_disk good = *last;

    run_with_data_on(SHARING);
    last->name = launch.launch_authorized.disks[0].name;
    assert_verdict(launch, "already-exists");
    *last = good;
    last->id = launch.launch_authorized.disks[0].id;
    assert_verdict(launch, "already-exists");
    last->id = launch.launch_authorized.vm;
    assert_verdict(launch, "already-exists");
    last->id = data()->id;
    assert_verdict(launch, "already-exists");
    *last = good;
    last->size += DISK_SECTOR_SIZE;
    assert_refusal(launch, "stale-version", "no space left");
    *last = good;
    assert_done(fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DISK, 5 * FIXTURE_DISK_SIZE - 1));
    assert_verdict(launch, "quota");
    assert_true(!copy() && !fixture_vm(&fixture, OTHER_VM));
    assert_done(fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DISK, 5 * FIXTURE_DISK_SIZE));
    assert_done(launch);
    assert_int_equal(fixture_node(&fixture, ALONE)->disk_taken, 3 * FIXTURE_DISK_SIZE);
}

TEST(it_has_the_name_of_the_exported_disk_and_no_vm_has_two_of_one_name)
{
    run_with_data_on(SHARING);
    assert_done(import_on(OTHER_VM, SHARING, COPY));
    assert_done(fixture_vm_command(&fixture, COMMAND_VM_STOPPED, OTHER_VM));
    fixture_restore(&fixture);
    detach_data();
    assert_refusal(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA), "already-exists",
                   "detach that first");
    assert_done(of_disk_on(COMMAND_DISK_DETACHED, OTHER_VM, COPY));
    assert_done(OF_DISK(COMMAND_DISK_REMOVED, COPY));
    assert_int_equal(copy()->origin.size, 0);
    assert_ptr_equal(registry_second_disk_by_name(fixture.registry, &vm()->customer, "disk-1"),
                     data());
}

TEST(a_disk_of_that_name_is_added_to_any_vm_but_its_own)
{
    assert_done(import_on(OTHER_VM, SHARING, COPY));
    assert_done(fixture_vm_command(&fixture, COMMAND_VM_STOPPED, OTHER_VM));
    assert_verdict(of_disk_on(COMMAND_DISK_ADDED, OTHER_VM, DATA), "already-exists");
    run_with_data_on(SHARING);
}

TEST(neither_an_imported_vm_nor_its_disk_goes_to_a_node_of_an_earlier_release)
{
    struct command start_other;

    report_release_without_backups(ALSO_SHARING, "nas");
    assert_refusal(import_on(OTHER_VM, ALSO_SHARING, COPY), "no-placement", "in backups");
    assert_done(import_on(OTHER_VM, SHARING, COPY));
    assert_done(fixture_vm_command(&fixture, COMMAND_VM_STOPPED, OTHER_VM));
    assert_done(of_disk_on(COMMAND_DISK_DETACHED, OTHER_VM, COPY));
    /* That node could not read its manifest. */
    start_other =
        fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, OTHER_VM, ALSO_SHARING);
    assert_verdict_as(FIXTURE_ALICE, start_other, "no-placement");
    run_on(ALSO_SHARING);
    assert_refusal(OF_DISK(COMMAND_DISK_ATTACHED, COPY), "no-placement", "in backups");
    stop_with_all_disks();
    assert_done(OF_DISK(COMMAND_DISK_ATTACHED, COPY));
    assert_verdict_as(FIXTURE_ALICE, fixture_vm_command(&fixture, COMMAND_RESTART_AUTHORIZED, VM),
                      "no-placement");
    assert_verdict_as(FIXTURE_ALICE,
                      fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, VM, SHARING),
                      "none");
}
