/* The customer's policy for a VM, which travels sealed (policy-sealed data;
 * docs/internals/protocol.md, section 4). The replicated state keeps it too: a field or a wider
 * limit needs a command level (tcd/core/codec/level.c). */
#ifndef TCCP_PROTOCOL_LAUNCH_POLICY_H
#define TCCP_PROTOCOL_LAUNCH_POLICY_H

#include "lib/base/refusal.h"
#include "lib/base/sha256.h"
#include "lib/base/typed.h"
#include "lib/health/health_policy.h"
#include "lib/protocol/net/private_network.h"
#include "lib/protocol/token/token_prefix.h"
#include "lib/protocol/types/guest_format.h"
#include "lib/protocol/types/protocol_text.h"
#include "lib/protocol/vm/lost_lease.h"

enum {
    POLICY_SIZE_MAX = 3584, /* bytes: fits into a ticket with all else */
    POLICY_RULE_COUNT_MAX = 8,
    POLICY_VALUE_COUNT_MAX = 8,
    POLICY_TEXT_LENGTH_MAX = 63,
    POLICY_PAUSE_MS_MIN = 50,
    POLICY_PAUSE_MS_DEFAULT = 2000,
    POLICY_PAUSE_MS_MAX = 60000,
};
#define POLICY_AFTER_MS_MAX (UINT64_C(1000) * AFTER_MAX_S)
/* Unless the customer says otherwise. */
#define POLICY_AFTER_MS_DEFAULT (UINT64_C(5) * 60 * 1000)

struct policy_rule {
    char key[POLICY_TEXT_LENGTH_MAX + 1];
    unsigned value_count; /* at least one; any of them satisfies the rule */
    char values[POLICY_VALUE_COUNT_MAX][POLICY_TEXT_LENGTH_MAX + 1];
};

/* When the VM's node is quarantined or revoked. */
enum on_quarantine {
    ON_QUARANTINE_FENCE, /* nothing before lease and D are over: on_lost_lease */
    ON_QUARANTINE_PAUSE, /* at once, until the node is good again */
    ON_QUARANTINE_STOP,
    ON_QUARANTINE_MIGRATE, /* to another node that the policy allows; else as pause */
};

/*
 * The flags, numbers and enums that are the same in the struct, in LaunchPolicy (proto/vm.proto)
 * and in VmPolicy (proto/command.proto): type, name in all three, highest value. A row is all that
 * it takes to build, parse, replicate and restore one.
 */
#define POLICY_SETTING_LIST(X)                                                                     \
    X(uint64_t, after_ms, POLICY_AFTER_MS_MAX) /* D */                                             \
    X(bool, dedicated, true)                   /* See lib/protocol/vm/tenancy.h. */                \
    X(bool, may_migrate, true)                                                                     \
    X(uint32_t, max_pause_ms, POLICY_PAUSE_MS_MAX) /* 0: the default */                            \
    X(bool, may_revert, true)                                                                      \
    X(bool, may_restart, true)                                                                     \
    X(bool, may_suspend, true)                                                                     \
    X(bool, needs_host_profile, true)

struct launch_policy {
    unsigned rule_count; /* a node satisfies all of them */
    struct policy_rule rules[POLICY_RULE_COUNT_MAX];
    enum on_lost_lease on_lost_lease;
#define X(type, name, max) type name;
    POLICY_SETTING_LIST(X)
#undef X
    enum on_quarantine on_quarantine;
    struct health_policy health;
    char token_issuer[TOKEN_PREFIX_LENGTH_MAX + 1]; /* only its prefix; may be empty */
    char spread[NAME_LENGTH_MAX + 1];               /* the name of its spread group, or "" */
    char private_network[NAME_LENGTH_MAX + 1];      /* the name of its private network, or "" */
};

/* These are the settings that only the first owner may change. */
static inline bool launch_policy_same_tokens(const struct launch_policy *one,
                                             const struct launch_policy *other)
{
    return one->health.token_needs == other->health.token_needs &&
           strcmp(one->token_issuer, other->token_issuer) == 0 &&
           strcmp(one->private_network, other->private_network) == 0;
}

/* How its fields contradict each other; NULL where they do not. Inline: the pure core asks too. */
static inline const char *launch_policy_contradiction(const struct launch_policy *policy)
{
    if (policy->on_quarantine == ON_QUARANTINE_MIGRATE && !policy->may_migrate) {
        return "on_quarantine migrate needs may_migrate";
    }
    if (policy->dedicated && !(policy->health.host_traits >> TRAIT_HOST_PROFILE & 1)) {
        return "dedicated needs the host profile";
    }
    if (policy->token_issuer[0] && !policy->health.token_needs) {
        return "token-issuer needs tokens";
    }
    return health_policy_fault(&policy->health, policy->may_migrate);
}

/* The option of a setting that a VM of this format cannot have, or NULL. */
static inline const char *launch_policy_beyond_format(const struct launch_policy *policy,
                                                      unsigned version)
{
    if (policy->health.token_needs != 0 && !guest_format_has(version, FEATURE_TOKENS)) {
        return "--tokens";
    }
    if (policy->token_issuer[0] && !guest_format_has(version, FEATURE_TOKEN_ISSUER)) {
        return "--token-issuer";
    }
    if (policy->spread[0] && !guest_format_has(version, FEATURE_SPREAD)) {
        return "--spread";
    }
    if (policy->private_network[0] && !guest_format_has(version, FEATURE_PRIVATE_NETWORK)) {
        return "--private";
    }
    if (policy->dedicated && !guest_format_has(version, FEATURE_DEDICATED)) {
        return "--dedicated";
    }
    return policy->may_suspend && !guest_format_has(version, FEATURE_SUSPEND) ? "--may-suspend"
                                                                              : NULL;
}

/* STATUS_MALFORMED where launch_policy_parse() would refuse it; STATUS_TOO_LARGE. */
WARN_UNUSED enum status launch_policy_build(const struct launch_policy *policy,
                                            struct bytes *ret_bytes);
/* REFUSAL_MALFORMED, REFUSAL_TOO_LARGE. */
WARN_UNUSED enum status launch_policy_parse(struct view bytes, struct launch_policy *ret_policy,
                                            struct refusal *refusal);

/* The longest pause that a migration may plan for the guest. */
static inline uint32_t launch_policy_max_pause_ms(const struct launch_policy *policy)
{
    return policy->max_pause_ms ? policy->max_pause_ms : POLICY_PAUSE_MS_DEFAULT;
}

/* Only the trait counts. `needs_host_profile` is the first release's flag, which placement compares
 * with an unchecked word of the manifest (ADR 73). */
static inline bool launch_policy_needs_closed_hosts(const struct launch_policy *policy)
{
    return policy->health.host_traits >> TRAIT_HOST_PROFILE & 1;
}

#endif
