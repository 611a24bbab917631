/* What an owner has decided about a VM's health. It is a part of the VM's sealed policy
 * (lib/protocol/vm/launch_policy.h), and the replicated state keeps it too. */
#ifndef TCCP_HEALTH_HEALTH_POLICY_H
#define TCCP_HEALTH_HEALTH_POLICY_H

#include "lib/health/host_trait.h"
#include "lib/health/property.h"

#include <stdint.h>

enum {
    HEALTH_RULE_COUNT_MAX = 8,
    HEALTH_IN_A_ROW_MAX = 1000,
    HEALTH_GRACE_MAX_S = 24 * 3600, /* of `vm resume --for` */
    HEALTH_PERIOD_MAX_S = 24 * 3600,
    HEALTH_PERIOD_DEFAULT_S = 60,
    HEALTH_TOKEN_PERIOD_MAX_S = 300, /* for the properties that tokens depend on */
    HEALTH_CPU_PERCENT_DEFAULT = 50,
};

/* Each is stricter than the one before. */
enum health_response {
    HEALTH_IGNORE,
    HEALTH_NOTIFY,
    HEALTH_MIGRATE,
    HEALTH_SUSPEND,
    HEALTH_TERMINATE,
    HEALTH_RESPONSE_COUNT
};
const char *health_response_name(enum health_response response); /* "" for HEALTH_IGNORE */

struct health_rule {
    enum health_property property;
    enum health_response response;
    uint32_t in_a_row; /* of bad verdicts; from 1 */
};

/* All zeroes: the owner has decided nothing. */
struct health_policy {
    unsigned rule_count;
    struct health_rule rules[HEALTH_RULE_COUNT_MAX];
    uint32_t period_s;    /* at which properties with a rule are looked at; 0: the default */
    uint32_t cpu_percent; /* below which cpu-availability is unhealthy; 0: the default */
    bool forbids_tracing;
    bool counts_unknown;  /* as a bad verdict, for the rules */
    uint32_t host_traits; /* that its node has to have */
    /* A bit for each property that must be healthy for the guest to get a token. It always includes
     * startup-integrity. 0: the guest gets no tokens. */
    uint32_t token_needs;
};

bool health_policy_is_empty(const struct health_policy *policy);
/* What is wrong with it; NULL: nothing. */
const char *health_policy_fault(const struct health_policy *policy, bool may_migrate);
/* The capabilities that its node needs. */
uint64_t health_policy_needs(const struct health_policy *policy);
bool health_policy_token_needs(const struct health_policy *policy, enum health_property property);
/* 0: neither a rule nor a token depends on the property. */
uint32_t health_policy_period_s(const struct health_policy *policy, enum health_property property);
/* The strictest one that so many bad verdicts in a row call for. */
enum health_response health_policy_response(const struct health_policy *policy,
                                            enum health_property property, uint32_t in_a_row);

#endif
