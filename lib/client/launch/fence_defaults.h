/*
 * The defaults of --after and --on-quarantine in contexts from `join` (ADR 212).
 *
 * The coordinator starts a VM on another node only after its --after. A VM with a local disk cannot
 * start anywhere else, so it gains nothing from a short time, and runs on for a day.
 *
 * Invariants:
 * - A launch that gets the long time by default also asks for a local disk.
 * - A time of a day or more comes with a pause on quarantine, unless the user says otherwise.
 * - The --after of an existing VM never changes.
 */
#ifndef TCCP_CLIENT_FENCE_DEFAULTS_H
#define TCCP_CLIENT_FENCE_DEFAULTS_H

#include "lib/protocol/vm/launch_policy.h"

#define POLICY_AFTER_MS_LOCAL (UINT64_C(24) * 3600 * 1000)

/* The settings that the user has left to their defaults. */
struct fence_gaps {
    bool after, on_quarantine;
};

/* Whether a VM has the defaults for a local disk, so that a copy chooses again. Five minutes do not
 * count, because an owner may have asked for them, and a copy must not get a longer time. */
bool fence_defaults_match(const struct launch_policy *policy);

/* Fills the gaps in the policy of a new VM. */
void fence_defaults_choose(struct launch_policy *policy, struct fence_gaps gaps,
                           bool has_local_disk);

/* Fills the gaps in a new policy for a VM that has `after_ms`. */
void fence_defaults_keep(struct launch_policy *policy, struct fence_gaps gaps, uint64_t after_ms,
                         bool context_is_from_join);

#endif
