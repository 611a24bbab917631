/* An announced shutdown begins only when it is due, and only for a VM that starts again. */
#include "tcd/core/vm/shutdowns.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

enum { NOTICE_S = 3600, GRACE_MS = 5000, YEAR_S = 365 * 86400 };

TESTS_HAVE(.before_each = start, .after_each = stop);

static const char *announce_as(unsigned actor)
{
    struct command command = OF_VM(COMMAND_SHUTDOWN_ANNOUNCED);

    command.vm.notice_s = NOTICE_S;
    command.vm.grace_ms = GRACE_MS;
    return fixture_try_as(&fixture, actor, command);
}

static void cordon(bool is_cordoned)
{
    struct command command = fixture_command(&fixture, COMMAND_NODE_CORDONED);

    command.node_cordoned.node = fixture_node_name(ALONE);
    command.node_cordoned.cordoned = is_cordoned;
    assert_done(command);
}

static void run_announced(void)
{
    run_on(ALONE);
    cordon(true);
    assert_string_equal(announce_as(FIXTURE_OPERATOR), "none");
}

/* The leader proposes this so long after the announced time. */
static struct command late_by(enum command_kind kind, int64_t delay_s)
{
    struct command command = OF_VM(kind);

    command.actor = (struct digest){{0}};
    command.time_s = vm()->shutdown.at.date_s + (uint64_t)delay_s;
    command.steady_s = vm()->shutdown.at.steady_s + (uint64_t)delay_s;
    return command;
}

static void shut_down(void)
{
    run_announced();
    assert_done(late_by(COMMAND_SHUTDOWN_BEGUN, 0));
    assert_string_equal(pending_names(), "stop@2");
    assert_int_equal(vm()->guest.stop_grace_ms, GRACE_MS);
    assert_done(end_of(STOP_ENDED, closed_at(WRITTEN)));
}

static struct command own_restart(void)
{
    struct command command = OF_VM_AT(COMMAND_RESTART_AUTHORIZED, ALONE);

    command.actor = (struct digest){{0}};
    return command;
}

TEST(a_customer_neither_announces_nor_cancels_a_shutdown)
{
    run_announced();
    assert_string_equal(announce_as(FIXTURE_ALICE), "not-authorized");
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_SHUTDOWN_CANCELLED), "not-authorized");
}

TEST(an_ephemeral_vm_gets_no_shutdown)
{
    assert_done(fixture_guest_launch(&fixture, VM, ALONE));
    fixture_bring_up(&fixture, VM);
    assert_string_equal(announce_as(FIXTURE_OPERATOR), "wrong-state");
    assert_says(fixture.outcome.detail, "ephemeral");
}

TEST(a_vm_that_its_node_would_not_take_back_is_not_shut_down)
{
    struct command report;

    run_announced();
    report = fixture_storage(&fixture, ALONE, "", 3 * FIXTURE_DISK_SIZE);
    report.host_reported.memory_size = vm()->memory_size - 1;
    assert_done(report);
    assert_verdict(late_by(COMMAND_SHUTDOWN_BEGUN, 0), "wrong-state");
    assert_string_equal(announce_as(FIXTURE_OPERATOR), "wrong-state");
    report.host_reported.memory_size++;
    assert_done(report);
    assert_done(late_by(COMMAND_SHUTDOWN_BEGUN, 0));
}

TEST(a_vm_whose_start_would_need_consent_is_not_shut_down)
{
    run_announced();
    fixture_make_strict(&fixture);
    assert_done(fixture_command(&fixture, COMMAND_ROLLBACK_SUSPECTED));
    assert_verdict(late_by(COMMAND_SHUTDOWN_BEGUN, 0), "wrong-state");
    assert_string_equal(announce_as(FIXTURE_OPERATOR), "wrong-state");
    assert_says(fixture.outcome.detail, "only an owner");
}

TEST(a_wrong_date_does_not_bring_a_shutdown_forward)
{
    struct command early;
    struct moment now;

    run_announced();
    early = late_by(COMMAND_SHUTDOWN_BEGUN, -1);
    early.time_s += YEAR_S;
    assert_verdict(early, "wrong-state");
    now = registry_now(fixture.registry);
    assert_int_equal(shutdown_date_s(vm(), now), now.date_s + 1);
    assert_done(late_by(COMMAND_SHUTDOWN_BEGUN, 0));
}

TEST(a_shutdown_waits_until_the_node_is_cordoned)
{
    run_announced();
    cordon(false);
    assert_verdict(late_by(COMMAND_SHUTDOWN_BEGUN, 0), "wrong-state");
    cordon(true);
    assert_done(late_by(COMMAND_SHUTDOWN_BEGUN, 1));
}

TEST(an_announcement_expires_after_a_day)
{
    run_announced();
    assert_verdict(late_by(COMMAND_SHUTDOWN_CANCELLED, SHUTDOWN_WINDOW_S - 1), "wrong-state");
    assert_verdict(late_by(COMMAND_SHUTDOWN_BEGUN, SHUTDOWN_WINDOW_S), "wrong-state");
    assert_done(late_by(COMMAND_SHUTDOWN_CANCELLED, SHUTDOWN_WINDOW_S));
    assert_int_equal(vm()->shutdown.at.steady_s, 0);
}

TEST(an_announcement_outlives_a_restart_but_not_the_vm)
{
    run_announced();
    cordon(false);
    assert_done(end_of(STOP_ENDED, closed_at(WRITTEN)));
    assert_string_equal(pending_names(), "");
    assert_verdict_as(FIXTURE_ALICE, OF_VM_AT(COMMAND_RESTART_AUTHORIZED, ALONE), "none");
    assert_int_not_equal(vm()->shutdown.at.steady_s, 0);
    assert_done(end_of(STOP_ENDED, (struct disk_state){0}));
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_DELETED), "none");
    assert_int_equal(vm()->shutdown.at.steady_s, 0);
}

TEST(the_vm_starts_again_when_its_node_is_uncordoned)
{
    shut_down();
    fixture_restore(&fixture);
    assert_string_equal(pending_names(), "");
    cordon(false);
    assert_string_equal(pending_names(), "restart@2");
    assert_done(own_restart());
    assert_false(vm()->shutdown.has_begun);
}

TEST(a_vm_that_a_user_stops_meanwhile_stays_stopped)
{
    shut_down();
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_STOP_REQUESTED), "none");
    cordon(false);
    assert_string_equal(pending_names(), "");
    assert_verdict(own_restart(), "wrong-state");
}

TEST(a_disk_that_was_not_closed_is_left_to_the_owner_if_the_policy_forbids_restarts)
{
    struct command launch = fixture_lasting_launch(&fixture, VM, ALONE);

    launch.launch_authorized.policy.may_restart = false;
    run_by(launch);
    cordon(true);
    assert_string_equal(announce_as(FIXTURE_OPERATOR), "none");
    assert_done(late_by(COMMAND_SHUTDOWN_BEGUN, 0));
    assert_done(gone());
    cordon(false);
    assert_false(vm()->shutdown.has_begun);
    assert_string_equal(pending_names(), "");
}
