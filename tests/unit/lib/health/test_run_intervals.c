/* From a thread's switches to intervals, and from those to a finding. */
#include "tests/support/base/test.h"

#include "lib/health/finding_names.h"
#include "lib/health/run_intervals.h"

#include <string.h>

static struct run_intervals cpus[2];
static struct health_findings findings;

static void after(unsigned cpu, uint64_t passed_us, enum thread_switch kind)
{
    run_intervals_take(&cpus[cpu], kind, cpus[cpu].last_ns + passed_us * 1000);
}

/* Both have just woken. */
static int start(UNUSED void **state)
{
    memset(cpus, 0, sizeof cpus);
    for (unsigned cpu = 0; cpu < ARRAY_SIZE(cpus); cpu++) {
        after(cpu, 1, SWITCH_IN);
        after(cpu, 1, SWITCH_ASLEEP);
        after(cpu, 1000, SWITCH_IN);
    }
    return 0;
}

TESTS_HAVE(.before_each = start);

/* So many intervals, in the midst of each of which the thread is away for a while. */
static void run_broken(unsigned cpu, unsigned count, uint64_t length_us, enum thread_switch away,
                       uint64_t away_us)
{
    while (count-- > 0) {
        after(cpu, 100, away);
        after(cpu, away_us, SWITCH_IN);
        after(cpu, length_us - away_us - 100, SWITCH_ASLEEP);
        after(cpu, INTERVAL_PAUSE_MIN_NS / 1000, SWITCH_IN);
    }
}

static void run(unsigned cpu, unsigned count, uint64_t length_us)
{
    run_broken(cpu, count, length_us, SWITCH_ASLEEP, 0);
}

/* From 1 to 50 ms, evenly. */
static void work(unsigned cpu, unsigned count)
{
    for (uint64_t i = 0, length_us = 1000; i < count; i++) {
        run(cpu, 1, length_us);
        length_us = length_us > 50000 ? 1000 : length_us * 21 / 20;
    }
}

/* It leaves the CPUs as they were at first. */
static void assert_judged(const char *names)
{
    findings = (struct health_findings){0};
    run_intervals_judge(cpus, ARRAY_SIZE(cpus), false, &findings);
    assert_string_equal(finding_names_of(&findings).text, names);
    (void)start(NULL);
}

TEST(two_lengths_are_named_with_their_cpu_whatever_another_does)
{
    work(0, 1000);
    run(1, 20, 5000);
    run(1, 20, 15000);
    assert_judged("two-peaks");
    assert_string_equal(findings.items[0].subject, "5.1 ms and 14.9 ms, on CPU 1");
}

TEST(a_sender_does_not_hide_by_a_cpu_for_each_length)
{
    run(0, 50, 5000);
    run(1, 50, 15000);
    assert_judged("two-peaks");
    assert_string_equal(findings.items[0].subject, "5.1 ms and 14.9 ms, on its CPUs together");
}

TEST(too_few_intervals_are_neither_healthy_nor_accused)
{
    assert_judged("few-intervals");
    run(0, 20, 5000);
    run(0, 19, 15000);
    run(0, 1000, 700);
    assert_judged("few-intervals");
    work(0, 20);
    work(1, 20);
    assert_judged("");
}

TEST(one_length_and_lengths_without_a_valley_are_healthy)
{
    run(0, 100, 5000);
    assert_judged("");
    run(0, 100, 5000);
    run(0, 100, 5400);
    assert_judged("");
    for (uint64_t length_us = 5000; length_us < 8000; length_us += 10) {
        run(0, 1, length_us);
    }
    run(0, 100, 5000);
    run(0, 100, 8000);
    assert_judged("");
}

TEST(peaks_have_a_tenth_each_and_the_fewer_intervals_the_more_of_them_together)
{
    static const struct {
        unsigned first, second, others;
        const char *names;
    } cases[] = {
        {180, 20, 0, "two-peaks"}, {181, 20, 0, ""}, {32, 8, 0, "two-peaks"},   {33, 7, 0, ""},
        {15, 15, 10, "two-peaks"}, {15, 15, 11, ""}, {16, 16, 48, "two-peaks"}, {16, 16, 49, ""},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        run(0, cases[i].first, 5000);
        run(0, cases[i].second, 15000);
        run(0, cases[i].others, 400000);
        assert_judged(cases[i].names);
    }
}

TEST(blurred_peaks_need_three_quarters)
{
    for (unsigned others = 40; others <= 41; others++) {
        for (uint64_t i = 0; i < 60; i++) {
            run(0, 1, 5000 + 25 * i);
            run(0, 1, 15000 + 75 * i);
        }
        run(0, others, 400000);
        assert_judged(others == 40 ? "two-peaks" : "");
    }
}

TEST(neither_a_wait_for_a_lock_nor_a_short_preemption_ends_an_interval)
{
    run_broken(0, 20, 5000, SWITCH_ASLEEP, 299);
    run_broken(0, 20, 16000, SWITCH_PREEMPTED, 1000);
    assert_judged("two-peaks");
}

TEST(another_load_can_neither_make_a_second_peak_nor_hide_one)
{
    /* Work of 5 ms that waits for 10 half of the time; or a sender whose ones are disturbed. */
    run(0, 100, 5000);
    run_broken(0, 100, 15000, SWITCH_PREEMPTED, 10000);
    assert_judged("cpus-contended");
    work(1, 1000);
    run(0, 180, 5000);
    run_broken(0, 20, 16000, SWITCH_PREEMPTED, 1001);
    assert_judged("cpus-contended");
    run_broken(0, 100, 15000, SWITCH_PREEMPTED, 10000);
    assert_judged("cpus-contended");
}

TEST(what_is_left_undisturbed_may_tell_enough)
{
    work(0, 240);
    run_broken(0, 60, 15000, SWITCH_PREEMPTED, 10000);
    assert_judged("");
    run(0, 20, 5000);
    run(0, 20, 15000);
    run_broken(0, 200, 15000, SWITCH_PREEMPTED, 10000);
    assert_judged("two-peaks");
}

TEST(a_switch_that_cannot_follow_the_last_costs_its_interval)
{
    run(0, 39, 5000);
    after(0, 5000, SWITCH_IN);
    run(0, 1, 5000);
    after(0, 5000, SWITCH_ASLEEP);
    after(0, 5000, SWITCH_ASLEEP);
    after(0, 5000, SWITCH_IN);
    run_intervals_take(&cpus[0], SWITCH_ASLEEP, 7);
    after(0, 5000, SWITCH_IN);
    assert_judged("few-intervals");
}

TEST(with_gaps_nothing_is_said)
{
    run(0, 100, 5000);
    run(0, 100, 15000);
    assert_int_equal(cpus[0].arrival_count, 402);
    assert_false(run_intervals_have_gaps(&cpus[0], 407));
    assert_true(run_intervals_have_gaps(&cpus[0], 408));
    findings = (struct health_findings){0};
    run_intervals_judge(cpus, 1, true, &findings);
    assert_string_equal(finding_names_of(&findings).text, "switches-lost");
}
