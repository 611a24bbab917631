/*
 * Spread groups: a customer's VMs whose policies name the same group. Invariant:
 *
 * - No VM is placed on a node that another VM of its group holds. A VM holds the node on which it
 *   runs, both nodes of its migration, and the node of its local disk even while it is stopped.
 */
#ifndef TCCP_CORE_SPREAD_H
#define TCCP_CORE_SPREAD_H

#include "tcd/core/registry.h"

/* This bounds the work for each node that a placement looks at. */
enum { SPREAD_VM_COUNT_MAX = 32 };

/* Whether a VM of the group, other than `besides` (or NULL), holds the node. A group of "" is none.
 */
bool spread_holds_node(const struct registry *registry, const struct digest *customer,
                       const char *group, const struct vm *besides, uint64_t node);
/* May another VM join the group? REFUSAL_LIMIT. */
WARN_UNUSED enum status spread_check_room(const struct registry *registry,
                                          const struct digest *customer, const char *group,
                                          struct refusal *ret_refusal);

#endif
