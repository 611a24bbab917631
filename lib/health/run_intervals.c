#include "lib/health/run_intervals.h"

#include "lib/base/arithmetic.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    DISTURBED_ONE_IN = 16,
    PEAK_PERCENT_MIN = 10, /* of all intervals, in each peak */
    VALLEY_ONE_IN = 8,     /* of the smaller peak, at most */
    MISSED_ONE_IN = 100,
};

/* What counts as two peaks. Sharp ones need not have most of the intervals: on a busy host a third
 * of a sender's are cut in two, by a long wait for one of QEMU's locks. */
static const struct peak_shape {
    unsigned width;       /* of each, in bins */
    unsigned count_min;   /* in each */
    unsigned percent_min; /* of all intervals, in the two together */
} shapes[] = {{2, 16, 40}, {2, 8, 75}, {4, 8, 75}, {8, 8, 75}};

static uint64_t bin_end_ns(uint64_t start_ns)
{
    return start_ns * 1069 / 1024;
}

/* --- measuring --- */

static void interval_count(struct run_intervals *intervals)
{
    const uint64_t length_ns = intervals->last_ns - intervals->begun_ns;
    unsigned bin = 0;

    if (length_ns - intervals->waited_ns < INTERVAL_LENGTH_MIN_NS) {
        return;
    }
    if (intervals->waited_ns > length_ns / DISTURBED_ONE_IN) {
        intervals->disturbed_count++;
        return;
    }
    for (uint64_t end_ns = bin_end_ns(INTERVAL_LENGTH_MIN_NS);
         bin < INTERVAL_BIN_COUNT && length_ns >= end_ns; end_ns = bin_end_ns(end_ns)) {
        bin++;
    }
    intervals->bins[bin]++;
}

void run_intervals_take(struct run_intervals *intervals, enum thread_switch kind, uint64_t at_ns)
{
    const uint64_t since_ns = at_ns - intervals->last_ns;

    if (at_ns < intervals->last_ns || (kind == SWITCH_IN) == (intervals->last == SWITCH_IN)) {
        intervals->is_whole = false;
    } else if (intervals->last == SWITCH_PREEMPTED) {
        intervals->waited_ns += since_ns;
    } else if (intervals->last == SWITCH_ASLEEP && since_ns >= INTERVAL_PAUSE_MIN_NS) {
        if (intervals->is_whole) {
            interval_count(intervals);
        }
        intervals->is_whole = true;
        intervals->begun_ns = at_ns;
        intervals->waited_ns = 0;
    }
    intervals->arrival_count += kind == SWITCH_IN;
    intervals->last = kind;
    intervals->last_ns = at_ns;
}

bool run_intervals_have_gaps(const struct run_intervals *intervals, uint64_t arrival_count)
{
    /* The host counts an arrival just before it records it. */
    return intervals->arrival_count + 1 < arrival_count - arrival_count / MISSED_ONE_IN;
}

/* --- judging --- */

struct tally {
    uint64_t below[INTERVAL_BIN_COUNT + 1]; /* how many the bins before this one hold */
    uint64_t count;                         /* with those that are too long */
    uint64_t disturbed_count;
};

struct peaks {
    unsigned width, first, second; /* in bins */
};

static struct tally tally_of(const struct run_intervals *cpus, unsigned cpu_count)
{
    struct tally tally = {0};

    for (unsigned bin = 0; bin <= INTERVAL_BIN_COUNT; bin++) {
        tally.below[bin] = tally.count;
        for (unsigned i = 0; i < cpu_count; i++) {
            tally.count += cpus[i].bins[bin];
        }
    }
    for (unsigned i = 0; i < cpu_count; i++) {
        tally.disturbed_count += cpus[i].disturbed_count;
    }
    return tally;
}

static uint64_t held(const struct tally *tally, unsigned bin, unsigned width)
{
    return tally->below[bin + width] - tally->below[bin];
}

/* unseen_count: so many more intervals may be in either peak. */
static bool are_separate(const struct peak_shape *shape, uint64_t first, uint64_t second,
                         uint64_t valley, uint64_t count, uint64_t unseen_count)
{
    const uint64_t both = first + second + unseen_count, all = count + unseen_count;
    const uint64_t lesser = min_u64(min_u64(first, second) + unseen_count, both / 2);

    return both * 100 >= all * shape->percent_min && lesser * 100 >= all * PEAK_PERCENT_MIN &&
           lesser >= shape->count_min && valley * VALLEY_ONE_IN <= lesser;
}

/* Two ranges of one width, and the emptiest such range between them as the valley. */
static bool peaks_find(const struct tally *tally, uint64_t unseen_count, struct peaks *ret_peaks)
{
    if (tally->count + unseen_count < INTERVAL_COUNT_MIN) {
        return false;
    }
    for (const struct peak_shape *shape = shapes; shape < shapes + ARRAY_SIZE(shapes); shape++) {
        const unsigned width = shape->width;

        for (unsigned first = 0; first + 3 * width <= INTERVAL_BIN_COUNT; first++) {
            uint64_t valley = UINT64_MAX;

            for (unsigned second = first + 2 * width; second + width <= INTERVAL_BIN_COUNT;
                 second++) {
                valley = min_u64(valley, held(tally, second - width, width));
                if (are_separate(shape, held(tally, first, width), held(tally, second, width),
                                 valley, tally->count, unseen_count)) {
                    *ret_peaks = (struct peaks){width, first, second};
                    return true;
                }
            }
        }
    }
    return false;
}

/* The middle of a peak's fullest bin, in tenths of a millisecond. */
static uint64_t peak_length(const struct tally *tally, unsigned first, unsigned width)
{
    uint64_t start_ns = INTERVAL_LENGTH_MIN_NS;
    unsigned fullest = first;

    for (unsigned bin = first; bin < first + width; bin++) {
        fullest = held(tally, bin, 1) > held(tally, fullest, 1) ? bin : fullest;
    }
    for (unsigned bin = 0; bin < fullest; bin++) {
        start_ns = bin_end_ns(start_ns);
    }
    return ((start_ns + bin_end_ns(start_ns)) / 2 + 50000) / 100000;
}

static bool peaks_report(const struct tally *tally, const char *where,
                         struct health_findings *findings)
{
    char subject[HEALTH_SUBJECT_LENGTH_MAX + 1];
    uint64_t first, second;
    struct peaks peaks;

    if (!peaks_find(tally, 0, &peaks)) {
        return false;
    }
    first = peak_length(tally, peaks.first, peaks.width);
    second = peak_length(tally, peaks.second, peaks.width);
    (void)snprintf(subject, sizeof subject, "%" PRIu64 ".%u ms and %" PRIu64 ".%u ms, on %s",
                   first / 10, (unsigned)(first % 10), second / 10, (unsigned)(second % 10), where);
    health_findings_add(findings, FOUND_TWO_PEAKS, subject);
    return true;
}

/* Long intervals are disturbed more often than short ones, so a whole peak can be among them. */
static bool may_hide_peaks(const struct tally *tally)
{
    struct peaks peaks;

    return peaks_find(tally, tally->disturbed_count, &peaks);
}

void run_intervals_judge(const struct run_intervals *cpus, unsigned cpu_count, bool have_gaps,
                         struct health_findings *findings)
{
    const struct tally all = tally_of(cpus, cpu_count);
    bool is_contended = may_hide_peaks(&all);

    /* What is left between gaps is no fair sample, not even for an accusation. */
    if (have_gaps) {
        health_findings_add(findings, FOUND_SWITCHES_LOST, NULL);
        return;
    }
    for (unsigned i = 0; i < cpu_count; i++) {
        const struct tally one = tally_of(&cpus[i], 1);
        char where[16];

        (void)snprintf(where, sizeof where, "CPU %u", i);
        if (peaks_report(&one, where, findings)) {
            return;
        }
        is_contended |= may_hide_peaks(&one);
    }
    if (peaks_report(&all, "its CPUs together", findings)) {
        return;
    }
    if (is_contended) {
        health_findings_add(findings, FOUND_CPUS_CONTENDED, NULL);
    } else if (all.count < INTERVAL_COUNT_MIN) {
        health_findings_add(findings, FOUND_FEW_INTERVALS, NULL);
    }
}
