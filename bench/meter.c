#include "bench/meter.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { LATENCY_MAX = 32 * 1024 * 1024, EXIT_USAGE = 64 };

static const double WARM_UP_S = 0.5;

double meter_now_s(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

_Noreturn void meter_fail(const char *what, const char *detail)
{
    (void)fprintf(stderr, "%s: %s: %s\n", program_invocation_short_name, what, detail);
    exit(EXIT_FAILURE);
}

void meter_open(struct meter *meter, int argc, char **argv)
{
    if (argc == 5) {
        *meter = (struct meter){
            .identity = argv[1],
            .outstanding = (unsigned)strtoul(argv[2], NULL, 10),
            .seconds = strtod(argv[3], NULL),
            .address = argv[4],
        };
    }
    if (argc != 5 || meter->outstanding == 0 || meter->outstanding > METER_SLOT_MAX ||
        !(meter->seconds > 0)) {
        (void)fprintf(stderr, "usage: %s IDENTITY OUTSTANDING SECONDS ADDRESS\n", argv[0]);
        exit(EXIT_USAGE);
    }
    meter->latencies_ms = malloc(LATENCY_MAX * sizeof *meter->latencies_ms);
    if (!meter->latencies_ms) {
        meter_fail("cannot start", "out of memory");
    }
    (void)signal(SIGPIPE, SIG_IGN);
}

void meter_called(struct meter *meter, size_t slot)
{
    meter->called_s[slot] = meter_now_s();
    if (meter->from_s <= 0) {
        meter->from_s = meter->called_s[slot] + WARM_UP_S;
    }
}

static int compare_floats(const void *left, const void *right)
{
    float a = *(const float *)left, b = *(const float *)right;

    return (a > b) - (a < b);
}

void meter_answered(struct meter *meter, size_t slot)
{
    const double at_s = meter_now_s();
    float *latencies_ms = meter->latencies_ms;

    if (slot >= meter->outstanding) {
        meter_fail("an answer", "to no request");
    }
    if (at_s < meter->from_s) {
        return;
    }
    latencies_ms[meter->count++] = (float)((at_s - meter->called_s[slot]) * 1e3);
    if (at_s < meter->from_s + meter->seconds && meter->count < LATENCY_MAX) {
        return;
    }
    qsort(latencies_ms, meter->count, sizeof *latencies_ms, compare_floats);
    (void)printf(
        "per_s=%.0f p50_ms=%.3f p99_ms=%.3f longest_ms=%.3f\n",
        (double)meter->count / (at_s - meter->from_s), (double)latencies_ms[meter->count / 2],
        (double)latencies_ms[meter->count * 99 / 100], (double)latencies_ms[meter->count - 1]);
    exit(EXIT_SUCCESS);
}
