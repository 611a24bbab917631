/*
 * Durations, counted in fixed buckets. The counts travel without their bounds (MetricHistogram in
 * proto/admin.proto), so the bounds must never change.
 */
#ifndef TCCP_BASE_HISTOGRAM_H
#define TCCP_BASE_HISTOGRAM_H

#include <stdint.h>

enum { HISTOGRAM_BUCKET_COUNT = 20 };

struct histogram {
    uint64_t counts[HISTOGRAM_BUCKET_COUNT];
    uint64_t sum_us;
};

/* The longest duration that the bucket counts. The last bucket has no bound. */
static inline uint64_t histogram_bound_us(unsigned bucket)
{
    static const uint64_t bounds[HISTOGRAM_BUCKET_COUNT] = {
        250,      500,      1000,     2500,      5000,       10000,     25000,
        50000,    100000,   250000,   500000,    1000000,    2500000,   5000000,
        10000000, 30000000, 60000000, 300000000, 1800000000, UINT64_MAX};

    return bounds[bucket];
}

static inline void histogram_add(struct histogram *histogram, uint64_t duration_us)
{
    unsigned bucket = 0;

    while (bucket + 1 < HISTOGRAM_BUCKET_COUNT && duration_us > histogram_bound_us(bucket)) {
        bucket++;
    }
    histogram->counts[bucket]++;
    histogram->sum_us += duration_us;
}

#endif
