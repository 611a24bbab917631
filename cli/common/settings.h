/* The user's settings as the command line gives them, and those that only tccpctl has. */
#ifndef TCCP_CLI_SETTINGS_H
#define TCCP_CLI_SETTINGS_H

#include "cli/common/cli.h"

#include "lib/settings/user_settings.h"

/* The form of error messages, found before the command line is read for real. */
void settings_early(struct cli *cli, int argc, char **argv);
enum exit_code settings_read(struct cli *cli);

struct user_settings cli_settings(const struct cli *cli);
/* A pointer to them, which is valid in the enclosing block. */
#define CLI_SETTINGS(cli) ((const struct user_settings[]){cli_settings(cli)})
#define setting_perimeter(cli) user_perimeter(CLI_SETTINGS(cli))
#define setting_identity(cli) user_identity(CLI_SETTINGS(cli))
#define setting_addresses(cli, ret_list) user_addresses(CLI_SETTINGS(cli), ret_list)
#define setting_perimeter_id(cli, ret_id) user_perimeter_id(CLI_SETTINGS(cli), ret_id)
#define setting_anchor(cli, ret_anchor) user_anchor(CLI_SETTINGS(cli), ret_anchor)

/* Whether the context demands the host profile of new VMs and of proofs. */
bool setting_needs_host_profile(const struct cli *cli);
/* Whether it also demands strict mode, which implies the host profile. */
bool setting_needs_strict(const struct cli *cli);
/* Whether the context demands a key share of new VMs. */
bool setting_needs_share(const struct cli *cli);
/* The file with the public key of the service for new shares, or NULL for this machine's. */
const char *setting_share_key(const struct cli *cli);
/* Whether the defaults of `join` apply. Without them, commands keep those of earlier releases. */
bool setting_has_join_defaults(const struct cli *cli);
/* Whether a command waits for its result: with --wait, or by those defaults. */
bool setting_waits(const struct cli *cli);
/* NULL if images come from their publishers. */
const char *setting_image_mirror(const struct cli *cli);
/* Calls remember_load() with the pinned perimeter. */
enum exit_code setting_expectation(const struct cli *cli, struct bundle_expectation *expectation);

/* The directory of the known closed hosts: TCCP_HOSTS, or one for each context. */
bool setting_hosts_directory(const struct cli *cli, size_t size, char *ret_path);

enum exit_code config_run(struct cli *cli);

#endif
