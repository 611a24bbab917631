/*
 * The leader's lists of the members of private networks (lib/protocol/net/private_network.h).
 *
 * Invariants:
 * - Only the registration that owns a listed VM gets its private key, and only while that node is
 *   trusted. No private key is kept here.
 * - A list follows from the registry and the seed alone, so all leaders give it the same version.
 * - A list is less than two seconds behind the registry, and never behind on the VM that asks.
 * - After a recovery or a rotation, a network gets no list until its members' nodes are back, so
 *   that all change their keys together. That wait is bounded, and never delays an expulsion.
 */
#ifndef TCCP_TCD_PEER_LISTS_H
#define TCCP_TCD_PEER_LISTS_H

#include "lib/protocol/token/token_line.h"
#include "tcd/core/registry.h"
#include "tcd/keys/authority.h"

enum { PEER_LIST_SETTLE_MAX_S = 30 };

struct peer_lists;
struct peer_list;

struct peer_lists *peer_lists_new(void);
void peer_lists_free(struct peer_lists *lists);

/* Whether the node of this registration may ask for the VM, which may be NULL. PURE. */
enum token_decision peer_list_decide(const struct registry *registry, const struct vm *vm,
                                     uint64_t registration);

/* Returns the list for a VM that may ask, or NULL if it is not ready. The list is valid until the
 * next call. All calls must pass the same authority. */
const struct peer_list *peer_lists_get(struct peer_lists *lists, const struct registry *registry,
                                       const struct authority *authority, const struct vm *vm,
                                       uint64_t steady_s);

const char *peer_list_version(const struct peer_list *list);
/* Makes the whole answer, with a NUL. It has the VM's private key, so the caller must wipe it. */
WARN_UNUSED enum status peer_list_print(const struct peer_list *list,
                                        const struct authority *authority, const struct vm *vm,
                                        struct bytes *ret_text);

#endif
