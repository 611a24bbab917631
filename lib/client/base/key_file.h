/* Reads the files that hold users' keys, however their text was saved. */
#ifndef TCCP_CLIENT_KEY_FILE_H
#define TCCP_CLIENT_KEY_FILE_H

#include "lib/base/pem.h"
#include "lib/client/base/context.h"
#include "lib/crypto/keys.h"

/* Reads a public key in base64 or PEM. */
enum exit_code public_key_load(const struct client_context *client, const char *path,
                               struct public_key **ret_key);

/* Reads the file's only block, which points into *ret_text. Users confuse the halves of a key, so
 * either is read as a secret. `wanted` and `hint` are for a file that is neither. */
enum exit_code key_block_load(const struct client_context *client, const char *path,
                              const char *wanted, const char *hint, struct secret *ret_text,
                              struct pem_block *ret_block);
bool public_key_of_block(const struct pem_block *block, struct public_key **ret_key);

#endif
