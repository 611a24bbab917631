#include "lib/client/vm/usage_rates.h"

#include "lib/base/arithmetic.h"

#include <inttypes.h>
#include <stdio.h>

enum { SECOND_MS = 1000, MINUTE_S = 60, HOUR_S = 3600 };

/* JSON's readers, and the doubles below, are exact up to here. No real rate comes near it. */
#define RATE_MAX (UINT64_C(1) << 53)

static uint64_t rate_of(double amount, uint64_t span_ms)
{
    const double rate = amount * SECOND_MS / (double)span_ms + 0.5;

    return rate < (double)RATE_MAX ? (uint64_t)rate : RATE_MAX;
}

static uint64_t span_ms_at(const struct vm_usage *usage, size_t index)
{
    return usage->samples[index - 1].age_ms - usage->samples[index].age_ms;
}

static uint64_t amount_at(const struct vm_usage *usage, enum usage_counter counter, size_t index)
{
    const uint64_t before = usage->samples[index - 1].counters[counter];
    const uint64_t after = usage->samples[index].counters[counter];

    return after == USAGE_UNKNOWN || after < before ? USAGE_UNKNOWN : after - before;
}

uint64_t usage_rate_at(const struct vm_usage *usage, enum usage_counter counter, size_t index)
{
    const uint64_t amount = amount_at(usage, counter, index);

    return amount == USAGE_UNKNOWN ? amount : rate_of((double)amount, span_ms_at(usage, index));
}

struct usage_summary usage_summarize(const struct vm_usage *usage, enum usage_counter counter)
{
    struct usage_summary summary = {
        .now = USAGE_UNKNOWN, .total = usage->samples[usage->sample_count - 1].counters[counter]};
    uint64_t span_ms = 0;
    double amount = 0;

    for (size_t i = 1; i < usage->sample_count; i++) {
        summary.now = usage_rate_at(usage, counter, i);
        if (summary.now != USAGE_UNKNOWN) {
            summary.peak = max_u64(summary.peak, summary.now);
            amount += (double)amount_at(usage, counter, i);
            span_ms += span_ms_at(usage, i);
        }
    }
    summary.average = span_ms > 0 ? rate_of(amount, span_ms) : USAGE_UNKNOWN;
    summary.peak = span_ms > 0 ? summary.peak : USAGE_UNKNOWN;
    return summary;
}

uint64_t usage_period_s(const struct vm_usage *usage)
{
    return (usage->samples[0].age_ms - usage->samples[usage->sample_count - 1].age_ms) / SECOND_MS;
}

struct size_shown usage_size_show(uint64_t size)
{
    struct size_shown shown = size_show_rounded(size);

    if (size < 1024) {
        (void)snprintf(shown.text, sizeof shown.text, "%" PRIu64 "B", size);
    }
    return shown;
}

struct size_shown usage_rate_show(const struct vm_usage *usage, enum usage_counter counter,
                                  uint64_t rate)
{
    struct size_shown shown = {"-"};

    if (rate == USAGE_UNKNOWN) {
        return shown;
    }
    if (counter != USAGE_CPU_MS) {
        (void)snprintf(shown.text, sizeof shown.text, "%.20s/s", usage_size_show(rate).text);
    } else if (usage->vcpu_count > 0) {
        /* The kernel adds up a running thread's time in steps, so a rate can be slightly too high.
         */
        const uint64_t permille = min_u64(rate / usage->vcpu_count, SECOND_MS);

        (void)snprintf(shown.text, sizeof shown.text, "%.1f%%", (double)permille / 10);
    }
    return shown;
}

struct size_shown usage_time_show(uint64_t time_s)
{
    const unsigned minutes = (unsigned)(time_s % HOUR_S / MINUTE_S),
                   seconds = (unsigned)(time_s % MINUTE_S);
    struct size_shown shown;

    if (time_s >= HOUR_S) {
        (void)snprintf(shown.text, sizeof shown.text, "%" PRIu64 "h%02um", time_s / HOUR_S,
                       minutes);
    } else if (minutes > 0) {
        (void)snprintf(shown.text, sizeof shown.text, "%um%02us", minutes, seconds);
    } else {
        (void)snprintf(shown.text, sizeof shown.text, "%us", seconds);
    }
    return shown;
}
