#include "web/web_config.h"

#include "web/route.h"

#include "lib/daemon/config_file.h"
#include "lib/settings/user_key.h"
#include "lib/transport/address.h"

#include "config.h"

#include <argp.h>
#include <stdlib.h>

#define CONFIG_DEFAULT "/etc/tccp/tccp-web.conf"

enum { INTERVAL_DEFAULT_S = 5, GROUP_SERVICE = 1, GROUP_PERSONAL = 2 };
enum {
    OPTION_CONFIG = 256,
    OPTION_CHECK,
    OPTION_OPEN,
    OPTION_NO_BROWSER,
    OPTION_LISTEN,
    OPTION_CONTEXT,
    OPTION_ADDR,
    OPTION_PERIMETER,
    OPTION_IDENTITY,
    OPTION_PASSPHRASE_FILE,
    OPTION_END,
};

const char *argp_program_version = "tccp-web " PACKAGE_VERSION;

static const struct argp_option options[] = {
    {"config", OPTION_CONFIG, "FILE", 0, "read this file (default: " CONFIG_DEFAULT ")",
     GROUP_SERVICE},
    {"check", OPTION_CHECK, NULL, 0, "check the configuration and the key, then exit",
     GROUP_SERVICE},
    {"open", OPTION_OPEN, NULL, 0, "show your own page, with the settings of tccpctl",
     GROUP_PERSONAL},
    {"no-browser", OPTION_NO_BROWSER, NULL, 0, "only print the page's address", GROUP_PERSONAL},
    {"listen", OPTION_LISTEN, "ADDRESS", 0, "a loopback address (default: a free port)",
     GROUP_PERSONAL},
    {"context", OPTION_CONTEXT, "NAME", 0, "use this context of tccpctl", GROUP_PERSONAL},
    {"addr", OPTION_ADDR, "ADDRESS", 0, "a member's address; may be repeated", GROUP_PERSONAL},
    {"perimeter", OPTION_PERIMETER, "ID", 0, "the pinned perimeter id", GROUP_PERSONAL},
    {"identity", OPTION_IDENTITY, "FILE", 0, "your private key", GROUP_PERSONAL},
    {"passphrase-file", OPTION_PASSPHRASE_FILE, "FILE", 0,
     "read the key's passphrase from this file", GROUP_PERSONAL},
    {.doc = "As a service, with an auditor's key:", .group = GROUP_SERVICE},
    {.doc = "On your own machine:", .group = GROUP_PERSONAL},
    {0},
};

static const struct config_key keys[] = {
    {.name = "addr", .type = CONFIG_STRINGS, .is_required = true},
    {.name = "perimeter", .type = CONFIG_STRING, .is_required = true},
    {.name = "succession-pin", .type = CONFIG_STRING},
    {.name = "identity", .type = CONFIG_STRING, .is_required = true},
    {.name = "passphrase-command", .type = CONFIG_STRING},
    {.name = "listen", .type = CONFIG_STRING, .default_string = "127.0.0.1:7450"},
    {.name = "page-listen", .type = CONFIG_STRING},
    {.name = "customer-metrics", .type = CONFIG_FLAG},
    {.name = "interval-s",
     .type = CONFIG_NUMBER,
     .default_number = INTERVAL_DEFAULT_S,
     .number_min = 1,
     .number_max = 60},
};

/* The last value of each option: "" for a switch, and NULL if it is not given. */
struct arguments {
    const char *values[OPTION_END - OPTION_CONFIG];
    struct user_settings *settings;
};

static const char *given(const struct arguments *arguments, int key)
{
    return arguments->values[key - OPTION_CONFIG];
}

/* NOLINTNEXTLINE(readability-non-const-parameter): argp dictates the signature. */
static error_t on_argument(int key, char *value, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    struct user_settings *settings = arguments->settings;

    if (key == ARGP_KEY_END) {
        const bool is_personal = given(arguments, OPTION_OPEN);

        for (const struct argp_option *option = options; option->name; option++) {
            if (given(arguments, option->key) && is_personal == (option->group == GROUP_SERVICE)) {
                argp_error(state, "--%s %s --open", option->name,
                           is_personal ? "cannot be used with" : "needs");
            }
        }
    } else if (key < OPTION_CONFIG || key >= OPTION_END) {
        return ARGP_ERR_UNKNOWN;
    } else if (settings->address_count == ADDRESS_OPTION_COUNT_MAX) {
        argp_error(state, "more than %d options", ADDRESS_OPTION_COUNT_MAX);
    } else {
        arguments->values[key - OPTION_CONFIG] = value ?: "";
        if (key == OPTION_ADDR) {
            settings->addresses[settings->address_count++] = value;
        }
    }
    return 0;
}

void web_config_read_arguments(struct web_config *config, int argc, char **argv)
{
    struct arguments arguments = {.settings = &config->settings};
    const struct argp argp = {
        .options = options,
        .parser = on_argument,
        .args_doc = "\n--open",
        .doc = "Serves the status page and the Prometheus metrics of a TCCP perimeter.",
    };

    arguments_refuse_secrets(argc, argv);
    (void)argp_parse(&argp, argc, argv, 0, NULL, &arguments);
    config->path = given(&arguments, OPTION_CONFIG);
    config->only_checks = given(&arguments, OPTION_CHECK);
    config->is_personal = given(&arguments, OPTION_OPEN);
    config->opens_browser = !given(&arguments, OPTION_NO_BROWSER);
    config->listen = given(&arguments, OPTION_LISTEN);
    config->context = given(&arguments, OPTION_CONTEXT);
    config->settings.perimeter = given(&arguments, OPTION_PERIMETER);
    config->settings.identity = given(&arguments, OPTION_IDENTITY);
    config->settings.passphrase_file = given(&arguments, OPTION_PASSPHRASE_FILE);
}

static enum exit_code service_load(struct web_config *config)
{
    static const char *const variables[] = {"TCCP_ADDR", "TCCP_PERIMETER", "TCCP_IDENTITY",
                                            "TCCP_PASSPHRASE_COMMAND", "TCCP_SUCCESSION_PIN"};
    struct user_settings *settings = &config->settings;
    char error[CONFIG_ERROR_SIZE];

    /* A service that is started from an operator's shell must not use that operator's key. */
    for (size_t i = 0; i < ARRAY_SIZE(variables); i++) {
        (void)unsetenv(variables[i]);
    }
    if (config_file_read(config->path ?: CONFIG_DEFAULT, keys, ARRAY_SIZE(keys), &settings->file,
                         error) != STATUS_OK) {
        return client_fail(settings->client, EXIT_USAGE,
                           "see tccp-web.conf(5), or run `tccp-web --open` to use the settings of "
                           "tccpctl",
                           "%s", error);
    }
    config->metrics_address = config_string(settings->file, "listen");
    config->page_address = config_string(settings->file, "page-listen");
    config->has_customer_metrics = config_flag(settings->file, "customer-metrics");
    config->interval_s = (unsigned)config_number(settings->file, "interval-s");
    return *config->metrics_address || *config->page_address
               ? EXIT_DONE
               : client_fail(settings->client, EXIT_USAGE, "set at least one of them",
                             "listen and page-listen are both empty");
}

static enum exit_code personal_load(struct web_config *config)
{
    config->metrics_address = "";
    config->page_address = config->listen && *config->listen ? config->listen : "127.0.0.1:0";
    config->interval_s = INTERVAL_DEFAULT_S;
    return user_context_read(config->settings.client, config->context, &config->settings.file);
}

static enum exit_code listen_check(const struct web_config *config, const char *text, bool is_page)
{
    struct address address;

    if (!*text) {
        return EXIT_DONE;
    }
    if (address_parse(text, &address) != STATUS_OK) {
        return client_fail(config->settings.client, EXIT_USAGE,
                           "write it as 127.0.0.1:7450 or [::1]:7450",
                           "cannot listen on %s: it is not a valid address", text);
    }
    if (is_page && (address.is_unix ? config->is_personal : !web_host_is_loopback(address.host))) {
        return client_fail(
            config->settings.client, EXIT_USAGE,
            config->is_personal
                ? "use 127.0.0.1:PORT, and an SSH tunnel from another machine"
                : "set page-listen to 127.0.0.1:PORT for an SSH tunnel, or to unix:/PATH "
                  "for a reverse proxy that authenticates",
            "the page has no login or TLS, and %s is not a loopback address", text);
    }
    return EXIT_DONE;
}

/* A member's local socket has no identity, and may not list VMs. */
static enum exit_code members_check(const struct user_settings *settings)
{
    struct address_list members;
    struct address address;

    CLIENT_TRY(user_addresses(settings, &members));
    for (size_t i = 0; i < members.count; i++) {
        if (address_parse(members.items[i], &address) != STATUS_OK || address.is_unix) {
            return client_fail(settings->client, EXIT_USAGE,
                               "set addr to the members' addresses, as HOST:PORT",
                               "%s is not the network address of a member", members.items[i]);
        }
    }
    return EXIT_DONE;
}

enum exit_code web_config_load(struct web_config *config)
{
    struct user_settings *settings = &config->settings;
    struct digest perimeter_id;
    const char *identity;

    CLIENT_TRY(config->is_personal ? personal_load(config) : service_load(config));
    CLIENT_TRY(listen_check(config, config->metrics_address, false));
    CLIENT_TRY(listen_check(config, config->page_address, true));
    CLIENT_TRY(user_perimeter_id(settings, &perimeter_id));
    CLIENT_TRY(members_check(settings));
    identity = user_identity(settings);
    if (!identity) {
        return client_fail(settings->client, EXIT_USAGE,
                           "pass --identity, set TCCP_IDENTITY, or set it in the context",
                           "no identity is given");
    }
    return user_key_load(settings, identity, &settings->unlocked_key);
}

void web_config_free(struct web_config *config)
{
    private_key_free(config->settings.unlocked_key);
    config_file_cleanup(&config->settings.file);
}
