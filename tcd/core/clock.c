#include "tcd/core/clock.h"

#include "lib/base/arithmetic.h"

/* A date that gains on the steady clock proves nothing, because the members may have been off. */
void state_clock_advance(struct state_clock *clock, struct moment proposed)
{
    int64_t gain_s;

    clock->now = (struct moment){proposed.date_s, max_u64(clock->now.steady_s, proposed.steady_s)};
    gain_s = (int64_t)(clock->now.date_s - clock->now.steady_s - clock->offset_s);
    if (gain_s < -DATE_TOLERANCE_S) {
        clock->fell_at_s = clock->now.steady_s;
    }
    if (gain_s < -DATE_TOLERANCE_S || gain_s > 0) {
        clock->offset_s += (uint64_t)gain_s;
    }
}
