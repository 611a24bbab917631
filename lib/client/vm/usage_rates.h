/*
 * Turns a VM's counters into rates, for tables and graphs. Pure.
 *
 * A rate is an amount per second, or USAGE_UNKNOWN. A CPU rate of 1000 is one busy vCPU.
 */
#ifndef TCCP_CLIENT_USAGE_RATES_H
#define TCCP_CLIENT_USAGE_RATES_H

#include "lib/client/base/size_text.h"
#include "lib/protocol/console/vm_usage.h"

/* The rate between the sample `index`, which is at least 1, and the one before it. It is not known
 * if one of them lacks the counter, or if the counter has gone backwards. */
uint64_t usage_rate_at(const struct vm_usage *usage, enum usage_counter counter, size_t index);

struct usage_summary {
    uint64_t now, average, peak; /* rates: the latest, over all samples, and the highest */
    uint64_t total;              /* the latest value of the counter */
};
/* The average leaves out the times for which no rate is known. */
struct usage_summary usage_summarize(const struct vm_usage *usage, enum usage_counter counter);

/* The time from the first sample to the last. */
uint64_t usage_period_s(const struct vm_usage *usage);

/* "512B" or "1.5M". */
struct size_shown usage_size_show(uint64_t size);
/* "12.5%" of all vCPUs together, or "1.5M/s". What is not known is "-". */
struct size_shown usage_rate_show(const struct vm_usage *usage, enum usage_counter counter,
                                  uint64_t rate);
/* "42s", "4m12s" or "3h07m". */
struct size_shown usage_time_show(uint64_t time_s);

#endif
