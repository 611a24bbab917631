/*
 * What the load generators of bench/commit share, so that both systems are measured alike: their
 * command line, the time of each request from its call to its answer, and the line that they print.
 *
 *     PROGRAM IDENTITY OUTSTANDING SECONDS ADDRESS
 *     per_s=... p50_ms=... p99_ms=... longest_ms=...
 *
 * So many requests are kept outstanding on one connection to the leader at ADDRESS, each in a slot
 * of its own. IDENTITY is a PEM file with the client's key and certificate.
 */
#ifndef TCCP_BENCH_METER_H
#define TCCP_BENCH_METER_H

#include <stdbool.h>
#include <stddef.h>

enum { METER_SLOT_MAX = 1024, METER_VALUE_SIZE = 256 /* that each request stores */ };

struct meter {
    const char *identity, *address;
    unsigned outstanding;
    double seconds;
    double from_s; /* the end of warming up; 0: no request yet */
    double called_s[METER_SLOT_MAX];
    float *latencies_ms;
    size_t count;
};

/* Ends the program where the command line is wrong. */
void meter_open(struct meter *meter, int argc, char **argv);
void meter_called(struct meter *meter, size_t slot);
/* When the time is up it prints the result and ends the program. */
void meter_answered(struct meter *meter, size_t slot);
double meter_now_s(void);
_Noreturn void meter_fail(const char *what, const char *detail);

#endif
