#include "lib/health/health_policy.h"

#include <stddef.h>

bool health_policy_is_empty(const struct health_policy *policy)
{
    return !policy->rule_count && !policy->period_s && !policy->cpu_percent &&
           !policy->forbids_tracing && !policy->counts_unknown && !policy->host_traits &&
           !policy->token_needs;
}

static const char *rule_fault(const struct health_rule *rule, bool may_migrate)
{
    if (rule->property >= PROPERTY_COUNT || rule->response == HEALTH_IGNORE ||
        rule->response >= HEALTH_RESPONSE_COUNT || rule->in_a_row == 0 ||
        rule->in_a_row > HEALTH_IN_A_ROW_MAX) {
        return "a rule about its health is none that this version knows";
    }
    if (rule->response == HEALTH_MIGRATE && !health_property_is_the_hosts(rule->property)) {
        return "migrate is no response to what the guest would bring along: say suspend";
    }
    if (rule->response == HEALTH_MIGRATE && !may_migrate) {
        return "the response migrate needs may-migrate";
    }
    return NULL;
}

const char *health_policy_fault(const struct health_policy *policy, bool may_migrate)
{
    const char *fault = NULL;

    if (policy->rule_count > HEALTH_RULE_COUNT_MAX || policy->period_s > HEALTH_PERIOD_MAX_S ||
        policy->cpu_percent > 100 || policy->host_traits > TRAITS_ALL) {
        return "a number about its health is too large";
    }
    if (policy->token_needs >> PROPERTY_COUNT ||
        (policy->token_needs && !health_policy_token_needs(policy, PROPERTY_STARTUP))) {
        return "tokens must depend on startup-integrity, and only on known properties";
    }
    for (unsigned i = 0; i < policy->rule_count && !fault; i++) {
        fault = rule_fault(&policy->rules[i], may_migrate);
    }
    return fault;
}

bool health_policy_token_needs(const struct health_policy *policy, enum health_property property)
{
    return policy->token_needs >> property & 1;
}
