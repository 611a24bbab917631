/* What a wrong date does to the state: to schedules of backups, their retention, and deadlines. */
#include "tcd/core/disk/backup_retention.h"
#include "tcd/core/disk/vm_backups.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

#define BACKUP(kind) fixture_backup_command(&fixture, COMMAND_VM_BACKUP_##kind, VM)
#define REVIEW fixture_vm_command(&fixture, COMMAND_VM_BACKUPS_REVIEWED, VM)

#define HOUR_S UINT64_C(3600)
#define DAY_S UINT64_C(86400)

static struct moment now;

static int clocks_start(void **state)
{
    (void)start(state);
    now = registry_now(fixture.registry);
    return 0;
}

TESTS_HAVE(.before_each = clocks_start, .after_each = stop);

static const struct vm_backups *backups(void)
{
    return &vm()->backups;
}

static const char *try_now(struct command command)
{
    command.time_s = now.date_s;
    command.steady_s = registry_level(fixture.registry) >= LEVEL_STEADY_CLOCK ? now.steady_s : 0;
    return fixture_try(&fixture, command);
}

static void do_now(struct command command)
{
    assert_string_equal(try_now(command), "none");
}

static void time_pass(uint64_t duration_s)
{
    now.date_s += duration_s;
    now.steady_s += duration_s;
}

static struct command schedule_of(uint32_t keep)
{
    struct command command = BACKUP(SCHEDULED);

    command.backup.plan.keep = keep;
    command.backup.plan.full_every = 1;
    return command;
}

static void snapshot_take(void)
{
    struct command taken =
        fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_TAKEN, VM, SHARING, "");

    taken.vm.disk = closed_at(vm()->disk.state.sequence);
    do_now(taken);
}

static void back_up(void)
{
    do_now(BACKUP(BEGUN));
    snapshot_take();
    do_now(BACKUP(MADE));
}

/* The VM has one backup, which was made at midnight. */
static void run_scheduled(uint32_t keep)
{
    fixture_upgrade(&fixture, SHARING);
    run_on(SHARING);
    time_pass(DAY_S - now.date_s % DAY_S);
    do_now(schedule_of(keep));
    back_up();
}

static void days_pass(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        time_pass(DAY_S);
        back_up();
    }
}

static enum backup_problem problem(void)
{
    return vm_backups_trouble(fixture.registry, vm(), now).problem;
}

/* --- schedules --- */

TEST(backups_continue_after_a_wrong_date_with_ordered_names_and_true_times)
{
    uint64_t dates_s[CORE_BACKUP_COUNT_MAX], first_s;

    run_scheduled(9);
    first_s = now.date_s;
    time_pass(HOUR_S);
    now.date_s += 20 * DAY_S;
    back_up();
    assert_int_equal(registry_date_fell_at_s(fixture.registry), 0);
    now.date_s -= 20 * DAY_S;
    do_now(REVIEW);
    fixture_restore(&fixture);
    assert_int_equal(registry_date_fell_at_s(fixture.registry), now.date_s);

    time_pass(DAY_S + HOUR_S);
    back_up();
    assert_int_equal(registry_date_fell_at_s(fixture.registry), 0);
    assert_int_equal(vm_backups_due_s(vm(), now), first_s + 2 * DAY_S);
    assert_true(backups()->kept[2].time_s > backups()->kept[1].time_s);
    backup_dates_find(backups(), now, dates_s);
    assert_int_equal(dates_s[0], first_s);
    assert_int_equal(dates_s[1], first_s + HOUR_S);
    assert_int_equal(dates_s[2], now.date_s);
}

TEST(a_state_that_level_8_has_pushed_into_the_future_recovers)
{
    struct command raise = {.kind = COMMAND_LEVEL_RAISED, .level_raised = {LEVEL_STEADY_CLOCK}};

    fixture_upgrade(&fixture, SHARING);
    run_on(SHARING);
    fixture.registry->level = LEVEL_STEADY_CLOCK - 1;
    now.date_s += 20 * DAY_S;
    do_now(schedule_of(9));
    back_up();
    now.date_s -= 20 * DAY_S;
    do_now(raise);
    now.steady_s = registry_now(fixture.registry).steady_s;
    assert_string_equal(try_now(BACKUP(BEGUN)), "wrong-state");
    assert_int_equal(registry_now(fixture.registry).date_s, now.date_s);
    assert_int_equal(registry_date_fell_at_s(fixture.registry), now.date_s);
    time_pass(DAY_S + HOUR_S);
    back_up();
}

TEST(a_date_that_stands_still_hides_no_missing_backup)
{
    run_scheduled(9);
    now.steady_s += DAY_S + HOUR_S;
    assert_true(vm_backups_due_s(vm(), now) <= now.date_s);
    assert_int_equal(problem(), BACKUP_CURRENT);
    now.steady_s += 6 * HOUR_S;
    assert_int_equal(problem(), BACKUP_OVERDUE);
    back_up();
    assert_int_equal(problem(), BACKUP_CURRENT);
    assert_int_equal(registry_date_fell_at_s(fixture.registry), now.date_s);
}

TEST(interruptions_hide_no_missing_backup)
{
    run_scheduled(9);
    time_pass(DAY_S);
    for (unsigned hour = 0; hour < 8; hour++) {
        do_now(BACKUP(BEGUN));
        assert_int_equal(problem(), hour <= 6 ? BACKUP_CURRENT : BACKUP_OVERDUE);
        do_now(fixture_command(&fixture, COMMAND_ROLLBACK_SUSPECTED));
        do_now(BACKUP(FAILED));
        time_pass(HOUR_S);
    }
}

TEST(a_vm_that_was_off_for_long_is_not_late_when_it_starts)
{
    run_scheduled(9);
    assert_done(end_of(STOP_ENDED, closed_at(UINT64_C(2) * WRITTEN)));
    days_pass(1);
    time_pass(30 * DAY_S);
    assert_string_equal(start_on(SHARING), "none");
    assert_int_equal(problem(), BACKUP_CURRENT);
    fixture_bring_up(&fixture, VM);
    do_now(BACKUP(BEGUN));
    assert_int_equal(problem(), BACKUP_CURRENT);
}

TEST(what_needs_a_person_is_a_problem_before_a_backup_is_due)
{
    run_scheduled(9);
    do_now(fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_REQUESTED, VM, SHARING, "a"));
    assert_non_null(vm_backups_obstacle(fixture.registry, vm()));
    assert_int_equal(problem(), BACKUP_CURRENT);
    snapshot_take();

    do_now(BACKUP(REQUESTED));
    do_now(BACKUP(BEGUN));
    do_now(BACKUP(FAILED));
    assert_int_equal(problem(), BACKUP_FAILED);

    do_now(end_of(STOP_ENDED, closed_at(UINT64_C(2) * WRITTEN)));
    do_now(fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_RESTORED, VM, SHARING, "a"));
    assert_int_equal(problem(), BACKUP_NEEDS_START);
    fixture_expire(&fixture, SHARING);
    assert_int_equal(problem(), BACKUP_NEEDS_START);
}

TEST(a_node_that_is_away_is_no_problem_until_the_backup_is_overdue)
{
    run_scheduled(9);
    fixture_expire(&fixture, SHARING);
    fixture_expire(&fixture, ALSO_SHARING);
    time_pass(DAY_S + HOUR_S);
    assert_int_equal(problem(), BACKUP_CURRENT);
    time_pass(6 * HOUR_S);
    assert_int_equal(problem(), BACKUP_OVERDUE);
    assert_says(vm_backups_trouble(fixture.registry, vm(), now).detail, "no trusted node");
}

/* --- retention --- */

TEST(jumps_of_the_date_make_no_backup_expire_early)
{
    run_scheduled(3);
    for (unsigned i = 0; i < 5; i++) {
        now.date_s += DAY_S;
        back_up();
    }
    time_pass(2 * DAY_S);
    do_now(REVIEW);
    assert_int_equal(backups()->kept_count, 6);
    time_pass(DAY_S);
    do_now(REVIEW);
    assert_int_equal(backups()->kept_count, 3);
}

TEST(jumps_of_the_date_cannot_fill_the_list)
{
    run_scheduled(3);
    do {
        now.date_s += DAY_S;
        back_up();
    } while (backups()->kept_count < 64);
    now.date_s += DAY_S;
    assert_string_equal(try_now(BACKUP(BEGUN)), "wrong-state");
    time_pass(DAY_S + HOUR_S);
    back_up();
}

TEST(a_change_spares_what_it_drops_for_a_day_of_the_steady_clock)
{
    run_scheduled(4);
    days_pass(3);
    do_now(schedule_of(1));
    fixture_restore(&fixture);
    now.date_s += 30 * DAY_S;
    time_pass(DAY_S - 1);
    do_now(schedule_of(2));
    do_now(REVIEW);
    assert_int_equal(backups()->kept_count, 4);
    time_pass(1);
    do_now(REVIEW);
    assert_int_equal(backups()->kept_count, 2);
    assert_int_equal(backups()->expired_count, 2);
}

TEST(the_old_value_saves_the_backups_and_a_confirmation_deletes_them)
{
    struct command confirmed;

    run_scheduled(4);
    days_pass(3);
    do_now(schedule_of(1));
    do_now(schedule_of(4));
    time_pass(2 * DAY_S);
    do_now(REVIEW);
    assert_int_equal(backups()->kept_count, 4);

    do_now(schedule_of(1));
    assert_int_equal(backups()->kept_count, 4);
    confirmed = schedule_of(1);
    confirmed.backup.deletes_at_once = true;
    do_now(confirmed);
    assert_int_equal(backups()->kept_count, 1);
}

TEST(a_change_also_spares_a_chain_that_ends_within_the_day)
{
    struct command one_chain;

    run_scheduled(4);
    one_chain = schedule_of(4);
    one_chain.backup.plan.full_every = 4;
    do_now(one_chain);
    days_pass(3);
    time_pass(HOUR_S);
    do_now(schedule_of(1));
    time_pass(DAY_S - HOUR_S);
    back_up();
    assert_int_equal(backups()->kept_count, 4);
}

/* --- other uses of time --- */

TEST(a_hold_neither_ends_nor_lengthens_with_the_date)
{
    struct command attach;

    run_with_data_on(SHARING);
    run_other_on(ALSO_SHARING);
    fixture_register(&fixture, SHARING);
    now.date_s += 20 * DAY_S;
    do_now(refused((struct disk_state){0}));
    do_now(OF_VM(COMMAND_VM_DELETED));
    attach = of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA);
    now.date_s += 20 * DAY_S;
    assert_string_not_equal(try_now(attach), "none");
    now.date_s -= 40 * DAY_S;
    time_pass(DAY_S);
    do_now(attach);
}

TEST(a_purge_under_a_wrong_date_refuses_only_the_purged_tickets)
{
    struct command purge = fixture_command(&fixture, COMMAND_TOMBSTONES_PURGED);
    uint64_t expiry_s;

    assert_done(fixture_launch(&fixture, VM, SHARING));
    expiry_s = vm()->ticket_expiry_s;
    fixture_delete(&fixture, VM);
    purge.tombstones_purged.horizon_s = expiry_s + 20 * DAY_S;
    assert_done(purge);
    assert_null(vm());
    assert_int_equal(registry_tombstone_horizon_s(fixture.registry), expiry_s);
}
