/*
 * Settings: an option, then the environment, then the context's file, then the default.
 *
 *     --context   TCCP_CONTEXT    a name; its file is ~/.config/tccp/NAME.conf, without a name
 *                                 ~/.config/tccp/config
 *     --addr      TCCP_ADDR       addr = {"a:7001", "b:7001"}   members, or unix:/path
 *     --perimeter TCCP_PERIMETER  perimeter = "tccp1-..."       the pinned id
 *            TCCP_SUCCESSION_PIN  succession-pin = "1-..."
 *     --identity  TCCP_IDENTITY   identity = "/path/alice.key"
 *     -o          TCCP_FORMAT     format = "table"
 *                                 needs-host-profile = true
 */
#ifndef TCCP_CLI_SETTINGS_H
#define TCCP_CLI_SETTINGS_H

#include "cli/common/cli.h"

#include "lib/client/session/session.h"

/* The form of error messages, found before the command line is read for real. */
void settings_early(struct cli *cli, int argc, char **argv);
enum exit_code settings_read(struct cli *cli);
void settings_free(struct cli *cli);

/* NULL where nothing says it. */
const char *setting_perimeter(const struct cli *cli);
const char *setting_identity(const struct cli *cli);
/* A shell command that prints the passphrase of the identity. */
const char *setting_passphrase_command(const struct cli *cli);
/* Whether the context demands the host profile of new VMs and of proofs. */
bool setting_needs_host_profile(const struct cli *cli);
/* The HOST of "relay:HOST", or NULL for any other address. */
const char *address_relay_host(const char *text);
/* At least one. */
enum exit_code setting_addresses(const struct cli *cli, struct address_list *ret_list);
/* The pinned id; required: reports where it is missing or malformed. */
enum exit_code setting_perimeter_id(const struct cli *cli, struct digest *ret_id);
/* The id and the optional succession pin. */
enum exit_code setting_anchor(const struct cli *cli, struct trust_anchor *ret_anchor);
/* Calls remember_load() with that anchor. */
enum exit_code setting_expectation(const struct cli *cli, struct bundle_expectation *expectation);

/* Where a file of this name lies: the folder for settings, or for what is remembered. False where
 * there is no home. */
bool path_of_config(const char *name, size_t size, char *ret_path);
bool path_of_state(const char *name, size_t size, char *ret_path);
/* The directory of the known closed hosts: TCCP_HOSTS, or one for each context. */
bool setting_hosts_directory(const struct cli *cli, size_t size, char *ret_path);

#endif
