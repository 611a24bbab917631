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
