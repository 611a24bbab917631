/*
 * The state's two clocks (ADR 205). The date is the wall clock of the latest command's proposer.
 * It is for showing and for calendars, and the operator can set it to anything. The steady clock
 * is for ages and deadlines.
 *
 * Invariants:
 * - The steady clock never goes back, and never runs faster than the leaders' monotonic clocks. It
 *   loses the time during which no member runs.
 * - Below LEVEL_STEADY_CLOCK, both are the greatest date of any command. The steady clock starts
 *   from there, so the deadlines that an earlier level has stored keep their meaning.
 */
#ifndef TCCP_CORE_CLOCK_H
#define TCCP_CORE_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

/* Members with different clocks, and delays of commands, stay within this. */
enum { DATE_TOLERANCE_S = 300 };

struct moment {
    uint64_t date_s, steady_s;
};

/* It is all zeroes below LEVEL_STEADY_CLOCK. */
struct state_clock {
    struct moment now;
    uint64_t offset_s;  /* the date less the steady clock when they last agreed, modulo 2^64 */
    uint64_t fell_at_s; /* steady; when the date last went back or stood still, or 0 */
};

void state_clock_advance(struct state_clock *clock, struct moment proposed);

/* A date in the future was wrong, or the present one is, so it is not recent either. */
static inline bool date_is_recent(uint64_t date_s, uint64_t now_s, uint64_t age_max_s)
{
    return now_s <= date_s + age_max_s && date_s <= now_s + DATE_TOLERANCE_S;
}

/* The date at which the steady clock shows `steady_s`, if the present date is right. */
static inline uint64_t moment_date_of(struct moment now, uint64_t steady_s)
{
    return now.date_s + steady_s > now.steady_s ? now.date_s + steady_s - now.steady_s : 0;
}

#endif
