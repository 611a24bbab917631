/* What is done about a guest's power, against a QEMU that is a few variables. */
#include "tests/support/base/test.h"

#include "nodeagent/qemu/power_steps.h"

#include <string.h>

enum { GRACE_MS = 60000 };

struct bench {
    struct power_state power;
    uint64_t now_ms;
    bool is_held;
    /* QEMU */
    const char *run_state;
    bool pauses, has_ended, fails;
    char steps[256];
};

static struct bench bench_new(void)
{
    return (struct bench){.now_ms = 1000, .run_state = "running"};
}

static bool is_in(const struct bench *bench, const char *run_state)
{
    return strcmp(bench->run_state, run_state) == 0;
}

static void qemu_answer(struct bench *bench, enum power_step command)
{
    bool succeeds = !bench->fails && !(command == POWER_CONTINUE && is_in(bench, "shutdown"));

    if (succeeds && (command == POWER_PAUSE_AT_SHUTDOWN || command == POWER_END_AT_SHUTDOWN)) {
        bench->pauses = command == POWER_PAUSE_AT_SHUTDOWN;
    } else if (succeeds && command == POWER_RESET && !is_in(bench, "running")) {
        bench->run_state = "prelaunch";
    } else if (succeeds && command == POWER_CONTINUE) {
        bench->run_state = "running";
    }
    power_state_answer(&bench->power, succeeds, bench->run_state, bench->now_ms);
}

static void guest_shut_down(struct bench *bench)
{
    bench->has_ended = !bench->pauses;
    bench->run_state = bench->pauses ? "shutdown" : bench->run_state;
    power_state_event(&bench->power, "SHUTDOWN");
}

/* A letter for each of at most `count` steps in so long. */
static const char *run_some(struct bench *bench, uint64_t time_ms, size_t count)
{
    static const char letters[] = {[POWER_LOOK] = '?',
                                   [POWER_PAUSE_AT_SHUTDOWN] = 'p',
                                   [POWER_END_AT_SHUTDOWN] = 'e',
                                   [POWER_PRESS] = 'b',
                                   [POWER_RESET] = 'r',
                                   [POWER_CONTINUE] = 'c',
                                   [POWER_TELL_REBOOTED] = 'R',
                                   [POWER_TELL_STOP_DUE] = 'S',
                                   [POWER_TELL_PANIC] = 'P'};
    const uint64_t until_ms = bench->now_ms + time_ms;
    size_t used = 0;

    memset(bench->steps, 0, sizeof bench->steps);
    while (used < count) {
        const enum power_step step =
            power_state_step(&bench->power, !bench->is_held, bench->now_ms);
        const uint64_t next_ms = power_state_next_ms(&bench->power, bench->now_ms);

        if (step != POWER_WAIT) {
            bench->steps[used++] = letters[step];
            if (step < POWER_TELL_REBOOTED) {
                qemu_answer(bench, step);
            }
        } else if (next_ms <= until_ms) {
            assert_true(next_ms > bench->now_ms);
            bench->now_ms = next_ms;
        } else {
            bench->now_ms = until_ms;
            break;
        }
    }
    return bench->steps;
}

static const char *run(struct bench *bench, uint64_t time_ms)
{
    return run_some(bench, time_ms, sizeof bench->steps - 1);
}

TEST(a_guest_that_may_not_run_is_neither_pressed_nor_reset_nor_resumed)
{
    for (size_t before = 0; before < 2; before++) {
        struct bench bench = bench_new();

        power_state_reboot(&bench.power, 0, bench.now_ms);
        (void)run_some(&bench, 0, before);
        bench.is_held = true;
        assert_string_equal(run(&bench, GRACE_MS), "");
        bench.is_held = false;
        assert_non_null(strstr(run(&bench, POWER_RETRY_MS), "cR"));
    }
}

TEST(a_stop_presses_again_and_again_and_is_due_once)
{
    struct bench bench = bench_new();

    assert_int_equal(power_state_next_ms(&bench.power, bench.now_ms), UINT64_MAX);
    power_state_stop(&bench.power, 3 * POWER_PRESS_MS, bench.now_ms);
    assert_string_equal(run(&bench, 3 * POWER_PRESS_MS - 1), "bbb");
    assert_string_equal(run(&bench, 1), "S");
    power_state_stop(&bench.power, 0, bench.now_ms);
    power_state_reboot(&bench.power, 0, bench.now_ms);
    assert_string_equal(run(&bench, GRACE_MS), "");
}

TEST(a_grace_only_gets_shorter)
{
    struct bench bench = bench_new();

    power_state_stop(&bench.power, UINT64_MAX, bench.now_ms);
    assert_string_equal(run(&bench, 0), "b");
    power_state_stop(&bench.power, 100, bench.now_ms);
    power_state_stop(&bench.power, GRACE_MS, bench.now_ms);
    assert_string_equal(run(&bench, 99), "");
    assert_string_equal(run(&bench, 1), "S");
}

TEST(an_extension_gives_the_shortest_grace_period_again)
{
    struct bench bench = bench_new();

    power_state_stop(&bench.power, GRACE_MS, bench.now_ms);
    power_state_stop(&bench.power, 100, bench.now_ms);
    assert_string_equal(run(&bench, 99), "b");
    power_state_extend(&bench.power, bench.now_ms);
    power_state_stop(&bench.power, GRACE_MS, bench.now_ms);
    assert_string_equal(run(&bench, 99), "");
    assert_string_equal(run(&bench, 1), "S");
}

TEST(a_forced_reboot_is_never_extended)
{
    struct bench bench = bench_new();

    power_state_reboot(&bench.power, GRACE_MS, bench.now_ms);
    power_state_reboot(&bench.power, 0, bench.now_ms);
    power_state_extend(&bench.power, bench.now_ms);
    assert_non_null(strstr(run(&bench, 0), "cR"));
}

TEST(a_stop_is_due_though_qemu_never_answers_or_the_guest_is_held)
{
    struct bench silent = bench_new(), held = bench_new();

    power_state_stop(&silent.power, GRACE_MS, silent.now_ms);
    assert_int_equal(power_state_step(&silent.power, true, silent.now_ms), POWER_PRESS);
    assert_string_equal(run(&silent, GRACE_MS), "S");
    held.is_held = true;
    power_state_stop(&held.power, GRACE_MS, held.now_ms);
    assert_string_equal(run(&held, GRACE_MS), "S");
}

TEST(a_reboot_resets_the_guest_when_it_is_down_and_leaves_qemu_as_it_was)
{
    struct bench bench = bench_new();

    power_state_reboot(&bench.power, GRACE_MS, bench.now_ms);
    assert_string_equal(run(&bench, POWER_PRESS_MS), "pbb");
    guest_shut_down(&bench);
    assert_string_equal(run(&bench, GRACE_MS), "recR");
    guest_shut_down(&bench);
    assert_true(bench.has_ended);
    assert_string_equal(run(&bench, GRACE_MS), "");
}

TEST(a_reboot_is_a_reset_when_its_grace_is_over_or_it_has_none)
{
    struct bench bench = bench_new();

    power_state_reboot(&bench.power, 0, bench.now_ms);
    assert_string_equal(run(&bench, 0), "rcR");
    power_state_reboot(&bench.power, 500, bench.now_ms);
    assert_string_equal(run(&bench, 499), "pb");
    assert_string_equal(run(&bench, 1), "recR");
}

TEST(a_stop_takes_the_place_of_a_reboot_at_each_of_its_steps)
{
    for (size_t before = 0; before <= 4; before++) {
        struct bench bench = bench_new();

        power_state_reboot(&bench.power, GRACE_MS, bench.now_ms);
        (void)run_some(&bench, 0, before < 2 ? before : 2);
        if (before >= 2) {
            guest_shut_down(&bench);
            (void)run_some(&bench, 0, before - 2);
        }
        power_state_stop(&bench.power, GRACE_MS, bench.now_ms);
        assert_string_equal(run(&bench, 0), before == 0 ? "b" : before == 1 ? "eb" : "S");
    }
}

TEST(a_command_that_fails_is_sent_again_after_a_while)
{
    for (size_t before = 0; before < 3; before++) {
        struct bench bench = bench_new();

        power_state_reboot(&bench.power, GRACE_MS, bench.now_ms);
        (void)run(&bench, 0);
        guest_shut_down(&bench);
        (void)run_some(&bench, 0, before);
        bench.fails = true;
        assert_int_equal(strlen(run(&bench, 2 * POWER_RETRY_MS)), 3);
        bench.fails = false;
        assert_non_null(strstr(run(&bench, POWER_RETRY_MS), "cR"));
        assert_true(is_in(&bench, "running") && !bench.pauses);
    }
}

TEST(a_new_agent_ends_a_reboot_whether_the_guest_is_down_already_or_not)
{
    for (int is_down = 0; is_down <= 1; is_down++) {
        struct bench bench = bench_new();

        bench.pauses = true;
        bench.run_state = is_down ? "shutdown" : "running";
        power_state_inherit(&bench.power, bench.now_ms);
        if (!is_down) {
            assert_string_equal(run(&bench, POWER_INHERIT_MS - 1), "?");
            guest_shut_down(&bench);
        }
        assert_string_equal(run(&bench, GRACE_MS), "?recR");
    }
}

TEST(a_pause_that_was_left_over_does_not_turn_a_later_poweroff_into_a_reboot)
{
    struct bench bench = bench_new();

    bench.pauses = true;
    power_state_inherit(&bench.power, bench.now_ms);
    assert_string_equal(run(&bench, POWER_INHERIT_MS), "?e");
    guest_shut_down(&bench);
    assert_true(bench.has_ended);
}

TEST(a_new_agent_that_stops_a_guest_has_qemu_end_with_it)
{
    struct bench bench = bench_new();

    bench.pauses = true;
    power_state_inherit(&bench.power, bench.now_ms);
    power_state_stop(&bench.power, GRACE_MS, bench.now_ms);
    assert_string_equal(run(&bench, 0), "?eb");
}

TEST(of_many_panics_the_first_and_the_last_are_told)
{
    struct bench bench = bench_new();

    power_state_event(&bench.power, "RESET");
    assert_string_equal(run(&bench, 0), "");
    for (unsigned i = 0; i < 10; i++) {
        power_state_event(&bench.power, i ? "GUEST_CRASHLOADED" : "GUEST_PANICKED");
        assert_string_equal(run(&bench, 1), i ? "" : "P");
    }
    assert_string_equal(run(&bench, GRACE_MS), "P");
}
