/* Passphrases of key files: from a file, from the terminal, or none on demand. */
#ifndef TCCP_CLI_PASSPHRASE_H
#define TCCP_CLI_PASSPHRASE_H

#include "cli/common/settings.h"

#include "lib/settings/user_key.h"

#define key_load(cli, path, ret_key) user_key_load(CLI_SETTINGS(cli), path, ret_key)

/*
 * Writes a new private key to `path` (0600; must not exist) and its public half, in base64 with a
 * newline, to `path`.pub. The passphrase comes from --passphrase-file or is asked twice;
 * --no-passphrase writes it in the clear, and says so.
 */
enum exit_code key_store(const struct cli *cli, const char *path, const struct private_key *key);
/* Writes only the public half, to `path` itself. */
enum exit_code public_key_store(const struct cli *cli, const char *path, struct view spki);

#endif
