#include "cli/vm/policy_settings.h"

#include "cli/common/settings.h"

#include "lib/base/time_text.h"

#include <stdio.h>
#include <string.h>

static struct value *requirements_value(const struct launch_policy *policy)
{
    struct value *list = value_list();

    for (unsigned i = 0; i < policy->rule_count; i++) {
        const struct policy_rule *rule = &policy->rules[i];
        char text[sizeof *rule];
        size_t used = (size_t)snprintf(text, sizeof text, "%s", rule->key);

        for (unsigned k = 0; k < rule->value_count; k++) {
            used += (size_t)snprintf(text + used, sizeof text - used, "%c%s", k ? ',' : '=',
                                     rule->values[k]);
        }
        value_add(list, value_string(text));
    }
    for (enum host_trait trait = 0; trait < TRAIT_COUNT; trait++) {
        if (trait != TRAIT_HOST_PROFILE && policy->health.host_traits >> trait & 1) {
            value_add(list, value_string(host_trait_name(trait)));
        }
    }
    return list;
}

static struct value *responses_value(const struct launch_policy *policy)
{
    struct value *list = value_list();

    for (unsigned i = 0; i < policy->health.rule_count; i++) {
        const struct health_rule *rule = &policy->health.rules[i];

        value_add(list, value_format("%s=%s:%u", health_property_name(rule->property),
                                     health_response_name(rule->response), rule->in_a_row));
    }
    return list;
}

static struct value *tokens_value(const struct launch_policy *policy)
{
    struct value *list = value_list();

    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        if (health_policy_token_needs(&policy->health, property)) {
            value_add(list, value_string(health_property_name(property)));
        }
    }
    return list;
}

static struct value *token_issuer_value(const struct launch_policy *policy)
{
    return policy->token_issuer[0] ? value_string(policy->token_issuer) : value_null();
}

static struct value *spread_value(const struct launch_policy *policy)
{
    return policy->spread[0] ? value_string(policy->spread) : value_null();
}

static struct value *private_network_value(const struct launch_policy *policy)
{
    return policy->private_network[0] ? value_string(policy->private_network) : value_null();
}

static struct value *lost_lease_value(const struct launch_policy *policy)
{
    return value_string(policy->on_lost_lease == ON_LOST_LEASE_STOP ? "stop" : "pause");
}

static struct value *quarantine_value(const struct launch_policy *policy)
{
    return value_string(on_quarantine_name(policy->on_quarantine));
}

static struct value *after_value(const struct launch_policy *policy)
{
    return value_string(duration_show(policy->after_ms / 1000).text);
}

static struct value *max_pause_value(const struct launch_policy *policy)
{
    return value_string(duration_ms_show(launch_policy_max_pause_ms(policy)).text);
}

static struct value *host_profile_value(const struct launch_policy *policy)
{
    return value_bool(launch_policy_needs_closed_hosts(policy));
}

static struct value *period_value(const struct launch_policy *policy)
{
    return value_string(duration_show(policy->health.period_s ?: HEALTH_PERIOD_DEFAULT_S).text);
}

static struct value *cpu_share_value(const struct launch_policy *policy)
{
    return value_number(policy->health.cpu_percent ?: HEALTH_CPU_PERCENT_DEFAULT);
}

static const struct launch_policy defaults = {.after_ms = POLICY_AFTER_MS_DEFAULT};

#define MEMBER(name) offsetof(struct launch_policy, name), sizeof defaults.name
static const struct policy_setting {
    const char *option, *key;
    size_t offset, size; /* of the member that --unset resets */
    uint32_t traits;     /* that it resets too */
    struct value *(*describe)(const struct launch_policy *policy); /* NULL for a flag */
} settings[] = {
    {"require", "require", MEMBER(rule_count), ~(1U << TRAIT_HOST_PROFILE), requirements_value},
    {"spread", "spread", MEMBER(spread), 0, spread_value},
    {"private", "private", MEMBER(private_network), 0, private_network_value},
    {"on-lost-lease", "on_lost_lease", MEMBER(on_lost_lease), 0, lost_lease_value},
    {"on-quarantine", "on_quarantine", MEMBER(on_quarantine), 0, quarantine_value},
    {"after", "after", MEMBER(after_ms), 0, after_value},
    {"may-migrate", "may_migrate", MEMBER(may_migrate), 0, NULL},
    {"max-pause", "max_pause", MEMBER(max_pause_ms), 0, max_pause_value},
    {"may-suspend", "may_suspend", MEMBER(may_suspend), 0, NULL},
    {"may-restart", "may_restart", MEMBER(may_restart), 0, NULL},
    {"may-revert", "may_revert", MEMBER(may_revert), 0, NULL},
    {"needs-host-profile", "needs_host_profile", MEMBER(needs_host_profile),
     1U << TRAIT_HOST_PROFILE, host_profile_value},
    {"dedicated", "dedicated", MEMBER(dedicated), 0, NULL},
    {"on-unhealthy", "on_unhealthy", MEMBER(health.rule_count), 0, responses_value},
    {"tokens", "tokens", MEMBER(health.token_needs), 0, tokens_value},
    {"token-issuer", "token_issuer", MEMBER(token_issuer), 0, token_issuer_value},
    {"attest-every", "attest_every", MEMBER(health.period_s), 0, period_value},
    {"cpu-share", "cpu_share", MEMBER(health.cpu_percent), 0, cpu_share_value},
    {"forbid-tracing", "forbid_tracing", MEMBER(health.forbids_tracing), 0, NULL},
    {"unknown-is-bad", "unknown_is_bad", MEMBER(health.counts_unknown), 0, NULL},
};
_Static_assert(ARRAY_SIZE(settings) == POLICY_SETTING_COUNT, "each setting needs a row");

void policy_settings_describe(const struct launch_policy *policy, struct value *object,
                              struct column ret_columns[POLICY_SETTING_COUNT])
{
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        const struct policy_setting *setting = &settings[i];

        value_set(object, setting->key,
                  setting->describe ? setting->describe(policy)
                                    : value_bool(((const uint8_t *)policy)[setting->offset]));
        ret_columns[i] = (struct column){setting->option, setting->key, 0};
    }
}

static bool setting_reset(struct launch_policy *policy, const char *option)
{
    for (const struct policy_setting *row = settings; row < settings + ARRAY_SIZE(settings);
         row++) {
        if (strcmp(row->option, option) == 0) {
            memcpy((uint8_t *)policy + row->offset, (const uint8_t *)&defaults + row->offset,
                   row->size);
            policy->health.host_traits &= ~row->traits;
            return true;
        }
    }
    return false;
}

static enum exit_code unset_apply(const struct cli *cli, struct launch_policy *policy)
{
    const char *option;

    for (size_t i = 0; (option = option_value_at(cli, "unset", i)); i++) {
        if (!setting_reset(policy, option)) {
            return report(cli, EXIT_USAGE,
                          "`tccpctl vm policy show` lists the settings, from require on; "
                          "--no-network removes the NICs",
                          "--unset takes a setting, such as may-migrate, not %s", option);
        }
        if (option_is_set(cli, option) || option_is_set(cli, "policy")) {
            return report_usage(cli, "--unset %s and --%s exclude each other", option,
                                option_is_set(cli, option) ? option : "policy");
        }
    }
    return EXIT_DONE;
}

enum exit_code policy_settings_edit(const struct cli *cli, bool is_persistent,
                                    struct launch_policy *policy)
{
    const struct spec_text given = spec_text_of_options(cli);
    struct launch_policy base = *policy;
    const uint64_t after_ms = policy->after_ms;
    struct fence_gaps gaps;
    const char *unset;
    bool has_old_flag, names_restart;

    CLI_TRY(unset_apply(cli, &base));
    for (size_t i = 0; i < cli->option_count; i++) {
        (void)setting_reset(&base, cli->options[i].spec->name);
    }
    /* policy_read() would turn this flag of earlier releases into the trait (ADR 73). */
    has_old_flag = TAKE(base.needs_host_profile);
    CLI_TRY(policy_read(&given, &base, policy, &names_restart, &gaps));
    for (size_t i = 0; (unset = option_value_at(cli, "unset", i)); i++) {
        gaps.on_quarantine |= strcmp(unset, "on-quarantine") == 0;
    }
    fence_defaults_keep(policy, gaps, after_ms, setting_has_join_defaults(cli));
    policy->needs_host_profile = has_old_flag;
    if (!names_restart) {
        policy->may_restart = is_persistent;
    }
    return EXIT_DONE;
}
