#include "cli/web/web_config.h"

#include "cli/common/passphrase.h"
#include "cli/common/settings.h"
#include "cli/web/route.h"

#include "lib/daemon/config_file.h"
#include "lib/transport/address.h"

#include "config.h"

#include <argp.h>
#include <stdlib.h>

#define CONFIG_DEFAULT "/etc/tccp/tccp-web.conf"

enum { INTERVAL_DEFAULT_S = 5, KEY_FIRST = 256, SERVICE_OPTION_COUNT = 2 };

const char *argp_program_version = "tccp-web " PACKAGE_VERSION;

/* The options of the service come first. */
static const struct option_spec specs[] = {
    {"config", 0, "FILE", "read this file (default: " CONFIG_DEFAULT ")"},
    {"check", 0, NULL, "check the configuration and the key, then exit"},
    {"open", 0, NULL, "show your own page, with the settings of tccpctl"},
    {"no-browser", 0, NULL, "only print the page's address"},
    {"listen", 0, "ADDRESS", "a loopback address (default: a free port)"},
    {"context", 0, "NAME", "use this context of tccpctl"},
    {"addr", 0, "ADDRESS", "a member's address; may be repeated"},
    {"perimeter", 0, "ID", "the pinned perimeter id"},
    {"identity", 0, "FILE", "your private key"},
    {"passphrase-file", 0, "FILE", "read the key's passphrase from this file"},
};

static const struct config_key keys[] = {
    {.name = "addr", .type = CONFIG_STRINGS, .is_required = true},
    {.name = "perimeter", .type = CONFIG_STRING, .is_required = true},
    {.name = "succession-pin", .type = CONFIG_STRING},
    {.name = "identity", .type = CONFIG_STRING, .is_required = true},
    {.name = "passphrase-command", .type = CONFIG_STRING},
    {.name = "listen", .type = CONFIG_STRING, .default_string = "127.0.0.1:7450"},
    {.name = "page-listen", .type = CONFIG_STRING},
    {.name = "interval-s",
     .type = CONFIG_NUMBER,
     .default_number = INTERVAL_DEFAULT_S,
     .number_min = 1,
     .number_max = 60},
};

/* NOLINTNEXTLINE(readability-non-const-parameter): argp dictates the signature. */
static error_t on_argument(int key, char *value, struct argp_state *state)
{
    struct web_config *config = state->input;
    struct cli *cli = &config->cli;

    if (key == ARGP_KEY_END) {
        config->is_personal = option_is_set(cli, "open");
        for (size_t i = 0; i < ARRAY_SIZE(specs); i++) {
            if (option_is_set(cli, specs[i].name) &&
                config->is_personal == (i < SERVICE_OPTION_COUNT)) {
                argp_error(state, "--%s %s --open", specs[i].name,
                           config->is_personal ? "cannot be used with" : "needs");
            }
        }
    } else if (key < KEY_FIRST || key >= KEY_FIRST + (int)ARRAY_SIZE(specs)) {
        return ARGP_ERR_UNKNOWN;
    } else if (cli->option_count == OPTION_COUNT_MAX) {
        argp_error(state, "more than %d options", OPTION_COUNT_MAX);
    } else {
        cli->options[cli->option_count].spec = &specs[key - KEY_FIRST];
        cli->options[cli->option_count++].value = value;
    }
    return 0;
}

void web_config_read_arguments(struct web_config *config, int argc, char **argv)
{
    struct argp_option options[2 + ARRAY_SIZE(specs) + 1] = {
        {.doc = "As a service, with an auditor's key:", .group = 1},
        {.doc = "On your own machine:", .group = 2},
    };
    const struct argp argp = {
        .options = options,
        .parser = on_argument,
        .args_doc = "\n--open",
        .doc = "Serves the status page and the Prometheus metrics of a TCCP perimeter.",
    };

    for (int i = 0; i < (int)ARRAY_SIZE(specs); i++) {
        options[2 + i] = (struct argp_option){.name = specs[i].name,
                                              .key = KEY_FIRST + i,
                                              .arg = specs[i].argument,
                                              .doc = specs[i].help,
                                              .group = i < SERVICE_OPTION_COUNT ? 1 : 2};
    }
    (void)argp_parse(&argp, argc, argv, 0, NULL, config);
}

static enum exit_code service_load(struct web_config *config)
{
    static const char *const variables[] = {"TCCP_ADDR", "TCCP_PERIMETER", "TCCP_IDENTITY",
                                            "TCCP_PASSPHRASE_COMMAND"};
    struct cli *cli = &config->cli;
    const char *path = option_value(cli, "config");
    char error[CONFIG_ERROR_SIZE];

    /* A service that is started from an operator's shell must not use that operator's key. */
    for (size_t i = 0; i < ARRAY_SIZE(variables); i++) {
        (void)unsetenv(variables[i]);
    }
    if (config_file_read(path ? path : CONFIG_DEFAULT, keys, ARRAY_SIZE(keys), &cli->context,
                         error) != STATUS_OK) {
        return report(cli, EXIT_USAGE,
                      "see tccp-web.conf(5), or run `tccp-web --open` to use the settings of "
                      "tccpctl",
                      "%s", error);
    }
    config->metrics_address = config_string(cli->context, "listen");
    config->page_address = config_string(cli->context, "page-listen");
    config->interval_s = (unsigned)config_number(cli->context, "interval-s");
    return *config->metrics_address || *config->page_address
               ? EXIT_DONE
               : report(cli, EXIT_USAGE, "set at least one of them",
                        "listen and page-listen are both empty");
}

static enum exit_code personal_load(struct web_config *config)
{
    const char *address = option_value(&config->cli, "listen");

    config->metrics_address = "";
    config->page_address = address && *address ? address : "127.0.0.1:0";
    config->interval_s = INTERVAL_DEFAULT_S;
    return settings_read(&config->cli);
}

static enum exit_code listen_check(const struct web_config *config, const char *text, bool is_page)
{
    struct address address;

    if (!*text) {
        return EXIT_DONE;
    }
    if (address_parse(text, &address) != STATUS_OK) {
        return report(&config->cli, EXIT_USAGE, "write it as 127.0.0.1:7450 or [::1]:7450",
                      "cannot listen on %s: it is not a valid address", text);
    }
    if (is_page && (address.is_unix ? config->is_personal : !web_host_is_loopback(address.host))) {
        return report(&config->cli, EXIT_USAGE,
                      config->is_personal
                          ? "use 127.0.0.1:PORT, and an SSH tunnel from another machine"
                          : "set page-listen to 127.0.0.1:PORT for an SSH tunnel, or to unix:/PATH "
                            "for a reverse proxy that authenticates",
                      "the page has no login or TLS, and %s is not a loopback address", text);
    }
    return EXIT_DONE;
}

/* A member's local socket has no identity, and may not list VMs. */
static enum exit_code members_check(const struct cli *cli)
{
    struct address_list members;
    struct address address;

    CLI_TRY(setting_addresses(cli, &members));
    for (size_t i = 0; i < members.count; i++) {
        if (address_parse(members.items[i], &address) != STATUS_OK || address.is_unix) {
            return report(cli, EXIT_USAGE, "set addr to the members' addresses, as HOST:PORT",
                          "%s is not the network address of a member", members.items[i]);
        }
    }
    return EXIT_DONE;
}

enum exit_code web_config_load(struct web_config *config)
{
    struct cli *cli = &config->cli;
    struct digest perimeter_id;
    const char *identity;

    CLI_TRY(config->is_personal ? personal_load(config) : service_load(config));
    CLI_TRY(listen_check(config, config->metrics_address, false));
    CLI_TRY(listen_check(config, config->page_address, true));
    CLI_TRY(setting_perimeter_id(cli, &perimeter_id));
    CLI_TRY(members_check(cli));
    identity = setting_identity(cli);
    if (!identity) {
        return report(cli, EXIT_USAGE,
                      "pass --identity, set TCCP_IDENTITY, or set it in the context",
                      "no identity is given");
    }
    return key_load(cli, identity, &cli->unlocked_key);
}

void web_config_free(struct web_config *config)
{
    private_key_free(config->cli.unlocked_key);
    settings_free(&config->cli);
}
