/*
 * Decides when a guest that runs while its memory is copied is paused for the last pass, and what
 * to do if it writes faster than the link carries (docs/adr/0172). Pure: QEMU's counters and a
 * clock go in, and a verdict comes out.
 *
 * Invariants:
 * - The guest is paused only at the start of a pass. Later in a pass, QEMU's count of what remains
 *   leaves out all that the guest has written since the pass began.
 * - Neither the allowed pause nor a single sleep of a throttled CPU exceeds the owner's bound.
 * - The limits only rise, and only after the previous ones have failed to shrink the passes.
 * - Whatever the guest does, a finite number of passes ends in a pause or in giving up.
 */
#ifndef TCCP_NODEAGENT_CONVERGENCE_H
#define TCCP_NODEAGENT_CONVERGENCE_H

#include <stdbool.h>
#include <stdint.h>

enum { CONVERGENCE_STALL_MS = 30000 }; /* A link that carries nothing for so long is broken. */

/* The counters of the source at one moment. Sizes are in bytes, and at most TRANSFER_SIZE_MAX. */
#define TRANSFER_SIZE_MAX (UINT64_C(1) << 50)
struct transfer_sample {
    unsigned pass; /* from 1; 0: QEMU has reported no counters */
    unsigned throttle_percent;
    uint64_t memory_size;
    uint64_t remaining_size; /* of this pass */
    uint64_t copied_size;    /* of memory, in all passes */
    uint64_t sent_size;      /* on the wire, where a page of zeroes takes only a few bytes */
    uint64_t queued_size;    /* the part of sent_size that is still in the socket */
};

struct convergence_limits {
    unsigned throttle_percent; /* QEMU applies it once the guest writes too fast */
    uint32_t pause_ms;
};

enum convergence_verdict {
    CONVERGENCE_COPY,     /* carry on */
    CONVERGENCE_THROTTLE, /* the limits have risen, and QEMU needs the new throttle */
    CONVERGENCE_PAUSE,
    CONVERGENCE_TOO_BUSY, /* even the highest limits do not suffice */
    CONVERGENCE_STALLED,
};

struct convergence {
    uint32_t max_pause_ms;
    struct convergence_limits limits;
    struct transfer_sample sample; /* the latest */
    uint64_t bytes_per_s;          /* over the last one or two seconds */
    uint64_t needed_pause_ms;      /* as estimated at the start of this pass */

    /* The rest is private. */
    struct rate_mark {
        uint64_t at_ms, delivered_size;
    } older, newer;
    uint64_t advanced_ms;
    uint64_t smallest_fitting_size; /* of the passes for which the guest could have been paused */
    /* A trial lasts for at least one whole pass, and shows whether the limits have an effect. */
    uint64_t trial_until_ms, trial_until_size, smallest_pass_size;
    bool trial_is_throttled;
    unsigned step, failed_trials;
};

void convergence_start(struct convergence *convergence, uint32_t max_pause_ms, uint64_t now_ms);
/* Updates only the sample and the rate. This is for a guest that is already paused. */
void convergence_measure(struct convergence *convergence, const struct transfer_sample *sample,
                         uint64_t now_ms);
/* Measures, and decides what to do about a guest that runs. */
enum convergence_verdict convergence_decide(struct convergence *convergence,
                                            const struct transfer_sample *sample, uint64_t now_ms);

#endif
