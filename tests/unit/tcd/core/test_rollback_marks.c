/* A rollback or a recovery shows for good in everything that may have been set back by it. */
#include "tcd/core/vm/rollback_marks.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static uint64_t suspect_rollback(void)
{
    assert_done(fixture_command(&fixture, COMMAND_ROLLBACK_SUSPECTED));
    return registry_perimeter(fixture.registry)->rollback_suspected_s;
}

static uint64_t suspected_s(unsigned of_vm)
{
    return rollback_suspected_s(fixture.registry, &fixture_vm(&fixture, of_vm)->disk);
}

TEST(a_suspicion_stays_with_older_vms_and_spares_newer_ones)
{
    uint64_t time_s;

    run_on(SHARING);
    assert_int_equal(suspected_s(VM), 0);
    time_s = suspect_rollback();
    run_other_on(SHARING);
    stop_cleanly();
    assert_string_equal(start_on(SHARING), "none");
    fixture_bring_up(&fixture, VM);
    fixture_restore(&fixture);
    assert_int_equal(suspected_s(VM), time_s);
    assert_int_equal(suspected_s(OTHER_VM), 0);
    time_s = suspect_rollback();
    assert_int_equal(suspected_s(OTHER_VM), time_s);
}

TEST(a_data_disk_takes_the_suspicion_to_a_newer_vm_for_good)
{
    uint64_t time_s;

    run_with_data_on(SHARING);
    detach_data();
    time_s = suspect_rollback();
    run_other_on(SHARING);
    assert_done(of_disk_on(COMMAND_DISK_ADDED, OTHER_VM, LOGS));
    assert_int_equal(suspected_s(OTHER_VM), 0);
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
    assert_done(of_disk_on(COMMAND_DISK_DETACHED, OTHER_VM, DATA));
    assert_int_equal(suspected_s(OTHER_VM), time_s);
}

TEST(a_recovery_counts_as_a_rollback_but_a_handover_does_not)
{
    struct command recovery;

    (void)suspect_rollback();
    run_on(SHARING);
    assert_done(fixture_recovery(&fixture));
    assert_int_equal(suspected_s(VM), 0);
    recovery = fixture_recovery(&fixture);
    recovery.recovered.lost =
        (struct lost_history){.since_s = TICKET_EXPIRED_S, .first_era = 1, .end_era = 2};
    assert_done(recovery);
    assert_int_equal(suspected_s(VM), TICKET_EXPIRED_S);
}

/* --- consent --- */

static const char *start_by(unsigned actor, bool accepts_rollback)
{
    struct command command = OF_VM_AT(COMMAND_RESTART_AUTHORIZED, SHARING);

    command.vm.accepts_rollback = accepts_rollback;
    return fixture_try_as(&fixture, actor, command);
}

static void run_strictly(void)
{
    fixture_make_strict(&fixture);
    run_on(SHARING);
}

TEST(in_strict_mode_each_rollback_needs_an_owners_consent_to_a_start)
{
    run_strictly();
    for (int round = 0; round < 2; round++) {
        stop_cleanly();
        (void)suspect_rollback();
        assert_string_equal(start_by(FIXTURE_OPERATOR, true), "not-authorized");
        assert_string_equal(start_by(FIXTURE_ALICE, false), "wrong-state");
        assert_says(waits_for(false), "--accept-rollback");
        assert_string_equal(start_by(FIXTURE_ALICE, true), "none");
        fixture_bring_up(&fixture, VM);
    }
    stop_cleanly();
    assert_string_equal(start_by(FIXTURE_OPERATOR, false), "none");
    assert_int_not_equal(suspected_s(VM), 0);
}

TEST(only_a_vm_that_has_proved_to_run_since_the_rollback_restarts_by_itself)
{
    run_strictly();
    run_other_on(SHARING);
    (void)suspect_rollback();
    assert_done(fixture_vm_command(&fixture, COMMAND_LAUNCHED, OTHER_VM));
    fence(SHARING);
    assert_done(fixture_vm_command(&fixture, COMMAND_VM_FENCED, OTHER_VM));
    assert_true(pending_is_to_restart(fixture.registry, fixture_vm(&fixture, OTHER_VM)));
    assert_false(pending_is_to_restart(fixture.registry, vm()));
    assert_verdict(OF_VM_AT(COMMAND_RESTART_AUTHORIZED, ALSO_SHARING), "not-authorized");
}

TEST(a_suspicion_calls_off_a_start_that_was_under_way)
{
    run_strictly();
    stop_cleanly();
    assert_string_equal(start_by(FIXTURE_OPERATOR, false), "none");
    (void)suspect_rollback();
    assert_string_equal(pending_names(), "stop@0");
    /* Even a node that has carried it out does not replace the consent. */
    fixture_bring_up(&fixture, VM);
    assert_string_equal(pending_names(), "stop@0");
    assert_true(rollback_needs_consent(fixture.registry, vm()));
}

TEST(a_start_that_its_node_brings_back_after_a_rollback_is_called_off)
{
    run_strictly();
    stop_cleanly();
    assert_string_equal(start_by(FIXTURE_OPERATOR, false), "none");
    fence(SHARING);
    (void)suspect_rollback();
    fixture_register(&fixture, SHARING);
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    assert_string_equal(pending_names(), "stop@0");
}

TEST(a_running_vm_gets_an_older_disk_only_with_consent)
{
    struct command attach;

    fixture_make_strict(&fixture);
    run_with_data_on(SHARING);
    detach_data();
    run_other_on(SHARING);
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
    (void)suspect_rollback();
    assert_null(data()->vm);
    assert_done(fixture_vm_command(&fixture, COMMAND_LAUNCHED, OTHER_VM));
    attach = of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA);
    assert_refusal(attach, "wrong-state", "--accept-rollback");
    attach = of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA);
    attach.vm.accepts_rollback = true;
    assert_done(attach);
    assert_false(rollback_needs_consent(fixture.registry, fixture_vm(&fixture, OTHER_VM)));
}

TEST(a_stopped_vm_that_gets_an_older_disk_needs_consent_to_start)
{
    fixture_make_strict(&fixture);
    run_with_data_on(SHARING);
    detach_data();
    (void)suspect_rollback();
    assert_string_equal(start_by(FIXTURE_ALICE, true), "none");
    fixture_bring_up(&fixture, VM);
    stop_cleanly();
    assert_done(OF_DISK(COMMAND_DISK_ATTACHED, DATA));
    assert_string_equal(start_by(FIXTURE_ALICE, false), "wrong-state");
    assert_string_equal(start_by(FIXTURE_ALICE, true), "none");
}
