#include "cli/ec2/options.h"

#include "cli/common/settings.h"
#include "cli/common/vm_command.h"
#include "cli/ec2/service/team_keys.h"

#include "lib/client/base/files.h"
#include "lib/settings/user_key.h"

#include "config.h"

#include <argp.h>

#define LISTEN_DEFAULT "127.0.0.1:8773"
#define REGION_DEFAULT "us-east-1"

enum { GROUP_ENDPOINT = 1, GROUP_CLIENT, GRACE_DEFAULT_S = 60, REGION_LENGTH_MAX = 32 };
enum {
    OPTION_IMAGES = 256,
    OPTION_ENV,
    OPTION_LISTEN,
    OPTION_NETWORK,
    OPTION_REQUIRE_SUBNET,
    OPTION_REGION,
    OPTION_GRACE,
    OPTION_STATE,
    OPTION_ACCOUNT,
    OPTION_TEAM,
    OPTION_YES,
    OPTION_ADOPT,
    OPTION_NEW_CREDENTIALS,
    OPTION_VERBOSE,
    OPTION_CONTEXT,
    OPTION_ADDR,
    OPTION_PERIMETER,
    OPTION_IDENTITY,
    OPTION_PASSPHRASE_FILE,
    OPTION_END,
};

const char *argp_program_version = "tccp-ec2 " PACKAGE_VERSION;

static const struct argp_option option_table[] = {
    {"images", OPTION_IMAGES, "DIR", 0, "the directory whose files NAME.vm are the AMIs",
     GROUP_ENDPOINT},
    {"env", OPTION_ENV, "FILE", 0, "write the endpoint's URL, region and credentials to this file",
     GROUP_ENDPOINT},
    {"listen", OPTION_LISTEN, "ADDRESS", 0, "a loopback address (default: " LISTEN_DEFAULT ")",
     GROUP_ENDPOINT},
    {"network", OPTION_NETWORK, "NAME", 0,
     "the default subnet (default: the perimeter's only network)", GROUP_ENDPOINT},
    {"require-subnet", OPTION_REQUIRE_SUBNET, NULL, 0,
     "refuse Terraform's launches without a subnet (default with --team, or after `tccpctl join`)",
     GROUP_ENDPOINT},
    {"region", OPTION_REGION, "NAME", 0, "the region's name (default: " REGION_DEFAULT ")",
     GROUP_ENDPOINT},
    {"grace", OPTION_GRACE, "DURATION", 0, "how long a guest has to shut down (default: 1m)",
     GROUP_ENDPOINT},
    {"state", OPTION_STATE, "FILE", 0, "the state file (default: in ~/.local/state/tccp/ec2)",
     GROUP_ENDPOINT},
    {"adopt", OPTION_ADOPT, NULL, 0, "rebuild lost records from your VMs and disks",
     GROUP_ENDPOINT},
    {"account", OPTION_ACCOUNT, "KEY", 0,
     "use the account that this public key file or key id has founded (default: your own)",
     GROUP_ENDPOINT},
    {"team", OPTION_TEAM, "DIR", 0, "trust the keys NAME.pub in this directory", GROUP_ENDPOINT},
    {"yes", OPTION_YES, NULL, 0, "confirm without a question", GROUP_ENDPOINT},
    {"new-credentials", OPTION_NEW_CREDENTIALS, NULL, 0, "replace the access key and its secret",
     GROUP_ENDPOINT},
    {"verbose", OPTION_VERBOSE, NULL, 0, "also log each request that fails", GROUP_ENDPOINT},
    {"context", OPTION_CONTEXT, "NAME", 0, "use this context of tccpctl", GROUP_CLIENT},
    {"addr", OPTION_ADDR, "ADDRESS", 0, "a member's address; may be repeated", GROUP_CLIENT},
    {"perimeter", OPTION_PERIMETER, "ID", 0, "the pinned perimeter id", GROUP_CLIENT},
    {"identity", OPTION_IDENTITY, "FILE", 0, "your private key", GROUP_CLIENT},
    {"passphrase-file", OPTION_PASSPHRASE_FILE, "FILE", 0,
     "read the key's passphrase from this file", GROUP_CLIENT},
    {.doc = "As for tccpctl, whose settings apply:", .group = GROUP_CLIENT},
    {0},
};

/* The last value of each option: "" for a switch, and NULL if it is not given. */
struct ec2_arguments {
    const char *values[OPTION_END - OPTION_IMAGES];
    struct user_settings *settings;
    struct ec2_options *options;
};

static const char *given(const struct ec2_arguments *arguments, int key)
{
    return arguments->values[key - OPTION_IMAGES];
}

static void command_read(struct argp_state *state, struct ec2_options *options)
{
    char **words = state->argv + state->next;
    const size_t count = (size_t)(state->argc - state->next);
    const bool is_team = strcmp(words[0], "team") == 0;

    if (count == 1 && strcmp(words[0], "confirm") == 0) {
        options->command = EC2_COMMAND_CONFIRM;
    } else if (is_team && (count == 1 || (count == 2 && strcmp(words[1], "list") == 0))) {
        options->command = EC2_COMMAND_LIST;
    } else if (is_team && count > 2 && count - 2 <= EC2_MEMBER_COUNT_MAX &&
               (strcmp(words[1], "add") == 0 || strcmp(words[1], "remove") == 0)) {
        options->command = strcmp(words[1], "add") == 0 ? EC2_COMMAND_ADD : EC2_COMMAND_REMOVE;
        options->keys = words + 2;
        options->key_count = count - 2;
    } else {
        argp_error(
            state,
            "the commands are `team list`, `team add KEY...`, `team remove KEY...` and `confirm`");
    }
}

/* NOLINTNEXTLINE(readability-non-const-parameter): argp dictates the signature. */
static error_t on_argument(int key, char *value, struct argp_state *state)
{
    struct ec2_arguments *arguments = state->input;
    struct user_settings *settings = arguments->settings;

    if (key == ARGP_KEY_ARGS) {
        command_read(state, arguments->options);
        return 0;
    }
    if (key == ARGP_KEY_END && arguments->options->command == EC2_COMMAND_SERVE &&
        (!given(arguments, OPTION_IMAGES) || !given(arguments, OPTION_ENV))) {
        argp_error(state, "--images and --env are needed");
    }
    if (key < OPTION_IMAGES || key >= OPTION_END) {
        return ARGP_ERR_UNKNOWN;
    }
    arguments->values[key - OPTION_IMAGES] = value ?: "";
    if (key == OPTION_ADDR && settings->address_count == ADDRESS_OPTION_COUNT_MAX) {
        argp_error(state, "more than %d addresses", ADDRESS_OPTION_COUNT_MAX);
    } else if (key == OPTION_ADDR) {
        settings->addresses[settings->address_count++] = value;
    }
    return 0;
}

static enum exit_code endpoint_read(const struct ec2_arguments *arguments, struct ec2_site *site)
{
    const char *grace = given(arguments, OPTION_GRACE),
               *region = given(arguments, OPTION_REGION) ?: REGION_DEFAULT;
    uint64_t grace_s = GRACE_DEFAULT_S;
    struct typed_fault fault;

    if (grace && !typed_duration(grace, 0, VM_GRACE_MAX_S, &grace_s, &fault)) {
        return report_usage(&site->cli, "--grace %s", fault.text);
    }
    if (!*region || strlen(region) > REGION_LENGTH_MAX ||
        region[strspn(region, "abcdefghijklmnopqrstuvwxyz0123456789-")] != '\0') {
        return report_usage(&site->cli, "--region takes a name such as " REGION_DEFAULT);
    }
    site->region = region;
    site->team_directory = given(arguments, OPTION_TEAM);
    site->may_adopt = given(arguments, OPTION_ADOPT) != NULL;
    site->cli.assume_yes = given(arguments, OPTION_YES) != NULL;
    site->grace_ms = grace_s * 1000;
    site->image_directory = given(arguments, OPTION_IMAGES);
    site->default_network = given(arguments, OPTION_NETWORK);
    return site->default_network
               ? typed_check(&site->cli, "--network", TYPED_NAME, site->default_network)
               : EXIT_DONE;
}

static enum exit_code identity_read(const struct ec2_arguments *arguments, struct ec2_site *site)
{
    struct user_settings *settings = &site->settings;
    struct address_list addresses;

    settings->perimeter = given(arguments, OPTION_PERIMETER);
    settings->identity = given(arguments, OPTION_IDENTITY);
    settings->passphrase_file = given(arguments, OPTION_PASSPHRASE_FILE);
    CLI_TRY(user_context_read(settings->client, given(arguments, OPTION_CONTEXT), &settings->file));
    site->cli.context = settings->file;
    CLI_TRY(user_perimeter_id(settings, &site->perimeter_id));
    CLI_TRY(user_addresses(settings, &addresses));
    if (!address_list_needs_identity(&addresses) || !user_identity(settings)) {
        return report(
            &site->cli, EXIT_USAGE, "set them as for tccpctl; `tccpctl config` shows them",
            "the endpoint needs a customer's identity, and the members' network addresses");
    }
    return user_key_load(settings, user_identity(settings), &settings->unlocked_key);
}

static enum exit_code account_read(const char *word, struct ec2_site *site)
{
    site->key_id = sha256(private_key_spki(site->settings.unlocked_key));
    site->founder = site->key_id;
    /* A member who forgot it would work on an account of their own, and see no mistake. */
    if (site->team_directory && !word) {
        return report_usage(&site->cli, "--team needs --account with the public key of the "
                                        "account's founder, even if that is yours");
    }
    return word ? ec2_key_id_read(site, word, &site->founder) : EXIT_DONE;
}

/* Each customer of each perimeter has a file for each account. */
static enum exit_code state_path_find(const struct ec2_site *site, const char *named,
                                      struct ec2_options *options)
{
    const bool is_own = digest_equal(&site->founder, &site->key_id);
    const struct phrase name =
        phrase_of("ec2/%s-%s%s%s", hex_short(digest_view(&site->perimeter_id)).text,
                  hex_short(digest_view(&site->key_id)).text, is_own ? "" : "-",
                  is_own ? "" : hex_short(digest_view(&site->founder)).text);

    if (named) {
        return path_extend(&site->cli.client, named, "", options->state_path);
    }
    return client_state_path(&site->cli.client, name.text, options->state_path)
               ? EXIT_DONE
               : report_usage(&site->cli, "there is no home directory, so --state is needed");
}

enum exit_code ec2_options_read(int argc, char **argv, struct ec2_site *site,
                                struct ec2_options *ret_options)
{
    struct ec2_arguments arguments = {.settings = &site->settings, .options = ret_options};
    const struct argp argp = {
        .options = option_table,
        .parser = on_argument,
        .args_doc = "--images DIR --env FILE\nteam list\nteam add|remove KEY...\nconfirm",
        .doc =
            "Serves a subset of the EC2 API on this machine, so that awscli, Terraform and Ansible "
            "can run your VMs in a TCCP perimeter.\v`team` shows or changes who shares the "
            "account. `confirm` reviews its records after a recovery of the coordinator.",
    };

    arguments_refuse_secrets(argc, argv);
    *ret_options = (struct ec2_options){.command = EC2_COMMAND_SERVE};
    (void)argp_parse(&argp, argc, argv, 0, NULL, &arguments);
    ret_options->env_path = given(&arguments, OPTION_ENV);
    ret_options->listen = given(&arguments, OPTION_LISTEN) ?: LISTEN_DEFAULT;
    ret_options->renews_credentials = given(&arguments, OPTION_NEW_CREDENTIALS) != NULL;
    ret_options->is_verbose = given(&arguments, OPTION_VERBOSE) != NULL;
    site->settings.client = &site->cli.client;
    CLI_TRY(endpoint_read(&arguments, site));
    CLI_TRY(identity_read(&arguments, site));
    site->requires_subnet = given(&arguments, OPTION_REQUIRE_SUBNET) || site->team_directory ||
                            setting_has_join_defaults(&site->cli);
    CLI_TRY(account_read(given(&arguments, OPTION_ACCOUNT), site));
    return state_path_find(site, given(&arguments, OPTION_STATE), ret_options);
}
