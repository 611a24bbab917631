/*
 * cpu-covert-channel (docs/reference/health-properties.md, ADR 111): for how long a guest's CPUs
 * run at a stretch, and whether those lengths have two separate peaks, as those of a sender's
 * zeroes and ones have.
 */
#ifndef TCCP_HEALTH_RUN_INTERVALS_H
#define TCCP_HEALTH_RUN_INTERVALS_H

#include "lib/health/finding.h"

#include <stdint.h>

enum {
    /* A shorter sleep ends no interval: it is a wait for one of QEMU's locks. */
    INTERVAL_PAUSE_MIN_NS = 300 * 1000,
    /* A shorter interval is not counted: every guest has those, for its timers and interrupts. */
    INTERVAL_LENGTH_MIN_NS = 750 * 1000,
    /* Each is 4.4 % wide, so 16 make a factor of two. They end at 367 ms. */
    INTERVAL_BIN_COUNT = 144,
    INTERVAL_COUNT_MIN = 40, /* for any verdict but unknown */
};

enum thread_switch {
    SWITCH_NONE,
    SWITCH_IN,        /* the thread gets a CPU of the host */
    SWITCH_PREEMPTED, /* it loses that, and wants to go on */
    SWITCH_ASLEEP,    /* it gives that up */
};

/* Of the thread of one CPU of a guest. All zeroes: nothing was seen. */
struct run_intervals {
    uint32_t bins[INTERVAL_BIN_COUNT + 1]; /* by length; the last has all that are too long */
    uint32_t disturbed_count; /* in no bin: others had more than a 16th of their time */
    uint64_t arrival_count;   /* of SWITCH_IN */
    enum thread_switch last;
    bool is_whole; /* the interval under way was seen from its beginning */
    uint64_t last_ns, begun_ns, waited_ns;
};

/* The thread's next switch. One that cannot follow the last costs the interval under way. */
void run_intervals_take(struct run_intervals *intervals, enum thread_switch kind, uint64_t at_ns);
/* Whether switches were missed, in a time in which the host has counted so many arrivals. */
bool run_intervals_have_gaps(const struct run_intervals *intervals, uint64_t arrival_count);

/* Each CPU by itself, and all together. Adds at most one finding: two-peaks, with their lengths as
 * its subject, or else the reason why two peaks cannot be ruled out. */
void run_intervals_judge(const struct run_intervals *cpus, unsigned cpu_count, bool have_gaps,
                         struct health_findings *findings);

#endif
