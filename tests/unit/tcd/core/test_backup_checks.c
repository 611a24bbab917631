/* Who gets the keys that authenticate a backup, and what ends a chain or marks it as damaged. */
#include "tcd/core/disk/backup_checks.h"
#include "tcd/core/disk/vm_backups.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

#define BACKUP(kind) fixture_backup_command(&fixture, COMMAND_VM_BACKUP_##kind, VM)

static const struct vm_backups *backups(void)
{
    return &vm()->backups;
}

static void capabilities_report(unsigned node, uint64_t capabilities)
{
    struct command command = OF_NODE(COMMAND_HOST_REPORTED, node);

    command.host_reported = fixture_node(&fixture, node)->host;
    command.host_reported.capabilities &= ~(uint64_t)CAPABILITY_BACKUP_CHECKS;
    command.host_reported.capabilities |= capabilities;
    assert_done(command);
}

static void run_scheduled(bool may_migrate)
{
    struct command command;

    fixture_upgrade(&fixture, SHARING);
    fixture_upgrade(&fixture, ALSO_SHARING);
    capabilities_report(SHARING, CAPABILITY_BACKUP_CHECKS);
    command = fixture_lasting_launch(&fixture, VM, SHARING);
    command.launch_authorized.policy.may_migrate = may_migrate;
    run_by(command);
    command = BACKUP(SCHEDULED);
    command.backup.plan.keep = command.backup.plan.full_every = 10;
    assert_done(command);
}

static void upload_begin(uint64_t sequence)
{
    struct command command;

    assert_done(BACKUP(REQUESTED));
    assert_done(BACKUP(BEGUN));
    command = fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_TAKEN, VM, SHARING, "");
    command.vm.disk = closed_at(sequence);
    assert_done(command);
}

/* Returns whether it is a full one. */
static bool back_up(uint64_t sequence, bool is_authenticated)
{
    struct command command;

    upload_begin(sequence);
    command = BACKUP(MADE);
    command.backup.is_authenticated = is_authenticated;
    assert_done(command);
    fixture_restore(&fixture);
    assert_int_equal(backups()->kept[backups()->kept_count - 1].is_authenticated, is_authenticated);
    return backups()->kept[backups()->kept_count - 1].is_full;
}

static struct command release_to(unsigned node)
{
    struct command command = OF_VM_AT(COMMAND_VM_BACKUP_KEYS_RELEASED, node);

    command.backup.time_s = backups()->attempt.time_s;
    return command;
}

TEST(a_vm_that_may_not_migrate_gives_no_other_node_the_keys_of_its_disks)
{
    struct command command;

    run_scheduled(false);
    upload_begin(WRITTEN);
    assert_verdict(release_to(ALSO_SHARING), "wrong-state");
    command = release_to(SHARING);
    command.backup.time_s++;
    assert_verdict(command, "wrong-state");
    assert_int_equal(backups()->attempt.keyed_registration, 0);

    assert_done(release_to(SHARING));
    fixture_restore(&fixture);
    assert_int_equal(backups()->attempt.keyed_registration,
                     fixture_node(&fixture, SHARING)->registration.id);
}

TEST(no_keys_are_released_under_a_policy_that_a_recovery_has_forgotten)
{
    struct vm *record;

    run_scheduled(true);
    upload_begin(WRITTEN);
    record = table_find(&fixture.registry->vms, &vm()->id);
    record->forgotten_policy_number = 1;
    assert_refusal(release_to(ALSO_SHARING), "wrong-state", "forgotten");
    record->forgotten_policy_number = 0;
}

TEST(a_quarantined_node_gets_no_keys_for_a_backup)
{
    run_scheduled(true);
    upload_begin(WRITTEN);
    assert_done(release_to(ALSO_SHARING));
    assert_done(OF_NODE(COMMAND_NODE_QUARANTINED, ALSO_SHARING));
    assert_non_null(
        backup_checks_key_obstacle(fixture.registry, vm(), fixture_node(&fixture, ALSO_SHARING)));
    assert_string_not_equal(fixture_try(&fixture, release_to(ALSO_SHARING)), "none");
}

TEST(a_chain_is_authenticated_as_a_whole_or_not_at_all)
{
    run_scheduled(true);
    capabilities_report(SHARING, 0);
    assert_true(back_up(WRITTEN, false));
    assert_false(back_up(WRITTEN, false));
    capabilities_report(SHARING, CAPABILITY_BACKUP_CHECKS);
    assert_true(back_up(WRITTEN, true));
    assert_false(back_up(WRITTEN, true));
    capabilities_report(SHARING, 0);
    assert_true(back_up(WRITTEN, false));
}

TEST(a_lost_file_damages_its_backup_and_those_that_continue_it)
{
    struct command command;

    run_scheduled(true);
    for (unsigned i = 0; i < 3; i++) {
        (void)back_up(WRITTEN, true);
    }
    upload_begin(WRITTEN);
    command = BACKUP(FAILED);
    command.backup.is_full = true;
    command.backup.damaged_s = backups()->kept[1].time_s;
    assert_done(command);
    assert_int_equal(backups()->failure_count, 0);
    assert_true(back_up(WRITTEN, true));
    assert_int_equal(backups()->kept_count, 4);
    for (unsigned i = 0; i < backups()->kept_count; i++) {
        assert_int_equal(backups()->kept[i].is_damaged, i == 1 || i == 2);
    }
}

static void crash_and_open_at(uint64_t sequence)
{
    assert_done(end_of(STOP_ENDED, (struct disk_state){0}));
    assert_string_equal(start_on(SHARING), "none");
    assert_done(opened(at(sequence)));
}

TEST(a_crash_that_undoes_writes_of_a_backup_ends_the_chain)
{
    run_scheduled(true);
    (void)back_up(WRITTEN + 5, true);
    crash_and_open_at(WRITTEN + 4);
    assert_int_equal(backups()->base_count, 0);
}

TEST(a_crash_that_undoes_writes_of_an_upload_interrupts_it)
{
    run_scheduled(true);
    upload_begin(WRITTEN + 5);
    crash_and_open_at(WRITTEN + 4);
    assert_verdict(BACKUP(MADE), "wrong-state");
}

TEST(a_chain_continues_after_a_crash_that_keeps_its_writes)
{
    run_scheduled(true);
    (void)back_up(WRITTEN + 5, true);
    crash_and_open_at(WRITTEN + 5);
    assert_int_equal(backups()->base_count, 1);
}
