/* What the coordinator derives from a valid health policy. */
#include "lib/health/health_policy.h"

#include <stddef.h>

const char *health_response_name(enum health_response response)
{
    static const char *const names[HEALTH_RESPONSE_COUNT] = {
        [HEALTH_IGNORE] = "",
        [HEALTH_NOTIFY] = "notify",
        [HEALTH_MIGRATE] = "migrate",
        [HEALTH_SUSPEND] = "suspend",
        [HEALTH_TERMINATE] = "terminate",
    };

    return names[response];
}

uint64_t health_policy_needs(const struct health_policy *policy)
{
    uint64_t needs = health_policy_is_empty(policy) ? 0 : CAPABILITY_HEALTH_CHECKS;

    for (unsigned i = 0; i < policy->rule_count; i++) {
        needs |= health_property_needs(policy->rules[i].property);
    }
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        if (health_policy_token_needs(policy, property)) {
            needs |= health_property_needs(property);
        }
    }
    return needs;
}

uint32_t health_policy_period_s(const struct health_policy *policy, enum health_property property)
{
    const uint32_t period_s = policy->period_s ? policy->period_s : HEALTH_PERIOD_DEFAULT_S;

    if (health_policy_token_needs(policy, property)) {
        return period_s < HEALTH_TOKEN_PERIOD_MAX_S ? period_s : HEALTH_TOKEN_PERIOD_MAX_S;
    }
    return health_policy_response(policy, property, UINT32_MAX) == HEALTH_IGNORE ? 0 : period_s;
}

enum health_response health_policy_response(const struct health_policy *policy,
                                            enum health_property property, uint32_t in_a_row)
{
    enum health_response response = HEALTH_IGNORE;

    for (unsigned i = 0; i < policy->rule_count; i++) {
        const struct health_rule *rule = &policy->rules[i];

        if (rule->property == property && rule->in_a_row <= in_a_row && rule->response > response) {
            response = rule->response;
        }
    }
    return response;
}
