/* The functions of policy_change.h that tell whether two settings mean the same. */
#include "lib/protocol/vm/policy_change.h"

#include <stdlib.h>
#include <string.h>

static int value_compare(const void *one, const void *other)
{
    return strcmp(one, other);
}

static int rule_compare(const void *left, const void *right)
{
    const struct policy_rule *one = left, *other = right;
    int order = strcmp(one->key, other->key) ?: (int)one->value_count - (int)other->value_count;

    for (unsigned i = 0; order == 0 && i < one->value_count; i++) {
        order = strcmp(one->values[i], other->values[i]);
    }
    return order;
}

static int health_rule_compare(const void *left, const void *right)
{
    const struct health_rule *one = left, *other = right;

    if (one->property != other->property) {
        return (int)one->property - (int)other->property;
    }
    if (one->response != other->response) {
        return (int)one->response - (int)other->response;
    }
    return (one->in_a_row > other->in_a_row) - (one->in_a_row < other->in_a_row);
}

/* Sorts the items, and drops repeated ones. */
static void set_normalize(void *items, unsigned *count, size_t size,
                          int (*compare)(const void *, const void *))
{
    char *first = items;
    unsigned kept = 0;

    qsort(items, *count, size, compare);
    for (unsigned i = 0; i < *count; i++) {
        if (kept == 0 || compare(first + (kept - 1) * size, first + i * size) != 0) {
            memmove(first + kept++ * size, first + i * size, size);
        }
    }
    *count = kept;
}

void launch_policy_sort(struct launch_policy *policy)
{
    for (unsigned i = 0; i < policy->rule_count; i++) {
        struct policy_rule *rule = &policy->rules[i];

        set_normalize(rule->values, &rule->value_count, sizeof rule->values[0], value_compare);
    }
    set_normalize(policy->rules, &policy->rule_count, sizeof policy->rules[0], rule_compare);
    set_normalize(policy->health.rules, &policy->health.rule_count, sizeof policy->health.rules[0],
                  health_rule_compare);
}

/* Released clients encode these defaults in two ways. */
static enum status meaning_hash(struct launch_policy policy, struct digest *ret_digest)
{
    OWN(bytes) struct bytes bytes = {0};

    if (policy.health.period_s == HEALTH_PERIOD_DEFAULT_S) {
        policy.health.period_s = 0;
    }
    if (policy.health.cpu_percent == HEALTH_CPU_PERCENT_DEFAULT) {
        policy.health.cpu_percent = 0;
    }
    launch_policy_sort(&policy);
    TRY(launch_policy_build(&policy, &bytes));
    *ret_digest = sha256(bytes_view(&bytes));
    return STATUS_OK;
}

bool launch_policy_equal(const struct launch_policy *one, const struct launch_policy *other)
{
    struct digest digests[2];

    return meaning_hash(*one, &digests[0]) == STATUS_OK &&
           meaning_hash(*other, &digests[1]) == STATUS_OK && digest_equal(&digests[0], &digests[1]);
}

bool vm_settings_equal(const struct vm_settings *one, const struct vm_settings *other)
{
    return strcmp(one->name, other->name) == 0 && vm_settings_same_networks(one, other) &&
           launch_policy_equal(&one->policy, &other->policy);
}
