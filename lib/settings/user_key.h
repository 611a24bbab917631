/*
 * Unlocks private keys. A passphrase comes from the settings' file for it, else from their
 * passphrase-command, else from the terminal.
 *
 * Invariants: a passphrase is only ever held in secret memory, and the command is run only for the
 * user's own identity.
 */
#ifndef TCCP_SETTINGS_USER_KEY_H
#define TCCP_SETTINGS_USER_KEY_H

#include "lib/client/base/key_file.h"
#include "lib/settings/user_settings.h"

enum exit_code user_key_load(const struct user_settings *settings, const char *path,
                             struct private_key **ret_key);
/* Checks that the file has a private key, without asking for its passphrase. */
enum exit_code user_key_check(const struct client_context *client, const char *path);
/* A bare identity has a self-signed certificate, for enrolling. */
enum exit_code user_identity_load(const struct user_settings *settings, bool bare,
                                  struct identity *ret_identity);
/* Fills in the anchor and the identity, if config->addresses need them or the identity is bare. */
enum exit_code user_credentials_load(const struct user_settings *settings, bool bare,
                                     struct session_config *config);

/* These read one line, which must not be empty. */
enum exit_code passphrase_ask(const struct client_context *client, const char *prompt,
                              struct secret *ret_passphrase);
enum exit_code passphrase_of_file(const struct client_context *client, const char *path,
                                  struct secret *ret_passphrase);

#endif
