#include "tests/support/base/test.h"

#include "nodeagent/health/host_threads.h"

#include <fcntl.h>
#include <unistd.h>

#define STATUS_HEAD "Name:\tx\\nTracerPid:\t0\nState:\tR (running)\n"

static enum status parse(const char *status, const char *schedstat, struct thread_facts *ret_facts)
{
    return thread_facts_parse(view_string(status), view_string(schedstat), ret_facts);
}

TEST(what_is_missing_or_too_large_is_malformed)
{
    struct thread_facts facts;

    assert_status(parse(STATUS_HEAD "NSpid:\t5\n", "1 2 3\n", &facts), STATUS_MALFORMED);
    assert_status(parse(STATUS_HEAD "TracerPid:\t0\nNSpid:\t5\n", "1\n", &facts), STATUS_MALFORMED);
    assert_status(
        parse(STATUS_HEAD "TracerPid:\t0\nNSpid:\t5\n", "1 99999999999999999999 3\n", &facts),
        STATUS_MALFORMED);
}

TEST(a_thread_goes_by_its_innermost_id_and_cannot_hide_a_tracer_by_its_name)
{
    struct thread_facts facts;

    assert_ok(parse(STATUS_HEAD "TracerPid:\t77\nNSpid:\t4711\t5\n", "10 20 3\n", &facts));
    assert_true(facts.is_traced && facts.is_runnable);
    assert_true(facts.inner_id == 5 && facts.run_ns == 10 && facts.wait_ns == 20);
    assert_true(facts.outer_id == 4711 && facts.arrival_count == 3);
}

TEST(a_cpu_whose_thread_is_not_there_is_not_taken_for_an_idle_one)
{
    const int fd = open("/proc/self/task", O_PATH | O_CLOEXEC);
    const uint64_t ids[] = {(uint64_t)gettid(), 0};
    struct host_threads threads;

    assert_ok(host_threads_read(fd, ids, 1, &threads));
    assert_true(threads.cpus[0].is_runnable);
    assert_status(host_threads_read(fd, ids, 2, &threads), STATUS_NOT_FOUND);
    (void)close(fd);
}

/* Of two CPUs over a second; the second is idle. */
static uint32_t percent(uint64_t run_ms, uint64_t wait_ms, bool is_runnable)
{
    const struct host_threads before = {1000, false, 2, {{1, false, is_runnable, 5, 5, 0, 0}}};
    struct host_threads after = before;

    after.at_ms += 1000;
    after.cpus[0].run_ns += run_ms * 1000000;
    after.cpus[0].wait_ns += wait_ms * 1000000;
    return host_threads_cpu_percent(&before, &after);
}

TEST(a_guest_is_starved_if_any_one_cpu_waits_for_most_of_the_time)
{
    const struct host_threads before = {.at_ms = 1000, .cpu_count = 2};
    struct host_threads after = {.at_ms = 2000, .cpu_count = 2};

    assert_false(host_threads_are_starved(&before, &after));
    after.cpus[0] = after.cpus[1] = (struct thread_facts){.run_ns = 1, .wait_ns = 400000000};
    assert_false(host_threads_are_starved(&before, &after));
    after.cpus[0].wait_ns = 0;
    after.cpus[1].wait_ns = 600000000;
    assert_true(host_threads_are_starved(&before, &after));
}

TEST(only_cpus_that_wait_are_starved)
{
    assert_int_equal(percent(0, 0, false), 100);
    assert_int_equal(percent(3, 9, false), 100);
    assert_int_equal(percent(1000, 0, true), 100);
    assert_int_equal(percent(250, 750, true), 25);
    assert_int_equal(percent(100, 100, false), 50);
    /* It has waited all the time, and still does. */
    assert_int_equal(percent(0, 0, true), 0);
}
