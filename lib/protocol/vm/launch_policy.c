#include "lib/protocol/vm/launch_policy.h"

#include "lib/base/message.h"

#include "proto/vm.pb-c.h"

#include <inttypes.h>
#include <string.h>

enum { FORMAT = 1 };

static const Tccp__OnQuarantine quarantine_wire[] = {
    [ON_QUARANTINE_FENCE] = TCCP__ON_QUARANTINE__ON_QUARANTINE_UNSPECIFIED,
    [ON_QUARANTINE_PAUSE] = TCCP__ON_QUARANTINE__ON_QUARANTINE_PAUSE,
    [ON_QUARANTINE_STOP] = TCCP__ON_QUARANTINE__ON_QUARANTINE_STOP,
    [ON_QUARANTINE_MIGRATE] = TCCP__ON_QUARANTINE__ON_QUARANTINE_MIGRATE,
};

static bool read_quarantine(Tccp__OnQuarantine message, enum on_quarantine *ret_response)
{
    for (size_t i = 0; i < ARRAY_SIZE(quarantine_wire); i++) {
        if (quarantine_wire[i] == message) {
            *ret_response = (enum on_quarantine)i;
            return true;
        }
    }
    return false;
}

/* A HealthPolicy, and what it points to. */
struct health_message {
    Tccp__HealthPolicy policy;
    Tccp__HealthRule rules[HEALTH_RULE_COUNT_MAX], *pointers[HEALTH_RULE_COUNT_MAX];
};

static Tccp__HealthPolicy *write_health(const struct health_policy *health,
                                        struct health_message *room)
{
    tccp__health_policy__init(&room->policy);
    for (unsigned i = 0; i < health->rule_count; i++) {
        tccp__health_rule__init(&room->rules[i]);
        room->rules[i].property = health->rules[i].property;
        room->rules[i].response = health->rules[i].response;
        room->rules[i].in_a_row = health->rules[i].in_a_row;
        room->pointers[i] = &room->rules[i];
    }
    room->policy.rules = room->pointers;
    room->policy.n_rules = health->rule_count;
    room->policy.period_s = health->period_s;
    room->policy.cpu_percent = health->cpu_percent;
    room->policy.forbids_tracing = health->forbids_tracing;
    room->policy.counts_unknown = health->counts_unknown;
    room->policy.host_traits = health->host_traits;
    room->policy.token_needs = health->token_needs;
    return health_policy_is_empty(health) ? NULL : &room->policy;
}

/* Its numbers are checked with the rest of the policy. */
static bool read_health(const Tccp__HealthPolicy *message, struct health_policy *health)
{
    if (message->n_rules > HEALTH_RULE_COUNT_MAX) {
        return false;
    }
    for (size_t i = 0; i < message->n_rules; i++) {
        const Tccp__HealthRule *rule = message->rules[i];

        health->rules[i] = (struct health_rule){rule->property, rule->response, rule->in_a_row};
    }
    health->rule_count = (unsigned)message->n_rules;
    health->period_s = message->period_s;
    health->cpu_percent = message->cpu_percent;
    health->forbids_tracing = message->forbids_tracing;
    health->counts_unknown = message->counts_unknown;
    health->host_traits = message->host_traits;
    health->token_needs = message->token_needs;
    return !health_policy_is_empty(health);
}

enum status launch_policy_build(const struct launch_policy *policy, struct bytes *ret_bytes)
{
    Tccp__LaunchPolicy message = TCCP__LAUNCH_POLICY__INIT;
    Tccp__AttributeRequirement rules[POLICY_RULE_COUNT_MAX];
    Tccp__AttributeRequirement *rule_pointers[POLICY_RULE_COUNT_MAX];
    char *values[POLICY_RULE_COUNT_MAX][POLICY_VALUE_COUNT_MAX];
    OWN(bytes) struct bytes bytes = {0};
    struct health_message health;
    struct launch_policy again;

    if (policy->rule_count > POLICY_RULE_COUNT_MAX ||
        policy->health.rule_count > HEALTH_RULE_COUNT_MAX) {
        return STATUS_MALFORMED;
    }
    for (unsigned i = 0; i < policy->rule_count; i++) {
        const struct policy_rule *rule = &policy->rules[i];

        if (rule->value_count > POLICY_VALUE_COUNT_MAX) {
            return STATUS_MALFORMED;
        }
        tccp__attribute_requirement__init(&rules[i]);
        rules[i].key = protobuf_string(rule->key);
        for (unsigned value = 0; value < rule->value_count; value++) {
            values[i][value] = protobuf_string(rule->values[value]);
        }
        rules[i].values = values[i];
        rules[i].n_values = rule->value_count;
        rule_pointers[i] = &rules[i];
    }
    message.format = FORMAT;
    message.attributes = rule_pointers;
    message.n_attributes = policy->rule_count;
    message.on_lost_lease = policy->on_lost_lease == ON_LOST_LEASE_STOP
                                ? TCCP__ON_LOST_LEASE__ON_LOST_LEASE_STOP
                                : TCCP__ON_LOST_LEASE__ON_LOST_LEASE_PAUSE;
    message.on_quarantine = quarantine_wire[policy->on_quarantine];
    message.health = write_health(&policy->health, &health);
    message.token_issuer = protobuf_string(policy->token_issuer);
    message.spread = protobuf_string(policy->spread);
    message.private_network = protobuf_string(policy->private_network);
#define X(type, name, max) message.name = (__typeof__(message.name))policy->name;
    POLICY_SETTING_LIST(X)
#undef X
    TRY(protobuf_pack(&message.base, POLICY_SIZE_MAX, &bytes));
    if (launch_policy_parse(bytes_view(&bytes), &again, NULL) != STATUS_OK) {
        return STATUS_MALFORMED;
    }
    *ret_bytes = TAKE(bytes);
    return STATUS_OK;
}

static bool read_rule(const Tccp__AttributeRequirement *message, struct policy_rule *rule)
{
    if (!protocol_text_good(message->key, POLICY_TEXT_LENGTH_MAX) || message->n_values == 0 ||
        message->n_values > POLICY_VALUE_COUNT_MAX) {
        return false;
    }
    strcpy(rule->key, message->key);
    for (size_t i = 0; i < message->n_values; i++) {
        if (!protocol_text_good(message->values[i], POLICY_TEXT_LENGTH_MAX)) {
            return false;
        }
        strcpy(rule->values[i], message->values[i]);
    }
    rule->value_count = (unsigned)message->n_values;
    return true;
}

static enum status setting_check(const char *name, uint64_t value, uint64_t max,
                                 struct refusal *refusal)
{
    return value <= max ? STATUS_OK
                        : refuse(refusal, REFUSAL_MALFORMED, "policy: %s %" PRIu64, name, value);
}

enum status launch_policy_parse(struct view bytes, struct launch_policy *ret_policy,
                                struct refusal *refusal)
{
    OWN(message) Tccp__LaunchPolicy *message = NULL;
    struct launch_policy policy = {0};
    const char *contradiction;

    if (bytes.size > POLICY_SIZE_MAX) {
        return refuse(refusal, REFUSAL_TOO_LARGE, "policy of %zu bytes", bytes.size);
    }
    message = (Tccp__LaunchPolicy *)protobuf_unpack_strict(&tccp__launch_policy__descriptor, bytes,
                                                           POLICY_SIZE_MAX);
    if (!message || message->format != FORMAT) {
        return refuse(refusal, REFUSAL_MALFORMED, "policy");
    }
    if (message->n_attributes > POLICY_RULE_COUNT_MAX) {
        return refuse(refusal, REFUSAL_MALFORMED, "policy: %zu attribute rules",
                      message->n_attributes);
    }
    for (size_t i = 0; i < message->n_attributes; i++) {
        if (!read_rule(message->attributes[i], &policy.rules[i])) {
            return refuse(refusal, REFUSAL_MALFORMED, "policy: attribute rule %zu", i + 1);
        }
    }
    policy.rule_count = (unsigned)message->n_attributes;
    if (message->on_lost_lease != TCCP__ON_LOST_LEASE__ON_LOST_LEASE_PAUSE &&
        message->on_lost_lease != TCCP__ON_LOST_LEASE__ON_LOST_LEASE_STOP) {
        return refuse(refusal, REFUSAL_MALFORMED, "policy: on_lost_lease");
    }
    policy.on_lost_lease = message->on_lost_lease == TCCP__ON_LOST_LEASE__ON_LOST_LEASE_STOP
                               ? ON_LOST_LEASE_STOP
                               : ON_LOST_LEASE_PAUSE;
#define X(type, name, max)                                                                         \
    TRY(setting_check(#name, (uint64_t)message->name, max, refusal));                              \
    policy.name = (type)message->name;
    POLICY_SETTING_LIST(X)
#undef X
    if (!read_quarantine(message->on_quarantine, &policy.on_quarantine)) {
        return refuse(refusal, REFUSAL_MALFORMED, "policy: on_quarantine");
    }
    if (message->health && !read_health(message->health, &policy.health)) {
        return refuse(refusal, REFUSAL_MALFORMED, "policy: health");
    }
    if (message->token_issuer[0] && !token_prefix_is_valid(message->token_issuer)) {
        return refuse(refusal, REFUSAL_MALFORMED, "policy: token_issuer");
    }
    strcpy(policy.token_issuer, message->token_issuer);
    if (message->spread[0] && !typed_is_valid(TYPED_NAME, message->spread, NULL)) {
        return refuse(refusal, REFUSAL_MALFORMED, "policy: spread");
    }
    strcpy(policy.spread, message->spread);
    if (message->private_network[0] && !private_network_name_is_valid(message->private_network)) {
        return refuse(refusal, REFUSAL_MALFORMED, "policy: private_network");
    }
    strcpy(policy.private_network, message->private_network);
    contradiction = launch_policy_contradiction(&policy);
    if (contradiction) {
        return refuse(refusal, REFUSAL_MALFORMED, "policy: %s", contradiction);
    }
    *ret_policy = policy;
    return STATUS_OK;
}
