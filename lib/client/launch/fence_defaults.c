#include "lib/client/launch/fence_defaults.h"

static enum on_quarantine quarantine_default(const struct launch_policy *policy)
{
    return policy->after_ms >= POLICY_AFTER_MS_LOCAL ? ON_QUARANTINE_PAUSE : ON_QUARANTINE_FENCE;
}

bool fence_defaults_match(const struct launch_policy *policy)
{
    return policy->after_ms == POLICY_AFTER_MS_LOCAL &&
           policy->on_quarantine == quarantine_default(policy);
}

void fence_defaults_choose(struct launch_policy *policy, struct fence_gaps gaps,
                           bool has_local_disk)
{
    if (gaps.after) {
        policy->after_ms = has_local_disk ? POLICY_AFTER_MS_LOCAL : POLICY_AFTER_MS_DEFAULT;
    }
    if (gaps.on_quarantine) {
        policy->on_quarantine = quarantine_default(policy);
    }
}

void fence_defaults_keep(struct launch_policy *policy, struct fence_gaps gaps, uint64_t after_ms,
                         bool context_is_from_join)
{
    const bool is_long = after_ms == POLICY_AFTER_MS_LOCAL;

    /* Another owner's context may not be from `join`, and must not drop the pause by accident. */
    if (context_is_from_join || (gaps.after && is_long)) {
        fence_defaults_choose(policy, gaps, is_long);
    }
}
