/*
 * A key holder's key, which is named by the path of a file or by a pkcs11: URI.
 *
 * Invariants:
 * - The files of a token's key lie in a directory that is named after the public key, so every
 *   spelling of its URI leads to the same ledger.
 * - Only holder_key_create() starts that ledger. Without it, the key is not used.
 * - A token's key is accepted as a new holder's only if it has passed hardware_token_test().
 */
#ifndef TCCP_CLI_HOLDER_KEY_H
#define TCCP_CLI_HOLDER_KEY_H

#include "cli/perimeter/hardware_token.h"

/* Returns the path to which suffixes such as .ledger are added. No PIN is needed. */
enum exit_code holder_key_path(const struct cli *cli, const char *name, char ret_path[PATH_MAX]);
/* For a key in a token, this also sets *ret_token, which the caller frees after the key. */
enum exit_code holder_key_load(const struct cli *cli, const char *name,
                               struct hardware_token **ret_token, struct private_key **ret_key);
/* Reads the public key. If it is to join the root, a token's key may first have to be tested. */
enum exit_code holder_key_public(const struct cli *cli, const char *name, bool is_joining,
                                 struct public_key **ret_key);
/* Does the work of `ete new-key` for a URI, and prints the answer. */
enum exit_code holder_key_create(const struct cli *cli, const char *uri);

#endif
