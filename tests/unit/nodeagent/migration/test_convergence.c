/* The controller against a model of QEMU's passes and throttle, for many guests and links. */
#include "tests/support/base/test.h"

#include "lib/base/arithmetic.h"
#include "nodeagent/migration/convergence.h"

#define MEGABYTE UINT64_C(1000000)
enum { TICK_MS = 10, PATIENCE_MS = 3600 * 1000 };

struct workload {
    uint64_t hot_mb, write_mb_per_s, link_mb_per_s;
    uint32_t max_pause_ms;
    bool ignores_throttle; /* as when a device writes the memory */
};

struct modelled_qemu {
    struct transfer_sample sample;
    uint64_t dirty_size, period_ms;
    unsigned busy_periods;
};

static void qemu_tick(struct modelled_qemu *qemu, const struct workload *load,
                      unsigned throttle_percent, uint64_t now_ms)
{
    struct transfer_sample *sample = &qemu->sample;
    const uint64_t share = load->ignores_throttle ? 100 : 100 - sample->throttle_percent;
    const uint64_t sent = min_u64(sample->remaining_size, load->link_mb_per_s * 1000 * TICK_MS);

    qemu->dirty_size = min_u64(load->hot_mb * MEGABYTE,
                               qemu->dirty_size + load->write_mb_per_s * 10 * share * TICK_MS);
    sample->remaining_size -= sent;
    sample->sent_size += sent;
    sample->copied_size += sent;
    if (sample->remaining_size > 0) {
        return;
    }
    sample->pass++;
    sample->remaining_size = qemu->dirty_size;
    qemu->dirty_size = 0;
    if (now_ms > qemu->period_ms + 1000) {
        qemu->period_ms = now_ms;
        if (load->write_mb_per_s * share > load->link_mb_per_s * 50 &&
            ++qemu->busy_periods % 2 == 0) {
            sample->throttle_percent = throttle_percent;
        }
    }
}

/* Runs a migration to its verdict, and checks the invariants on the way. */
static enum convergence_verdict migrate(const struct workload *load, struct convergence *ret_end)
{
    struct modelled_qemu qemu = {.sample = {.pass = 1, .remaining_size = 1000 * MEGABYTE}};
    enum convergence_verdict verdict = CONVERGENCE_COPY;

    convergence_start(ret_end, load->max_pause_ms, 0);
    for (uint64_t now_ms = TICK_MS; verdict == CONVERGENCE_COPY || verdict == CONVERGENCE_THROTTLE;
         now_ms += TICK_MS) {
        const struct convergence_limits before = ret_end->limits;

        assert_true(now_ms < PATIENCE_MS);
        qemu_tick(&qemu, load, before.throttle_percent, now_ms);
        verdict = convergence_decide(ret_end, &qemu.sample, now_ms);
        assert_in_range(ret_end->limits.pause_ms, before.pause_ms, load->max_pause_ms);
        assert_in_range(ret_end->limits.throttle_percent, before.throttle_percent, 99);
        assert_true(10 * before.throttle_percent / (100 - before.throttle_percent) <=
                    load->max_pause_ms);
    }
    if (verdict == CONVERGENCE_PAUSE) {
        assert_true(qemu.sample.remaining_size + qemu.dirty_size <=
                    load->link_mb_per_s * 1000 * ret_end->limits.pause_ms);
    }
    return verdict;
}

TEST(a_guest_that_the_link_keeps_up_with_is_not_throttled)
{
    struct convergence end;

    assert_int_equal(migrate(&(struct workload){500, 30, 100, 2000, false}, &end),
                     CONVERGENCE_PAUSE);
    assert_int_equal(end.sample.throttle_percent, 0);
    assert_int_equal(end.limits.pause_ms, 300);
    assert_in_range(end.bytes_per_s, 98 * MEGABYTE, 100 * MEGABYTE);
}

TEST(the_pause_is_put_off_only_while_a_throttle_shrinks_the_passes)
{
    struct convergence end;

    assert_int_equal(migrate(&(struct workload){500, 300, 100, 2000, false}, &end),
                     CONVERGENCE_PAUSE);
    assert_in_range(end.needed_pause_ms, 0, 60);
    /* This guest rewrites the same 40 MB in every pass. */
    assert_int_equal(migrate(&(struct workload){40, 1000, 100, 2000, true}, &end),
                     CONVERGENCE_PAUSE);
    assert_int_equal(end.limits.pause_ms, 600);
}

TEST(a_busy_guest_is_throttled_no_more_than_it_needs)
{
    struct convergence end;

    assert_int_equal(migrate(&(struct workload){500, 300, 100, 2000, false}, &end),
                     CONVERGENCE_PAUSE);
    assert_int_equal(end.sample.throttle_percent, 80);
    assert_int_equal(end.limits.pause_ms, 300);
}

TEST(where_the_throttle_does_not_help_the_bound_decides)
{
    struct workload load = {500, 300, 100, 2000, true};
    struct convergence end;

    assert_int_equal(migrate(&load, &end), CONVERGENCE_TOO_BUSY);
    /* The pause that the failure names is enough. */
    load.max_pause_ms = (uint32_t)end.needed_pause_ms;
    assert_int_equal(migrate(&load, &end), CONVERGENCE_PAUSE);
}

TEST(a_dead_link_is_not_blamed_on_the_guest)
{
    struct convergence end;

    assert_int_equal(migrate(&(struct workload){500, 300, 0, 2000, false}, &end),
                     CONVERGENCE_STALLED);
}

TEST(the_end_of_a_long_pass_is_not_taken_for_a_short_pass)
{
    const struct transfer_sample samples[] = {
        {.pass = 2, .remaining_size = 9000, .copied_size = 9000, .sent_size = 9000},
        {.pass = 2, .remaining_size = 10, .copied_size = 17990, .sent_size = 17990},
        /* The agent was held up, and sees this pass only at its end. */
        {.pass = 3, .remaining_size = 10, .copied_size = 26990, .sent_size = 26990},
        /* This pass is short, but the one before is still in the socket. */
        {.pass = 4, .copied_size = 27000, .sent_size = 27000, .queued_size = 2000},
    };
    struct convergence convergence;

    convergence_start(&convergence, 2000, 0);
    for (size_t i = 0; i < ARRAY_SIZE(samples); i++) {
        assert_int_equal(convergence_decide(&convergence, &samples[i], samples[i].sent_size),
                         CONVERGENCE_COPY);
    }
}

TEST(every_migration_ends_and_none_fails_that_the_limits_allow)
{
    for (uint32_t pause_ms = 50; pause_ms <= 60000; pause_ms *= 4) {
        for (uint64_t hot_mb = 1; hot_mb <= 1000; hot_mb *= 10) {
            for (uint64_t rate = 10; rate < 50000; rate = rate * 3 / 2) {
                const struct workload load = {hot_mb, rate, 100, pause_ms, false};
                struct convergence end;

                if (migrate(&load, &end) != CONVERGENCE_PAUSE) {
                    assert_int_equal(end.limits.pause_ms, pause_ms);
                    assert_true(end.needed_pause_ms > pause_ms);
                    assert_true(rate * (100 - end.limits.throttle_percent) >
                                load.link_mb_per_s * 80);
                }
            }
        }
    }
}
