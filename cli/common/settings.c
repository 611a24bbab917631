#include "cli/common/settings.h"

#include "cli/common/output.h"

#include "lib/client/base/files.h"
#include "lib/daemon/config_file.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

enum { TIMEOUT_DEFAULT_S = 30, TIMEOUT_MAX_S = 24 * 3600 };

static const char *const format_names[] = {
    [FORMAT_TABLE] = "table", [FORMAT_WIDE] = "wide", [FORMAT_JSON] = "json",
    [FORMAT_YAML] = "yaml",   [FORMAT_NAME] = "name",
};

static bool format_set(struct cli *cli, const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(format_names); i++) {
        if (strcasecmp(name, format_names[i]) == 0) {
            cli->format = (enum output_format)i;
            return true;
        }
    }
    return false;
}

void settings_early(struct cli *cli, int argc, char **argv)
{
    const char *format = environment_value("TCCP_FORMAT");

    if (format) {
        (void)format_set(cli, format);
    }
    for (int i = 1; i < argc; i++) {
        if (strncmp(argv[i], "-o", 2) == 0) {
            (void)format_set(cli, argv[i][2] ? argv[i] + 2 : i + 1 < argc ? argv[i + 1] : "");
        } else if (strncmp(argv[i], "--output=", 9) == 0) {
            (void)format_set(cli, argv[i] + 9);
        } else if (strcmp(argv[i], "--output") == 0 && i + 1 < argc) {
            (void)format_set(cli, argv[i + 1]);
        }
    }
}

struct user_settings cli_settings(const struct cli *cli)
{
    struct user_settings settings = {
        .client = &cli->client,
        .perimeter = option_value(cli, "perimeter"),
        .identity = option_value(cli, "identity"),
        .passphrase_file = option_value(cli, "passphrase-file"),
        .file = cli->context,
        .unlocked_key = cli->unlocked_key,
    };

    _Static_assert(sizeof settings.addresses >= OPTION_COUNT_MAX * sizeof(char *),
                   "every --addr fits");
    settings.address_count = option_values(cli, "addr", settings.addresses);
    return settings;
}

bool setting_needs_host_profile(const struct cli *cli)
{
    return setting_needs_strict(cli) ||
           (cli->context && config_flag(cli->context, "needs-host-profile"));
}

bool setting_needs_strict(const struct cli *cli)
{
    return cli->context && config_flag(cli->context, "needs-strict");
}

bool setting_needs_share(const struct cli *cli)
{
    return cli->context && config_flag(cli->context, "needs-share");
}

const char *setting_share_key(const struct cli *cli)
{
    const bool is_set = cli->context && config_has(cli->context, "share-key");

    return is_set ? config_string(cli->context, "share-key") : NULL;
}

static const char *setting_defaults(const struct cli *cli)
{
    return user_setting(CLI_SETTINGS(cli), "TCCP_DEFAULTS", "defaults");
}

bool setting_has_join_defaults(const struct cli *cli)
{
    return setting_defaults(cli) != NULL;
}

bool setting_waits(const struct cli *cli)
{
    return option_is_set(cli, "wait") ||
           (setting_has_join_defaults(cli) && !option_is_set(cli, "no-wait"));
}

const char *setting_image_mirror(const struct cli *cli)
{
    return user_setting(CLI_SETTINGS(cli), "TCCP_IMAGE_MIRROR", "image-mirror");
}

enum exit_code setting_expectation(const struct cli *cli, struct bundle_expectation *expectation)
{
    struct trust_anchor anchor;

    CLI_TRY(setting_anchor(cli, &anchor));
    return remember_load(&cli->client, &anchor, expectation);
}

bool setting_hosts_directory(const struct cli *cli, size_t size, char *ret_path)
{
    const char *directory = environment_value("TCCP_HOSTS");
    const char *context = option_is_set(cli, "context") ? option_value(cli, "context")
                                                        : environment_value("TCCP_CONTEXT");
    char name[NAME_MAX + 1];

    if (directory) {
        return (size_t)snprintf(ret_path, size, "%s", directory) < size;
    }
    (void)snprintf(name, sizeof name, "%s%shosts", context ? context : "", context ? "." : "");
    return path_of_config(name, size, ret_path);
}

static enum exit_code timeout_read(struct cli *cli)
{
    uint64_t timeout_s = TIMEOUT_DEFAULT_S;
    enum exit_code exit_code = option_duration(cli, "timeout", TIMEOUT_MAX_S, &timeout_s);

    cli->client.timeout_s = (unsigned)timeout_s;
    return exit_code;
}

static enum exit_code context_read(struct cli *cli)
{
    const char *name = option_value(cli, "context");
    const bool creates_context = cli->command && strcmp(cli->command->noun, "join") == 0;
    char path[PATH_MAX];

    if (!creates_context || !user_context_path(name, path) || file_exists(path)) {
        CLI_TRY(user_context_read(&cli->client, name, &cli->context));
    }
    if (setting_defaults(cli) && strcmp(setting_defaults(cli), JOIN_DEFAULTS) != 0) {
        return report(cli, EXIT_USAGE, "correct TCCP_DEFAULTS or the context, or upgrade tccpctl",
                      "the only value that this release knows for `defaults` is " JOIN_DEFAULTS);
    }
    return EXIT_DONE;
}

enum exit_code settings_read(struct cli *cli)
{
    const char *format;

    CLI_TRY(context_read(cli));
    format =
        option_value(cli, "output") ?: user_setting(CLI_SETTINGS(cli), "TCCP_FORMAT", "format");
    if (format && !format_set(cli, format)) {
        return report_usage(cli, "unknown format %s: table, wide, json, yaml or name", format);
    }
    cli->client.quiet = option_is_set(cli, "quiet");
    cli->client.owner = option_value(cli, "owner");
    cli->client.aws_profile = environment_value("AWS_PROFILE");
    cli->client.verbose = option_is_set(cli, "verbose");
    cli->assume_yes = option_is_set(cli, "yes");
    cli->colorless = option_is_set(cli, "no-color") || environment_value("NO_COLOR");
    return timeout_read(cli);
}

enum exit_code config_run(struct cli *cli)
{
    static const struct column columns[] = {
        {"FORMAT", "format", 0},
        {"ADDRESSES", "addresses", 0},
        {"PERIMETER", "perimeter", 0},
        {"IDENTITY", "identity", 0},
        {"TIMEOUT", "timeout", 0},
        {"NEEDS HOST PROFILE", "needs_host_profile", 0},
        {"NEEDS STRICT", "needs_strict", 0},
        {"NEEDS SHARE", "needs_share", 0},
        {"SHARE KEY", "share_key", COLUMN_WIDE},
        {"DEFAULTS", "defaults", 0},
        {"IMAGE MIRROR", "image_mirror", 0},
        {"SUCCESSION PIN", "succession_pin", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    OWN(value) struct value *object = value_object();
    struct address_list addresses;
    struct value *list = value_list();

    value_set_string(object, "format", format_names[cli->format]);
    value_set(object, "addresses", list);
    CLI_TRY(setting_addresses(cli, &addresses));
    for (size_t i = 0; i < addresses.count; i++) {
        value_add(list, value_string(addresses.items[i]));
    }
    value_set_string(object, "perimeter", setting_perimeter(cli));
    value_set_string(object, "identity", setting_identity(cli));
    value_set_number(object, "timeout", cli->client.timeout_s);
    value_set_bool(object, "needs_host_profile", setting_needs_host_profile(cli));
    value_set_bool(object, "needs_strict", setting_needs_strict(cli));
    value_set_bool(object, "needs_share", setting_needs_share(cli));
    value_set_string(object, "share_key", setting_share_key(cli));
    value_set_string(object, "defaults", setting_defaults(cli));
    value_set_string(object, "image_mirror", setting_image_mirror(cli));
    value_set_string(object, "succession_pin", user_succession_text(CLI_SETTINGS(cli)));
    return output_object(cli, object, columns);
}
