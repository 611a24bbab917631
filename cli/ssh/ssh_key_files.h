/* The keys in ~/.ssh with which ssh logs in by default. */
#ifndef TCCP_CLI_SSH_KEY_FILES_H
#define TCCP_CLI_SSH_KEY_FILES_H

#include "cli/common/cli.h"

enum { SSH_KEY_FILE_COUNT = 5 };

/* The path of a private key, in our order of preference. Returns false without a home directory. */
bool ssh_key_file_at(size_t index, char ret_path[PATH_MAX]);

/* Finds the first public key. If there is none and `may_create`, ssh-keygen makes a pair; otherwise
 * the path is then empty. */
enum exit_code ssh_public_key_choose(const struct cli *cli, bool may_create,
                                     char ret_path[PATH_MAX]);

#endif
