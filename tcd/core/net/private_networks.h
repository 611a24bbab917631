/*
 * Private networks: a customer's VMs whose policies name the same one
 * (docs/internals/health-protocol.md, "Private networks"). Invariants:
 *
 * - All members have their first NIC on one network, whose IPv4 addresses differ in their last 16
 *   bits. So no two have the same private address. No two have the same name either.
 * - All members need closed hosts or none does, and all have a key share or none has.
 * - A VM joins only while its first owner administers a VM that is already there. Otherwise a first
 *   owner who was removed from all members could return with a new one.
 * - Of the two VMs of a rekey, only the one with the NICs is a member.
 */
#ifndef TCCP_CORE_PRIVATE_NETWORKS_H
#define TCCP_CORE_PRIVATE_NETWORKS_H

#include "tcd/core/vm/vm_groups.h"

/* Whether the other members may talk to a VM, and if not, why. */
enum private_condition {
    PRIVATE_LISTED,
    PRIVATE_NOT_RUNNING,
    PRIVATE_RESCUE_BOOT,
    PRIVATE_SUSPENDED,
    PRIVATE_NODE_NOT_GOOD,
};
/* The name in VmStatus. */
const char *private_condition_name(enum private_condition condition);
/* Leases and registrations play no part, so a VM stays listed while its agent is away. */
enum private_condition private_condition_of(const struct registry *registry, const struct vm *vm);
/* Whether its node or its health speaks against the member, even if it has ended since. */
bool private_is_expelled(const struct registry *registry, const struct vm *vm);

bool private_is_member(const struct vm *vm);
/* The VMs that name this one's network, including itself. Ask private_is_member() of each. */
const struct group_member *private_network_first(const struct registry *registry,
                                                 const struct vm *vm);
/* Counts the other members that are listed. */
unsigned private_peer_count(const struct registry *registry, const struct vm *vm);

/* Whether this customer could launch a successor of the VM. Asking before a rekey stops the VM
 * spares its owners an export that cannot be used. */
WARN_UNUSED enum status private_check_rekey(const struct registry *registry, const struct vm *old,
                                            const struct digest *customer, bool has_share,
                                            struct refusal *ret_refusal);

/* --- internal to the core --- */

/* The networks of the NICs must exist. */
WARN_UNUSED enum status private_check_launch(const struct registry *registry,
                                             const struct command *launch,
                                             struct refusal *ret_refusal);
WARN_UNUSED enum status private_check_change(const struct registry *registry, const struct vm *vm,
                                             const struct new_policy *change,
                                             struct refusal *ret_refusal);

#endif
