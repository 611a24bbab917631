/* The coordinator's record of incremental backups: schedules, chains and their expiry. */
#include "tcd/core/disk/vm_backups.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

#define BACKUP(kind) fixture_backup_command(&fixture, COMMAND_VM_BACKUP_##kind, VM)
#define SNAPSHOT(kind, name)                                                                       \
    fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_##kind, VM, SHARING, name)

enum { DAY_S = 86400 };

static const struct vm_backups *backups(void)
{
    return &vm()->backups;
}

static void run_scheduled(void)
{
    fixture_upgrade(&fixture, SHARING);
    fixture_upgrade(&fixture, ALSO_SHARING);
    run_on(SHARING);
    assert_done(BACKUP(SCHEDULED));
}

static void attempt_begin(void)
{
    assert_done(BACKUP(REQUESTED));
    assert_done(BACKUP(BEGUN));
}

static void snapshot_take(void)
{
    struct command command = SNAPSHOT(TAKEN, "");

    command.vm.disk = closed_at(vm()->disk.state.sequence);
    assert_done(command);
}

static void back_up(void)
{
    attempt_begin();
    snapshot_take();
    assert_done(BACKUP(MADE));
}

/* "F" for a full backup and "i" for an increment, the oldest first. */
static const char *kinds(void)
{
    static char text[16];

    memset(text, 0, sizeof text);
    for (unsigned i = 0; i < backups()->kept_count && i + 1 < sizeof text; i++) {
        text[i] = backups()->kept[i].is_full ? 'F' : 'i';
    }
    return text;
}

TEST(only_an_administrator_of_the_vm_schedules_or_requests_a_backup)
{
    static const uint64_t others[] = {FIXTURE_OPERATOR, FIXTURE_AUDITOR, FIXTURE_BOB};

    run_scheduled();
    assert_done(fixture_owners_change(
        &vm()->disk, (const enum owner_role[]){OWNER_ADMIN, OWNER_POWER, OWNER_NONE}));
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        assert_verdict_as(others[i], BACKUP(SCHEDULED), "not-authorized");
        assert_verdict_as(others[i], BACKUP(REQUESTED), "not-authorized");
    }
    assert_verdict_as(FIXTURE_ALICE, BACKUP(BEGUN), "not-authorized");
}

TEST(nobody_backs_up_into_another_customers_directory)
{
    struct command command;

    run_scheduled();
    command = BACKUP(SCHEDULED);
    command.backup.plan.place = fixture_key_id(FIXTURE_BOB);
    assert_verdict(command, "not-authorized");
}

TEST(a_former_administrator_receives_no_more_backups)
{
    struct command command;

    run_scheduled();
    assert_done(fixture_owners_change(
        &vm()->disk, (const enum owner_role[]){OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE}));
    command = BACKUP(SCHEDULED);
    command.backup.destination = view_string("a sealed bucket");
    assert_verdict_as(FIXTURE_BOB, command, "none");
    assert_null(vm_backups_obstacle(fixture.registry, vm()));
    assert_done(fixture_owners_change(
        &vm()->disk, (const enum owner_role[]){OWNER_ADMIN, OWNER_VIEWER, OWNER_NONE}));
    assert_verdict(BACKUP(BEGUN), "wrong-state");

    /* Changing only the schedule does not approve the destination. */
    command.backup.plan.keep++;
    command.backup.keeps_destination = true;
    assert_done(command);
    assert_verdict(BACKUP(BEGUN), "wrong-state");
    assert_done(BACKUP(SCHEDULED));
    assert_done(BACKUP(BEGUN));
}

static struct command bucket_schedule(const char *sealed)
{
    struct command command = BACKUP(SCHEDULED);

    command.backup.plan.place = fixture_digest(sealed, 0);
    command.backup.destination = view_string(sealed);
    return command;
}

TEST(a_change_of_times_does_not_bring_back_the_destination_that_its_client_has_read)
{
    const struct digest bob = fixture_key_id(FIXTURE_BOB), place = fixture_digest("second", 0);
    struct command times;

    run_scheduled();
    assert_done(fixture_owners_change(
        &vm()->disk, (const enum owner_role[]){OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE}));
    assert_verdict_as(FIXTURE_BOB, bucket_schedule("first"), "none");
    times = bucket_schedule("first");
    times.backup.keeps_destination = true;
    times.backup.plan.keep = 9;
    assert_verdict_as(FIXTURE_BOB, bucket_schedule("second"), "none");
    assert_done(times);
    assert_int_equal(backups()->plan.keep, 9);
    assert_true(digest_equal(&backups()->chosen_by, &bob));
    assert_true(digest_equal(&backups()->plan.place, &place));
    assert_true(view_equal(bytes_view(&backups()->destination), view_string("second")));
}

TEST(a_bucket_whose_login_a_former_administrator_knows_gets_no_more_backups)
{
    run_scheduled();
    assert_done(bucket_schedule("known to Bob"));
    assert_done(fixture_owners_change(
        &vm()->disk, (const enum owner_role[]){OWNER_ADMIN, OWNER_ADMIN, OWNER_POWER}));
    assert_done(fixture_owners_change(
        &vm()->disk, (const enum owner_role[]){OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE}));
    assert_null(vm_backups_obstacle(fixture.registry, vm()));
    assert_done(fixture_owners_change(
        &vm()->disk, (const enum owner_role[]){OWNER_ADMIN, OWNER_VIEWER, OWNER_NONE}));
    fixture_restore(&fixture);
    assert_says(vm_backups_obstacle(fixture.registry, vm()), "revoke");
    assert_verdict(BACKUP(BEGUN), "wrong-state");
    assert_done(bucket_schedule("a new login"));
    assert_done(BACKUP(BEGUN));
}

TEST(times_alone_make_no_schedule)
{
    struct command times;

    run_on(SHARING);
    times = BACKUP(SCHEDULED);
    times.backup.keeps_destination = true;
    assert_verdict(times, "wrong-state");
}

TEST(a_node_of_an_earlier_release_gets_no_order)
{
    run_on(SHARING);
    assert_done(BACKUP(SCHEDULED));
    assert_says(vm_backups_obstacle(fixture.registry, vm()), "release");
    assert_verdict(BACKUP(BEGUN), "wrong-state");
}

static void node_boot(unsigned node, uint32_t traits)
{
    struct command command = fixture_registration(&fixture, node);

    command.node_registered.traits = traits;
    assert_done(command);
    command = OF_NODE(COMMAND_HOST_REPORTED, node);
    command.host_reported = fixture_node(&fixture, node)->host;
    command.host_reported.guest_version = GUEST_VERSION_LATEST;
    command.host_reported.health_version = HEALTH_VERSION_SNAPSHOTS;
    assert_done(command);
}

static void run_protected_on(unsigned node)
{
    struct command launch;

    node_boot(node, 1U << TRAIT_HOST_PROFILE);
    launch = fixture_lasting_launch(&fixture, VM, node);
    launch.launch_authorized.policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    run_by(launch);
    assert_done(BACKUP(SCHEDULED));
    assert_ptr_equal(vm_backups_node(fixture.registry, vm()), fixture_node(&fixture, node));
}

/* The operator can give any ordinary node the name of a pool, and can switch closed nodes off. */
TEST(an_ordinary_node_that_names_the_pool_gets_no_login_of_a_protected_vm)
{
    node_boot(ALSO_SHARING, 0);
    run_protected_on(SHARING);
    stop_cleanly();
    fixture_expire(&fixture, SHARING);
    assert_null(vm_backups_node(fixture.registry, vm()));
    assert_says(vm_backups_obstacle(fixture.registry, vm()), "policy");
    assert_verdict(BACKUP(BEGUN), "wrong-state");

    node_boot(ALSO_SHARING, 1U << TRAIT_HOST_PROFILE);
    assert_ptr_equal(vm_backups_node(fixture.registry, vm()), fixture_node(&fixture, ALSO_SHARING));
}

TEST(a_node_that_returns_as_an_ordinary_one_gets_no_login_of_a_protected_vm)
{
    run_protected_on(ALONE);
    node_boot(ALONE, 0);
    assert_null(vm_backups_node(fixture.registry, vm()));
}

TEST(chains_expire_whole_and_from_their_end)
{
    static const char *const expected[] = {"F", "Fi", "FiF", "Fi"};

    run_scheduled();
    for (size_t i = 0; i < ARRAY_SIZE(expected); i++) {
        back_up();
        assert_string_equal(kinds(), expected[i]);
        assert_int_equal(vm()->disk.snapshots.count, 0);
        fixture_restore(&fixture);
    }
    assert_int_equal(backups()->expired_count, 2);
    assert_true(BACKUP(REMOVED).backup.time_s > backups()->expired[0].time_s);
    assert_done(BACKUP(REMOVED));
    assert_done(BACKUP(REMOVED));
    assert_int_equal(backups()->expired_count, 0);
}

TEST(a_removal_that_the_bucket_refuses_is_tried_again_after_the_next_backup)
{
    struct command command;

    run_scheduled();
    attempt_begin();
    snapshot_take();
    assert_done(BACKUP(FAILED));
    command = BACKUP(REMOVED);
    strcpy(command.backup.detail, "forbidden");
    assert_done(command);
    assert_true(backups()->removal_has_failed);
    back_up();
    assert_false(backups()->removal_has_failed);
    assert_int_equal(backups()->expired_count, 1);
}

TEST(a_backup_that_is_still_locked_does_not_keep_older_ones_from_being_removed)
{
    struct command locked;

    run_scheduled();
    for (unsigned i = 0; i < 4; i++) {
        back_up();
    }
    locked = BACKUP(REMOVED);
    strcpy(locked.backup.detail, "locked");
    assert_done(locked);
    assert_false(backups()->removal_has_failed);
    fixture_restore(&fixture);
    assert_true(BACKUP(REMOVED).backup.time_s < locked.backup.time_s);
    assert_done(BACKUP(REMOVED));
    assert_done(locked);
    assert_true(backups()->removal_has_failed);
    assert_int_equal(backups()->expired_count, 1);
}

TEST(a_failure_neither_expires_a_backup_nor_moves_the_base)
{
    run_scheduled();
    back_up();
    assert_string_equal(note(at(UINT64_C(2) * WRITTEN)), "none");
    for (unsigned i = 0; i < 3; i++) {
        attempt_begin();
        snapshot_take();
        assert_int_equal(vm_backups_disks(vm()).at[0].since, WRITTEN);
        assert_done(BACKUP(FAILED));
    }
    assert_string_equal(kinds(), "F");
    assert_int_equal(backups()->failure_count, 3);
    back_up();
    assert_string_equal(kinds(), "Fi");
    assert_int_equal(backups()->failure_count, 0);
}

TEST(a_backup_is_not_made_before_its_snapshot_is_taken)
{
    run_scheduled();
    attempt_begin();
    assert_verdict(BACKUP(MADE), "wrong-state");
    assert_verdict(BACKUP(BEGUN), "wrong-state");
}

static bool is_overdue_at(uint64_t time_s)
{
    return vm_backups_are_overdue(vm(), (struct moment){time_s, time_s});
}

TEST(a_backup_is_due_once_an_interval_and_overdue_six_hours_later)
{
    uint64_t due_s;

    run_scheduled();
    back_up();
    due_s = vm_backups_due_s(vm(), registry_now(fixture.registry));
    assert_int_equal(due_s, (backups()->last_s / DAY_S + 1) * DAY_S);
    assert_verdict(BACKUP(BEGUN), "wrong-state");
    assert_false(is_overdue_at(due_s + DAY_S / 4));
    assert_true(is_overdue_at(due_s + DAY_S / 4 + 1));
}

TEST(a_stopped_vm_is_backed_up_once_more)
{
    run_scheduled();
    back_up();
    assert_done(end_of(STOP_ENDED, closed_at(UINT64_C(2) * WRITTEN)));
    assert_true(vm_backups_due_s(vm(), registry_now(fixture.registry)) != BACKUP_NEVER);
    back_up();
    assert_true(vm_backups_due_s(vm(), registry_now(fixture.registry)) == BACKUP_NEVER);
    assert_false(is_overdue_at(UINT32_MAX));
}

TEST(a_restored_snapshot_ends_the_chain)
{
    run_scheduled();
    assert_done(SNAPSHOT(REQUESTED, "a"));
    snapshot_take();
    back_up();
    assert_done(end_of(STOP_ENDED, closed_at(UINT64_C(2) * WRITTEN)));
    assert_done(SNAPSHOT(RESTORED, "a"));
    assert_non_null(vm_backups_obstacle(fixture.registry, vm()));
    assert_string_equal(start_on(SHARING), "none");
    assert_done(opened(closed_at(WRITTEN)));
    assert_int_equal(backups()->base_count, 0);
}

TEST(no_backup_is_made_of_a_disk_whose_restore_was_cancelled_after_a_start)
{
    run_scheduled();
    assert_done(SNAPSHOT(REQUESTED, "a"));
    snapshot_take();
    stop_cleanly();
    assert_done(SNAPSHOT(RESTORED, "a"));
    assert_string_equal(start_on(SHARING), "none");
    assert_done(end_of(STOP_ENDED, (struct disk_state){0}));
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_RESTORE_CANCELLED), "none");
    assert_verdict(BACKUP(BEGUN), "wrong-state");
    assert_says(vm_backups_obstacle(fixture.registry, vm()), "start the VM");
}

TEST(no_backup_is_made_of_a_disk_whose_restore_a_recovery_has_dropped)
{
    run_scheduled();
    assert_done(SNAPSHOT(REQUESTED, "a"));
    snapshot_take();
    assert_done(end_of(STOP_ENDED, closed_at(UINT64_C(2) * WRITTEN)));
    assert_done(SNAPSHOT(RESTORED, "a"));
    assert_done(fixture_recovery(&fixture));
    fixture_register(&fixture, SHARING);
    assert_done(OF_VM(COMMAND_VM_LOCATED));
    fixture_restore(&fixture);
    assert_verdict(BACKUP(BEGUN), "wrong-state");
    assert_says(vm_backups_obstacle(fixture.registry, vm()), "start the VM");

    assert_string_equal(start_on(SHARING), "none");
    assert_done(opened(closed_at(WRITTEN)));
    assert_done(end_of(STOP_ENDED, closed_at(WRITTEN + 1)));
    assert_done(BACKUP(BEGUN));
}

TEST(a_recovery_ends_the_chain_and_interrupts_the_attempt)
{
    run_scheduled();
    back_up();
    attempt_begin();
    snapshot_take();
    assert_done(fixture_recovery(&fixture));
    assert_int_equal(backups()->base_count, 0);
    assert_non_null(vm_backups_disks(vm()).failure);
}

TEST(a_recovery_does_not_remove_an_attempt_that_may_have_been_completed)
{
    run_scheduled();
    attempt_begin();
    snapshot_take();
    assert_done(fixture_recovery(&fixture));
    fixture_register(&fixture, SHARING);
    assert_done(located(SHARING));
    assert_done(BACKUP(FAILED));
    assert_int_equal(backups()->expired_count, 0);
}

TEST(a_migration_does_not_wait_for_a_backups_snapshot)
{
    run_scheduled();
    attempt_begin();
    assert_done(fixture_migration(&fixture, VM, ALSO_SHARING));
    assert_int_equal(vm()->disk.snapshots.count, 0);
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_ABORTED));
    assert_done(BACKUP(FAILED));
    assert_int_equal(backups()->failure_count, 0);
    assert_int_equal(vm_backups_due_s(vm(), registry_now(fixture.registry)), 0);
}

TEST(owners_leave_one_snapshot_to_the_backups)
{
    run_scheduled();
    for (unsigned i = 1; i < DISK_SNAPSHOT_COUNT_MAX; i++) {
        assert_done(SNAPSHOT(REQUESTED, ((char[]){(char)('a' + i), '\0'})));
        snapshot_take();
    }
    assert_string_not_equal(fixture_try(&fixture, SNAPSHOT(REQUESTED, "last")), "none");
    back_up();
}

TEST(a_deleted_vm_has_no_schedule)
{
    run_scheduled();
    back_up();
    attempt_begin();
    fixture_delete(&fixture, VM);
    assert_false(vm_backups_are_planned(vm()));
    assert_true(vm_backups_due_s(vm(), registry_now(fixture.registry)) == BACKUP_NEVER);
}
