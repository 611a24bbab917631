#include "nodeagent/migration/convergence.h"

#include "lib/base/arithmetic.h"
#include "lib/base/status.h"

enum {
    RATE_WINDOW_MS = 1000,
    TRIAL_MIN_MS = 1000, /* QEMU reconsiders its throttle at most once a second. */
    TRIAL_COUNT_MAX = 4, /* for QEMU to apply a throttle, and for the highest limits to work */
    RUN_SLICE_MS = 10,   /* QEMU lets a throttled CPU run for so long between two sleeps. */
    /* The rest of a pause is for the devices, the disks and the coordinator's decision. */
    TRANSFER_PERCENT_OF_PAUSE = 75,
    SHRUNK_PERCENT = 75, /* of the smallest pass so far: a pass below that is progress */
    SHORT_PASS_MS = 20,  /* Another pass after one so short would save too little. */
};

/* The first pause is QEMU's default. It rises when the throttle's own sleeps become as long. */
static const struct convergence_limits steps[] = {
    {50, 300}, {80, 300}, {95, 300}, {98, 600}, {99, 1200}, {99, 5000}, {99, UINT32_MAX},
};

static struct convergence_limits limits_at(unsigned step, uint64_t max_pause_ms)
{
    const uint64_t throttle_max = max_u64(1, 100 * max_pause_ms / (max_pause_ms + RUN_SLICE_MS));

    return (struct convergence_limits){
        .throttle_percent = (unsigned)min_u64(steps[step].throttle_percent, throttle_max),
        .pause_ms = (uint32_t)min_u64(steps[step].pause_ms, max_pause_ms),
    };
}

static uint64_t excess(uint64_t value, uint64_t base)
{
    return value > base ? value - base : 0;
}

void convergence_start(struct convergence *convergence, uint32_t max_pause_ms, uint64_t now_ms)
{
    *convergence = (struct convergence){
        .max_pause_ms = max_pause_ms,
        .limits = limits_at(0, max_pause_ms),
        .older.at_ms = now_ms,
        .newer.at_ms = now_ms,
        .advanced_ms = now_ms,
        .smallest_pass_size = TRANSFER_SIZE_MAX,
        .smallest_fitting_size = TRANSFER_SIZE_MAX,
    };
}

/* QEMU's own rate covers a tenth of a second, in which it may only have filled the socket. */
void convergence_measure(struct convergence *convergence, const struct transfer_sample *sample,
                         uint64_t now_ms)
{
    const struct rate_mark mark = {now_ms, excess(sample->sent_size, sample->queued_size)};

    if (now_ms - convergence->newer.at_ms >= RATE_WINDOW_MS) {
        convergence->older = convergence->newer;
        convergence->newer = mark;
    }
    convergence->bytes_per_s = excess(mark.delivered_size, convergence->older.delivered_size) *
                               1000 / max_u64(1, now_ms - convergence->older.at_ms);
    if (sample->copied_size > convergence->sample.copied_size) {
        convergence->advanced_ms = now_ms;
    }
    convergence->sample = *sample;
}

static bool has_highest_limits(const struct convergence *convergence)
{
    const struct convergence_limits highest =
        limits_at(ARRAY_SIZE(steps) - 1, convergence->max_pause_ms);

    return convergence->limits.throttle_percent == highest.throttle_percent &&
           convergence->limits.pause_ms == highest.pause_ms;
}

static bool has_shrunk(uint64_t pass_size, uint64_t smallest_size)
{
    return pass_size < smallest_size * SHRUNK_PERCENT / 100;
}

/* The pass fits into the allowed pause, but a throttle that works makes the next one shorter still.
 * It may also be longer, so that is not risked when the limits cannot rise any more. */
static enum convergence_verdict fitting_pass_judge(struct convergence *convergence,
                                                   uint64_t pass_size, uint64_t transfer_ms)
{
    if (convergence->sample.throttle_percent == 0 || transfer_ms <= SHORT_PASS_MS ||
        has_highest_limits(convergence) ||
        !has_shrunk(pass_size, convergence->smallest_fitting_size)) {
        return CONVERGENCE_PAUSE;
    }
    convergence->smallest_fitting_size = pass_size;
    return CONVERGENCE_COPY;
}

static enum convergence_verdict trial_judge(struct convergence *convergence, uint64_t pass_size)
{
    if (has_shrunk(pass_size, convergence->smallest_pass_size)) {
        convergence->smallest_pass_size = pass_size;
        convergence->failed_trials = 0;
        return CONVERGENCE_COPY;
    }
    convergence->failed_trials++;
    if (has_highest_limits(convergence)) {
        return convergence->failed_trials < TRIAL_COUNT_MAX ? CONVERGENCE_COPY
                                                            : CONVERGENCE_TOO_BUSY;
    }
    if (!convergence->trial_is_throttled && convergence->failed_trials < TRIAL_COUNT_MAX) {
        return CONVERGENCE_COPY;
    }
    convergence->limits = limits_at(++convergence->step, convergence->max_pause_ms);
    convergence->failed_trials = 0;
    return CONVERGENCE_THROTTLE;
}

enum convergence_verdict convergence_decide(struct convergence *convergence,
                                            const struct transfer_sample *sample, uint64_t now_ms)
{
    const struct transfer_sample before = convergence->sample;
    enum convergence_verdict verdict;
    uint64_t pass_size, transfer_ms;

    convergence_measure(convergence, sample, now_ms);
    if (now_ms - convergence->advanced_ms >= CONVERGENCE_STALL_MS) {
        return CONVERGENCE_STALLED;
    }
    if (sample->pass < 2 || sample->pass == before.pass) {
        return CONVERGENCE_COPY;
    }
    /* The sample may be late, and the guest may have rewritten what this pass has copied so far. */
    pass_size = sample->remaining_size +
                excess(sample->copied_size, before.copied_size + before.remaining_size);
    transfer_ms = (pass_size + sample->queued_size) * 1000 / max_u64(1, convergence->bytes_per_s);
    convergence->needed_pause_ms =
        min_u64(transfer_ms, UINT32_MAX) * 100 / TRANSFER_PERCENT_OF_PAUSE;
    if (convergence->needed_pause_ms <= convergence->limits.pause_ms) {
        return fitting_pass_judge(convergence, pass_size, transfer_ms);
    }
    /* The size is checked too, because QEMU may count a pass before the last one is complete. */
    if (now_ms < convergence->trial_until_ms ||
        sample->copied_size < convergence->trial_until_size) {
        return CONVERGENCE_COPY;
    }
    verdict = trial_judge(convergence, pass_size);
    convergence->trial_until_ms = now_ms + TRIAL_MIN_MS;
    convergence->trial_until_size =
        sample->copied_size + sample->remaining_size * SHRUNK_PERCENT / 100;
    convergence->trial_is_throttled =
        sample->throttle_percent >= convergence->limits.throttle_percent;
    return verdict;
}
