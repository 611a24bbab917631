#include "cli/vm/policy_options.h"

#include "cli/health/health_options.h"

#include "lib/base/secret_shape.h"
#include "lib/base/time_text.h"
#include "lib/daemon/config_file.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

static const struct config_key keys[] = {
    {.name = "require", .type = CONFIG_STRINGS, .may_hold_secret = true},
    {.name = "spread", .type = CONFIG_STRING},
    {.name = "private", .type = CONFIG_STRING},
    {.name = "on-lost-lease", .type = CONFIG_STRING},
    {.name = "on-quarantine", .type = CONFIG_STRING},
    {.name = "after", .type = CONFIG_STRING},
    {.name = "may-migrate", .type = CONFIG_FLAG},
    {.name = "max-pause", .type = CONFIG_STRING},
    {.name = "may-restart", .type = CONFIG_FLAG},
    {.name = "may-revert", .type = CONFIG_FLAG},
    {.name = "may-suspend", .type = CONFIG_FLAG},
    {.name = "needs-host-profile", .type = CONFIG_FLAG},
    {.name = "dedicated", .type = CONFIG_FLAG},
    {.name = "on-unhealthy", .type = CONFIG_STRINGS},
    {.name = "tokens", .type = CONFIG_STRINGS},
    {.name = "token-issuer", .type = CONFIG_STRING},
    {.name = "attest-every", .type = CONFIG_STRING},
    {.name = "cpu-share", .type = CONFIG_STRING},
    {.name = "forbid-tracing", .type = CONFIG_FLAG},
    {.name = "unknown-is-bad", .type = CONFIG_FLAG},
};
_Static_assert(ARRAY_SIZE(keys) == POLICY_SETTING_COUNT,
               "each setting of a policy needs a key here, and an option of vm launch");

/* `length` characters as a text of the protocol, without spaces around it: no attribute has any. */
static bool text_copy(char target[POLICY_TEXT_LENGTH_MAX + 1], const char *text, size_t length)
{
    for (; length && *text == ' '; length--) {
        text++;
    }
    while (length && text[length - 1] == ' ') {
        length--;
    }
    if (length > POLICY_TEXT_LENGTH_MAX) {
        return false;
    }
    memcpy(target, text, length);
    target[length] = '\0';
    return protocol_text_good(target, POLICY_TEXT_LENGTH_MAX);
}

enum status policy_require(struct launch_policy *policy, const char *text,
                           struct refusal *ret_refusal)
{
    struct policy_rule rule = {.value_count = 0};
    const char *at = strchr(text, '=');
    struct typed_fault fault;

    if (!typed_is_valid(TYPED_ASCII, text, &fault)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "%s", fault.text);
    }
    for (enum host_trait trait = 0; trait < TRAIT_COUNT; trait++) {
        if (strcasecmp(text, host_trait_name(trait)) == 0) {
            policy->health.host_traits |= 1U << trait;
            return STATUS_OK;
        }
    }
    if (policy->rule_count == POLICY_RULE_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_LIMIT, "more than %d requirements",
                      POLICY_RULE_COUNT_MAX);
    }
    if (!at || !text_copy(rule.key, text, (size_t)(at - text))) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "key=value is expected, not %.100s (or secure-boot, hardware-tpm, "
                      "memory-isolation, host-profile)",
                      secret_shape_find(text).what ?: text);
    }
    do {
        size_t length = strcspn(++at, ",");

        if (rule.value_count == POLICY_VALUE_COUNT_MAX) {
            return refuse(ret_refusal, REFUSAL_LIMIT, "more than %d values of %s",
                          POLICY_VALUE_COUNT_MAX, rule.key);
        }
        if (!text_copy(rule.values[rule.value_count++], at, length)) {
            return refuse(ret_refusal, REFUSAL_MALFORMED, "a value of %s is empty or too long",
                          rule.key);
        }
        at += length;
    } while (*at == ',');
    policy->rules[policy->rule_count++] = rule;
    return STATUS_OK;
}

static enum status lost_lease_set(struct launch_policy *policy, const char *text,
                                  struct refusal *ret_refusal)
{
    bool stops = strcasecmp(text, "stop") == 0;

    if (!stops && strcasecmp(text, "pause") != 0) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "is pause or stop, not %s", text);
    }
    policy->on_lost_lease = stops ? ON_LOST_LEASE_STOP : ON_LOST_LEASE_PAUSE;
    return STATUS_OK;
}

const char *on_quarantine_name(enum on_quarantine response)
{
    static const char *const words[] = {
        [ON_QUARANTINE_FENCE] = "fence",
        [ON_QUARANTINE_PAUSE] = "pause",
        [ON_QUARANTINE_STOP] = "stop",
        [ON_QUARANTINE_MIGRATE] = "migrate",
    };

    return words[response];
}

static enum status quarantine_set(struct launch_policy *policy, const char *text,
                                  struct refusal *ret_refusal)
{
    for (enum on_quarantine response = 0; response <= ON_QUARANTINE_MIGRATE; response++) {
        if (strcasecmp(text, on_quarantine_name(response)) == 0) {
            policy->on_quarantine = response;
            return STATUS_OK;
        }
    }
    return refuse(ret_refusal, REFUSAL_MALFORMED, "is fence, pause, stop or migrate, not %s", text);
}

static enum status after_set(struct launch_policy *policy, const char *text,
                             struct refusal *ret_refusal)
{
    struct typed_fault fault;
    uint64_t after_s;

    if (!typed_duration(text, 0, AFTER_MAX_S, &after_s, &fault)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "%s", fault.text);
    }
    policy->after_ms = after_s * 1000;
    return STATUS_OK;
}

static enum status max_pause_set(struct launch_policy *policy, const char *text,
                                 struct refusal *ret_refusal)
{
    uint64_t pause_ms;

    if (duration_ms_parse(view_string(text), &pause_ms) != STATUS_OK ||
        pause_ms < POLICY_PAUSE_MS_MIN || pause_ms > POLICY_PAUSE_MS_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "takes a duration from %s to %s, such as 1500ms or 5s, not %.40s",
                      duration_ms_show(POLICY_PAUSE_MS_MIN).text,
                      duration_ms_show(POLICY_PAUSE_MS_MAX).text, text);
    }
    /* The default has one encoding, so that policies with the same meaning are equal. */
    policy->max_pause_ms = pause_ms == POLICY_PAUSE_MS_DEFAULT ? 0 : (uint32_t)pause_ms;
    return STATUS_OK;
}

static enum status token_issuer_set(struct launch_policy *policy, const char *text,
                                    struct refusal *ret_refusal)
{
    if (!token_prefix_is_valid(text)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "takes a URL such as https://id.example.org/tccp, of up to %d characters, "
                      "with a lower-case host and no login, query, escape or final slash",
                      TOKEN_PREFIX_LENGTH_MAX);
    }
    (void)snprintf(policy->token_issuer, sizeof policy->token_issuer, "%s", text);
    return STATUS_OK;
}

static enum status spread_set(struct launch_policy *policy, const char *text,
                              struct refusal *ret_refusal)
{
    struct typed_fault fault;

    if (!typed_is_valid(TYPED_NAME, text, &fault)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "takes a group's name, or none: %s",
                      fault.text);
    }
    (void)snprintf(policy->spread, sizeof policy->spread, "%s",
                   strcmp(text, "none") == 0 ? "" : text);
    return STATUS_OK;
}

static enum status private_network_set(struct launch_policy *policy, const char *text,
                                       struct refusal *ret_refusal)
{
    if (!private_network_name_is_valid(text)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "takes a network's name, or none: a name has 1 to 63 lower-case letters, "
                      "digits and '-', and neither begins nor ends with '-'");
    }
    (void)snprintf(policy->private_network, sizeof policy->private_network, "%s",
                   strcmp(text, "none") == 0 ? "" : text);
    return STATUS_OK;
}

/* The words that have a value, in a file and as options alike. */
static const struct setter {
    const char *name, *subject; /* of the sentence that says what is wrong */
    bool is_list;
    enum status (*set)(struct launch_policy *policy, const char *text, struct refusal *ret_refusal);
} setters[] = {
    {"require", "a requirement is malformed:", true, policy_require},
    {"on-lost-lease", "--on-lost-lease", false, lost_lease_set},
    {"on-quarantine", "--on-quarantine", false, quarantine_set},
    {"after", "--after", false, after_set},
    {"spread", "--spread", false, spread_set},
    {"private", "--private", false, private_network_set},
    {"max-pause", "--max-pause", false, max_pause_set},
    {"on-unhealthy", "--on-unhealthy", true, health_rule_add},
    {"tokens", "--tokens", true, health_tokens_add},
    {"token-issuer", "--token-issuer", false, token_issuer_set},
    {"attest-every", "--attest-every", false, health_period_set},
    {"cpu-share", "--cpu-share", false, health_cpu_set},
};

/* Of the file, or of the options where that is NULL. NULL: there are no more. */
static const char *text_at(const struct spec_text *given, const struct config_file *file,
                           const struct setter *setter, size_t index)
{
    if (!file) {
        return spec_text_at(given, setter->name, index);
    }
    if (setter->is_list) {
        return index < config_list_size(file, setter->name)
                   ? config_list_item(file, setter->name, index)
                   : NULL;
    }
    return index == 0 && config_has(file, setter->name) ? config_string(file, setter->name) : NULL;
}

static enum exit_code values_set(const struct spec_text *given, const struct config_file *file,
                                 struct launch_policy *policy)
{
    char error[CONFIG_ERROR_SIZE];
    struct refusal refusal;
    const char *text;

    for (const struct setter *setter = setters; setter < setters + ARRAY_SIZE(setters); setter++) {
        for (size_t i = 0; (text = text_at(given, file, setter, i)); i++) {
            if (setter->set(policy, text, &refusal) == STATUS_OK) {
                continue;
            }
            if (!file) {
                return report_usage(given->cli, "%s %s", setter->subject, refusal.detail);
            }
            (void)!config_error(file, setter->name, error, "%s", refusal.detail);
            return report_usage(given->cli, "%s", error);
        }
    }
    return EXIT_DONE;
}

static enum exit_code file_read(const struct spec_text *given, const char *path,
                                struct launch_policy *policy, bool *ret_names_restart,
                                struct fence_gaps *ret_gaps)
{
    OWN(config_file) struct config_file *file = NULL;
    char error[CONFIG_ERROR_SIZE] = "";
    bool says_something = false;
    enum status status = config_file_read(path, keys, ARRAY_SIZE(keys), &file, error);

    if (status != STATUS_OK) {
        return report(given->cli, status == STATUS_NOT_FOUND ? EXIT_NOT_FOUND : EXIT_FAILED, "",
                      "cannot read the policy: %s", error);
    }
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        says_something |= config_has(file, keys[i].name);
    }
    if (!says_something) {
        client_warn(&given->cli->client, "policy-empty", "the policy %s has no settings", path);
    }
    policy->may_migrate = config_flag(file, "may-migrate");
    policy->may_restart = config_flag(file, "may-restart");
    *ret_names_restart = config_has(file, "may-restart");
    ret_gaps->after = !config_has(file, "after");
    ret_gaps->on_quarantine = !config_has(file, "on-quarantine");
    policy->may_revert = config_flag(file, "may-revert");
    policy->may_suspend = config_flag(file, "may-suspend");
    if (config_has(file, "needs-host-profile")) {
        policy->needs_host_profile = config_flag(file, "needs-host-profile");
    }
    if (config_has(file, "dedicated")) {
        policy->dedicated = config_flag(file, "dedicated");
    }
    policy->health.forbids_tracing = config_flag(file, "forbid-tracing");
    policy->health.counts_unknown = config_flag(file, "unknown-is-bad");
    return values_set(given, file, policy);
}

/* These settings qualify rules and tokens, so inherited ones end together with those. */
static void unused_settings_reset(const struct spec_text *given, struct health_policy *health)
{
    if (health->rule_count > 0) {
        return;
    }
    if (!health->token_needs && !spec_text_has(given, "attest-every")) {
        health->period_s = 0;
    }
    health->counts_unknown = spec_text_has(given, "unknown-is-bad");
}

static enum exit_code combination_check(const struct spec_text *given,
                                        const struct launch_policy *policy)
{
    const struct health_policy *health = &policy->health;

    if (policy->on_quarantine == ON_QUARANTINE_MIGRATE && !policy->may_migrate) {
        return report_usage(given->cli, "on-quarantine migrate needs may-migrate");
    }
    if (policy->token_issuer[0] && !health->token_needs) {
        return report_usage(given->cli, "token-issuer needs tokens");
    }
    if (launch_policy_contradiction(policy)) {
        return report_usage(given->cli, "on-unhealthy: %s", launch_policy_contradiction(policy));
    }
    if (health->rule_count == 0 && health->period_s && !health->token_needs) {
        return report_usage(given->cli, "attest-every needs tokens or a rule of on-unhealthy; "
                                        "`tccpctl vm attest --every` watches a VM without them");
    }
    if (health->rule_count == 0 && health->counts_unknown) {
        return report_usage(given->cli, "unknown-is-bad needs a rule of on-unhealthy");
    }
    if (health->token_needs && health->period_s > HEALTH_TOKEN_PERIOD_MAX_S) {
        client_warn(&given->cli->client, "period-shortened",
                    "despite attest-every, the properties of tokens are checked every %dm",
                    HEALTH_TOKEN_PERIOD_MAX_S / 60);
    }
    return EXIT_DONE;
}

enum exit_code policy_read(const struct spec_text *given, const struct launch_policy *former,
                           struct launch_policy *ret_policy, bool *ret_names_restart,
                           struct fence_gaps *ret_gaps)
{
    struct launch_policy policy = {.after_ms = POLICY_AFTER_MS_DEFAULT};
    const char *path = spec_text_value(given, "policy");
    const bool restarts = spec_text_has(given, "may-restart");
    const bool stays_down = spec_text_has(given, "no-restart");
    bool file_names_restart = false;
    struct fence_gaps gaps = {.after = !former, .on_quarantine = !former};

    /* A copy keeps these protections under a new policy, unless that says otherwise. */
    policy.dedicated = former && former->dedicated;
    policy.needs_host_profile = former && launch_policy_needs_closed_hosts(former);
    if (path) {
        CLI_TRY(file_read(given, path, &policy, &file_names_restart, &gaps));
    }
    if (former && !path) {
        policy = *former;
        /* It was said of a disk that lasts. */
        file_names_restart = !spec_text_has(given, "ephemeral");
    }
    if (restarts && stays_down) {
        return report_usage(given->cli, "--may-restart and --no-restart exclude each other");
    }
    CLI_TRY(values_set(given, NULL, &policy));
    policy.may_migrate |= spec_text_has(given, "may-migrate");
    policy.may_restart = restarts || (policy.may_restart && !stays_down);
    policy.may_revert |= spec_text_has(given, "may-revert");
    policy.may_suspend |= spec_text_has(given, "may-suspend");
    policy.dedicated |= spec_text_has(given, "dedicated");
    if (policy.needs_host_profile || policy.dedicated ||
        spec_text_has(given, "needs-host-profile")) {
        policy.needs_host_profile = false; /* The ticket carries the trait instead (ADR 73). */
        policy.health.host_traits |= 1U << TRAIT_HOST_PROFILE;
    }
    policy.health.forbids_tracing |= spec_text_has(given, "forbid-tracing");
    policy.health.counts_unknown |= spec_text_has(given, "unknown-is-bad");
    if (former && !path) {
        unused_settings_reset(given, &policy.health);
    }
    /* Turning tokens off also ends an issuer that was inherited or read from a policy file. */
    if (!policy.health.token_needs && !spec_text_has(given, "token-issuer") &&
        (!path || spec_text_has(given, "tokens"))) {
        policy.token_issuer[0] = '\0';
    }
    CLI_TRY(combination_check(given, &policy));
    *ret_policy = policy;
    *ret_names_restart = restarts || stays_down || file_names_restart;
    ret_gaps->after = gaps.after && !spec_text_has(given, "after");
    ret_gaps->on_quarantine = gaps.on_quarantine && !spec_text_has(given, "on-quarantine");
    return EXIT_DONE;
}

bool policy_key_is_list(const char *key)
{
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        if (strcmp(keys[i].name, key) == 0) {
            return keys[i].type == CONFIG_STRINGS;
        }
    }
    return false;
}
