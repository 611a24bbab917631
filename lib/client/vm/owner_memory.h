/*
 * The latest owner list of each VM and disk that this machine has signed or seen, in the state
 * directory's owners/. It exposes a list that was withheld or forked, and lets an administrator
 * hand in one that a recovery has lost. Nothing here reports a failure.
 */
#ifndef TCCP_CLIENT_OWNER_MEMORY_H
#define TCCP_CLIENT_OWNER_MEMORY_H

#include "lib/client/base/context.h"
#include "lib/protocol/vm/owner_list.h"

#define OWNER_MEMORY_DIRECTORY "owners/"

/* Both results are all zeroes if there is none. REFUSAL_MALFORMED names a damaged file. */
WARN_UNUSED enum status owner_memory_load(const struct client_context *client,
                                          const struct digest *subject, struct bytes *ret_bytes,
                                          struct owner_list *ret_list, struct refusal *refusal);
/* Checks a verified list against the stored one, and stores it if it is newer. */
WARN_UNUSED enum status owner_memory_check(const struct client_context *client,
                                           const struct owner_list *list, struct refusal *refusal);
/* Stores a list whatever was there before. Returns false if it could not be written. */
bool owner_memory_store(const struct client_context *client, const struct digest *subject,
                        struct view list);

#endif
