/*
 * Operators and auditors that were added with `user add` depend on the manifest.
 *
 * Invariant, from LEVEL_OWNER_RIGHTS on: once a manifest no longer names a key as an operator, no
 * operator or auditor is left that this key added, directly or through others. Otherwise an
 * operator could keep access with a spare key after the key holders have removed them.
 *
 * A user's sponsor is the manifest's operator at the start of that chain. For users that were added
 * at an earlier level it is not known, so they are removed when any operator leaves the manifest.
 * Customers have no sponsor: removing them would expose their VMs to deletion.
 */
#ifndef TCCP_CORE_SPONSORS_H
#define TCCP_CORE_SPONSORS_H

#include "tcd/core/registry.h"

/* The keys that are operators in the manifest in force, and not in the next one. */
struct departures {
    unsigned count;
    struct digest key_ids[CORE_OPERATOR_COUNT_MAX];
};

/* Starts with all operators of the manifest in force; with none below LEVEL_OWNER_RIGHTS. */
void departures_begin(const struct registry *registry, struct departures *ret_departures);
/* Call this for each key that the next manifest names as an operator. */
void departures_exempt(struct departures *departures, const struct digest *key_id);
/* Whether the next manifest removes this added user together with its sponsor. */
bool departures_include(const struct departures *departures, const struct user *user);

/* Internal to the core: the sponsor of a user in this role whom `actor` adds now; zero for none. */
struct digest sponsor_for(const struct registry *registry, const struct digest *actor,
                          enum user_role role);

#endif
