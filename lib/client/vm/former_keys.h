/* The keys that a user has replaced, as far as this machine knows. */
#ifndef TCCP_CLIENT_FORMER_KEYS_H
#define TCCP_CLIENT_FORMER_KEYS_H

#include "lib/base/sha256.h"
#include "lib/client/base/context.h"

/* Records in the state directory that one key, and all that it had replaced, were the other's. */
enum exit_code former_key_record(const struct client_context *client, const struct digest *present,
                                 const struct digest *former);
bool is_or_was_key_of(const struct client_context *client, const struct digest *present,
                      const struct digest *key_id);

#endif
