/* `tccpctl host configure`. The host makes the checks that keep an operator from being locked out.
 */
#include "cli/host/host_client.h"
#include "cli/host/host_commands.h"
#include "cli/host/host_conf.h"

#include "lib/base/net/ip.h"
#include "lib/base/time_text.h"

#include <string.h>

static bool is_dialed(const struct known_host *host, const char *configured)
{
    struct ip_prefix prefix;
    struct address address;

    for (size_t i = 0; i < host->addresses.count; i++) {
        if (address_parse(host->addresses.items[i], &address) == STATUS_OK &&
            ip_prefix_parse(view_string(configured), &prefix) &&
            strcmp(address.host, ip_address_show(&prefix.address).text) == 0) {
            return true;
        }
    }
    return false;
}

/* A host that is reached by a name, or through a forwarded port, keeps that address. */
static bool loses_dialed_address(const struct host_client *host,
                                 const struct host_settings *settings)
{
    bool had = false, has = false;

    for (size_t i = 0; i < host->state->n_addresses; i++) {
        had |= is_dialed(&host->dial.host, host->state->addresses[i]);
    }
    for (unsigned i = 0; i < settings->counts[SETTING_ADDRESSES]; i++) {
        has |= is_dialed(&host->dial.host, host_settings_address(settings, i).right);
    }
    return had && !has;
}

static enum exit_code address_remember(const struct cli *cli, const struct host_client *host,
                                       const struct host_settings *settings)
{
    const struct setting_word first = host_settings_reach(settings);
    const char *reach = option_value(cli, "reach");
    struct known_host known = host->dial.host;

    if (!reach && !loses_dialed_address(host, settings)) {
        return EXIT_DONE;
    }
    CLI_TRY(known_host_add_address(cli, &known, reach ? reach : first.right));
    return known_host_store(cli, &known);
}

static void consequences_note(const struct cli *cli, const char *name,
                              const Tccp__HostChange *change, bool needs_reboot)
{
    if (change->n_changed == 0) {
        note(cli, "%s already has this configuration.", name);
    }
    for (size_t i = 0; i < change->n_changed; i++) {
        if (strcmp(change->changed[i], setting_rule_of(SETTING_MIRROR)->name) == 0) {
            note(cli, "`tccpctl host status %s` shows the state of its mirror.", name);
        }
    }
    if (needs_reboot) {
        note(cli, "Some changes take effect only after `tccpctl host reboot %s`.", name);
    }
    if (change->network_trial_s > 0) {
        note(cli,
             "If no operator connects within %s of its next boot, %s restores its present network "
             "and reboots again.",
             duration_show(change->network_trial_s).text, name);
    }
}

enum exit_code host_configure_run(struct cli *cli)
{
    static const struct column columns[] = {{"NAME", "name", 0},
                                            {"CHANGED", "changed", 0},
                                            {"AFTER REBOOT", "after_reboot", 0},
                                            {NULL, NULL, 0}};
    struct host_question question = {.verb = TCCP__HOST_VERB__HOST_PREVIEW, .what = "configure"};
    OWN(host_client) struct host_client host = {0};
    OWN(host_conf) struct host_conf conf = {0};
    OWN(host_reply) Tccp__HostReply *preview = NULL;
    OWN(value) struct value *object = value_object();
    bool needs_reboot;

    CLI_TRY(host_client_open(&host, cli, argument_at(cli, 0), NULL));
    CLI_TRY(host_conf_load(cli, argument_at(cli, 1), &host.image, &conf));
    question.data = bytes_view(&conf.record);
    CLI_TRY(host_client_ask(&host, &question, &preview));
    if (!preview->change) {
        return report(cli, EXIT_FAILED, "", "%s sent a malformed reply", host.name);
    }
    needs_reboot = host.state->reboot_needed || preview->change->n_after_reboot > 0;
    if (!option_is_set(cli, "dry-run")) {
        /* The address is saved first, so that an interruption cannot lose it. */
        CLI_TRY(address_remember(cli, &host, &conf.settings));
        question.verb = TCCP__HOST_VERB__HOST_CONFIGURE;
        CLI_TRY(host_client_ask(&host, &question, NULL));
        consequences_note(cli, host.name, preview->change, needs_reboot);
    }
    value_set_string(object, "name", host.name);
    answer_set(object, &preview->change->base, NULL);
    value_set_bool(object, "reboot_needed", needs_reboot);
    return output_object(cli, object, columns);
}
