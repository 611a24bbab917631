/* Which backups read thin snapshots, and what interrupts them. */
#include "tcd/core/disk/disk_labels.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/vm_backups.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

#define BACKUP(kind) fixture_backup_command(&fixture, COMMAND_VM_BACKUP_##kind, VM)
#define SNAPSHOT(kind, name)                                                                       \
    fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_##kind, VM, SHARING, name)

static void run_scheduled_with(uint64_t capabilities)
{
    for (unsigned node = SHARING; node <= ALSO_SHARING; node++) {
        struct command command;

        fixture_upgrade(&fixture, node);
        command = OF_NODE(COMMAND_HOST_REPORTED, node);
        command.host_reported = fixture_node(&fixture, node)->host;
        command.host_reported.capabilities |= capabilities;
        assert_done(command);
    }
    run_on(SHARING);
    assert_done(BACKUP(SCHEDULED));
    assert_done(BACKUP(REQUESTED));
}

static void snapshot_take(void)
{
    struct command command = SNAPSHOT(TAKEN, "");

    command.vm.disk = closed_at(vm()->disk.state.sequence);
    assert_done(command);
}

static const struct vm_snapshot *upload_begin(void)
{
    assert_done(BACKUP(BEGUN));
    snapshot_take();
    fixture_restore(&fixture);
    return vm_backups_disks(vm()).at[0].snapshot;
}

static void assert_interrupted(void)
{
    assert_verdict(BACKUP(MADE), "wrong-state");
    assert_says(vm_backups_disks(vm()).failure, "starts again");
    assert_done(BACKUP(FAILED));
    assert_int_equal(vm()->backups.failure_count, 0);
    fixture_restore(&fixture);
}

TEST(a_node_of_an_earlier_release_takes_copies)
{
    run_scheduled_with(0);
    assert_false(upload_begin()->is_thin);
}

TEST(a_ceph_pool_keeps_its_own_snapshots)
{
    run_scheduled_with(CAPABILITY_THIN_SNAPSHOTS | CAPABILITY_CEPH_POOL);
    assert_false(upload_begin()->is_thin);
}

TEST(a_thin_snapshot_is_neither_restored_nor_listed_nor_counted)
{
    const struct vm_snapshot *snapshot;
    struct disk_label label;

    run_scheduled_with(CAPABILITY_THIN_SNAPSHOTS);
    stop_cleanly();
    snapshot = upload_begin();
    assert_true(snapshot->is_thin);
    assert_refusal(SNAPSHOT(RESTORED, snapshot->name.text), "wrong-state", "running backup");
    disk_label_of(&vm()->disk, &label);
    assert_int_equal(label.snapshot_count, 0);
    assert_int_equal(disk_order_of(&vm()->disk).snapshot_count, 0);
    assert_int_equal(disk_order_for_collection(&vm()->disk).snapshot_count, 1);
    assert_int_equal(disk_footprint(&vm()->disk), vm()->disk.size);
}

TEST(an_upload_outlasts_an_owners_snapshot_and_a_stop)
{
    run_scheduled_with(CAPABILITY_THIN_SNAPSHOTS);
    assert_true(upload_begin()->is_thin);
    assert_done(SNAPSHOT(REQUESTED, "own"));
    snapshot_take();
    assert_false(snapshot_by_name(&vm()->disk, "own")->is_thin);
    stop_cleanly();
    assert_done(BACKUP(MADE));
}

TEST(a_start_interrupts_an_upload_but_not_the_next)
{
    run_scheduled_with(CAPABILITY_THIN_SNAPSHOTS);
    stop_cleanly();
    assert_true(upload_begin()->is_thin);
    assert_string_equal(start_on(SHARING), "none");
    assert_interrupted();
    assert_done(end_of(STOP_ENDED, (struct disk_state){0}));

    assert_false(upload_begin()->is_thin);
    assert_string_equal(start_on(SHARING), "none");
    assert_done(BACKUP(MADE));
    assert_done(end_of(STOP_ENDED, (struct disk_state){0}));
    assert_done(BACKUP(REQUESTED));
    assert_true(upload_begin()->is_thin);
}

TEST(a_migration_interrupts_an_upload)
{
    run_scheduled_with(CAPABILITY_THIN_SNAPSHOTS);
    assert_true(upload_begin()->is_thin);
    assert_done(fixture_migration(&fixture, VM, ALSO_SHARING));
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_ABORTED));
    assert_interrupted();
    assert_true(vm()->backups.needs_copies);
}

TEST(a_failure_of_the_destination_leads_to_no_copy)
{
    run_scheduled_with(CAPABILITY_THIN_SNAPSHOTS);
    assert_true(upload_begin()->is_thin);
    assert_done(BACKUP(FAILED));
    assert_done(BACKUP(REQUESTED));
    assert_true(upload_begin()->is_thin);
}
