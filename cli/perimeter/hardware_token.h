/*
 * A P-256 key in a PKCS #11 token, named by a URI (RFC 7512).
 *
 * Invariants:
 * - A PIN goes only to the one token that the URI matches, and is tried once.
 * - No message repeats the URI or the PIN, and text from a token is shown percent-encoded.
 * - Nothing reads the private key, and a key that is generated here cannot be extracted.
 */
#ifndef TCCP_CLI_HARDWARE_TOKEN_H
#define TCCP_CLI_HARDWARE_TOKEN_H

#include "cli/common/cli.h"

#include "lib/crypto/keys.h"

struct hardware_token;
/* NULL is ignored. */
void hardware_token_free(struct hardware_token *token);
DEFINE_OWN_POINTER(hardware_token, hardware_token_free)

bool hardware_token_is_uri(const char *name);

/* Finds the token, without a PIN. `cli` must outlive it. */
enum exit_code hardware_token_open(const struct cli *cli, const char *uri,
                                   struct hardware_token **ret_token);
/* Finds the public key, without a PIN. It lives as long as the token. */
enum exit_code hardware_token_find(struct hardware_token *token, const struct public_key **ret_key);

/* Logs in, and returns the private half of the key that was found, which must not outlive the
 * token. The PIN comes from the URI's pin-source, else from `pin_path`, else from the terminal. */
enum exit_code hardware_token_unlock(struct hardware_token *token, const char *pin_path,
                                     struct private_key **ret_key);
/* Logs in, and checks that the key that was found can both sign and open a share of the seed. */
enum exit_code hardware_token_test(struct hardware_token *token, const char *pin_path);
/* Logs in, generates the key that the URI names, and tests it. A key that fails is removed. */
enum exit_code hardware_token_generate(struct hardware_token *token, const char *pin_path,
                                       const struct public_key **ret_key);

#endif
