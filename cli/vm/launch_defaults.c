#include "cli/vm/launch_defaults.h"

#include "cli/ssh/ssh_key_files.h"

#include <stdio.h>
#include <string.h>

static void choice_add(struct launch_defaults *defaults, const char *name, const char *value)
{
    const struct option_spec *options = defaults->text.cli->command->options;

    defaults->items[defaults->text.count++] =
        (struct given_option){option_find_in(options, name, strlen(name)), value};
}

static enum exit_code network_choose(const struct cli *cli, struct client_session *session,
                                     struct launch_defaults *defaults)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__NetworkAdd *network;

    CLI_TRY(session_ask(session, SESSION_READ, "list the networks", ADMIN_EMPTY(networks_list),
                        &response));
    if (response->networks->n_networks > 1) {
        return report(cli, EXIT_USAGE,
                      "choose one from `tccpctl network list` with --network, or pass --no-network",
                      "this cloud has %zu networks", response->networks->n_networks);
    }
    network =
        response->networks->n_networks == 1 ? response->networks->networks[0]->settings : NULL;
    if (!network || !typed_is_valid(TYPED_NAME, network->name, NULL)) {
        client_warn(&cli->client, "no-network",
                    "this cloud has no network for you, so only `tccpctl vm console` reaches the "
                    "VM");
        return EXIT_DONE;
    }
    (void)snprintf(defaults->network, sizeof defaults->network, "%s", network->name);
    choice_add(defaults, "network", defaults->network);
    return EXIT_DONE;
}

enum exit_code launch_defaults_choose(const struct cli *cli, struct client_session *session,
                                      struct launch_defaults *ret_defaults)
{
    *ret_defaults = (struct launch_defaults){.text = {cli, cli->option_count, ret_defaults->items}};
    memcpy(ret_defaults->items, cli->options, sizeof cli->options);
    if (option_is_set(cli, "again")) {
        return EXIT_DONE;
    }
    if (!option_is_set(cli, "network") && !option_is_set(cli, "no-network")) {
        CLI_TRY(network_choose(cli, session, ret_defaults));
    }
    if (!option_is_set(cli, "ssh-key") && !option_is_set(cli, "no-ssh-key")) {
        const bool is_needed =
            spec_text_has(&ret_defaults->text, "network") && !option_is_set(cli, "dry-run");

        CLI_TRY(ssh_public_key_choose(cli, is_needed, ret_defaults->ssh_key));
        if (*ret_defaults->ssh_key) {
            choice_add(ret_defaults, "ssh-key", ret_defaults->ssh_key);
        }
    }
    if (!option_is_set(cli, "policy") && !option_is_set(cli, "no-migrate")) {
        choice_add(ret_defaults, "may-migrate", NULL);
    }
    /* A person may have taken long to think of a passphrase. */
    session_restart_timeout(session);
    return EXIT_DONE;
}
