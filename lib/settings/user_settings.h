/*
 * The settings that tccpctl and tccp-web share.
 *
 * Invariants:
 * - An option takes precedence over the environment, and the environment over the context's file.
 * - A setting is checked when it is used, so a wrong one stops only the commands that need it.
 *
 *     --context   TCCP_CONTEXT    a name; its file is ~/.config/tccp/NAME.conf, without a name
 *                                 ~/.config/tccp/config
 *     --addr      TCCP_ADDR       addr = {"a:7001", "b:7001"}   members, or unix:/path
 *     --perimeter TCCP_PERIMETER  perimeter = "tccp1-..."       the pinned id
 *            TCCP_SUCCESSION_PIN  succession-pin = "1-..."
 *     --identity  TCCP_IDENTITY   identity = "/path/alice.key"
 *     -o          TCCP_FORMAT     format = "table"
 *                                 needs-host-profile = true
 *                                 needs-strict = true
 *                                 needs-share = true
 *                                 share-key = "/path/share.pub"
 *                 TCCP_DEFAULTS   defaults = "0.5"              those of `tccpctl join`
 *             TCCP_IMAGE_MIRROR   image-mirror = "https://..."
 */
#ifndef TCCP_SETTINGS_USER_SETTINGS_H
#define TCCP_SETTINGS_USER_SETTINGS_H

#include "lib/client/session/session.h"
#include "lib/daemon/config_file.h"

enum { ADDRESS_OPTION_COUNT_MAX = 64 };

/* All pointers are borrowed, and all but the first may be NULL. */
struct user_settings {
    const struct client_context *client;
    /* The values of options. Each of `addresses` may hold several, with commas between them. */
    const char *perimeter, *identity, *passphrase_file, *addresses[ADDRESS_OPTION_COUNT_MAX];
    size_t address_count;
    struct config_file *file;
    /* The identity's key, so that its passphrase is needed once for many sessions. */
    struct private_key *unlocked_key;
};

/* The value of `defaults` that `join` writes. A later release may offer further ones. */
#define JOIN_DEFAULTS "0.5"

/* The file of the context that `name` or TCCP_CONTEXT names, or else of the default one. */
bool user_context_path(const char *name, char ret_path[PATH_MAX]);
/* `name` may be NULL. If no context is named and there is no default one, *ret_file is unchanged.
 */
enum exit_code user_context_read(const struct client_context *client, const char *name,
                                 struct config_file **ret_file);

/* These return NULL for what is not set. An empty variable is not set. */
const char *environment_value(const char *name);
const char *user_setting(const struct user_settings *settings, const char *variable,
                         const char *key);
const char *user_perimeter(const struct user_settings *settings);
const char *user_identity(const struct user_settings *settings);
const char *user_succession_text(const struct user_settings *settings);

/* These fail if the setting is malformed, or if it is missing and has no default. */
enum exit_code user_addresses(const struct user_settings *settings, struct address_list *ret_list);
enum exit_code user_perimeter_id(const struct user_settings *settings, struct digest *ret_id);
enum exit_code user_anchor(const struct user_settings *settings, struct trust_anchor *ret_anchor);
/* The HOST of "relay:HOST", or NULL for any other address. */
const char *address_relay_host(const char *text);

/* Paths in the user's directories. These return false if there is no home directory. */
bool path_of_config(const char *name, size_t size, char *ret_path);
bool path_of_state(const char *name, size_t size, char *ret_path);
/* Sets client->state_directory. */
void user_state_locate(struct client_context *client);

#endif
