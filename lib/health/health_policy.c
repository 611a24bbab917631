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

bool health_policy_token_needs(const struct health_policy *policy, enum health_property property)
{
    return policy->token_needs >> property & 1;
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
