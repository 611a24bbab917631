#include "nodeagent/qemu/run_watch.h"

#include "tests/support/base/test.h"

#define assert_condition(watch, name)                                                              \
    assert_int_equal(run_watch_condition(watch), TCCP__RUN_CONDITION__RUN_CONDITION_##name)

TEST(a_silent_qemu_is_asked_once_and_reported_until_it_answers)
{
    struct run_watch watch = {0};

    assert_true(run_watch_tick(&watch, false));
    for (unsigned i = 0; i < RUN_WATCH_SILENT_TICKS; i++) {
        assert_condition(&watch, NONE);
        assert_false(run_watch_tick(&watch, false));
    }
    assert_condition(&watch, QEMU_SILENT);
    run_watch_answer(&watch, "running");
    assert_condition(&watch, NONE);
    assert_true(run_watch_tick(&watch, false));
}

TEST(a_silent_disk_engine_is_blamed_before_the_qemu_that_waits_for_it)
{
    struct run_watch watch = {0};

    for (unsigned i = 0; i <= RUN_WATCH_SILENT_TICKS; i++) {
        (void)run_watch_tick(&watch, true);
    }
    assert_condition(&watch, DISK_SILENT);
    run_watch_answer(&watch, "running");
    (void)run_watch_tick(&watch, false);
    assert_condition(&watch, NONE);
}

TEST(only_an_internal_error_counts_as_halted)
{
    struct run_watch watch = {0};

    run_watch_answer(&watch, "internal-error");
    assert_condition(&watch, HALTED);
    run_watch_answer(&watch, "paused");
    assert_condition(&watch, NONE);
    run_watch_answer(&watch, NULL);
    assert_condition(&watch, NONE);
}
