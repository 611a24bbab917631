/*
 * When the certificates of hosts' endorsement keys end, so that people hear of it in time. A node's
 * is in its registration. A member says its own: the founder never showed it to another.
 */
#ifndef TCCP_TCD_EK_ENDS_H
#define TCCP_TCD_EK_ENDS_H

#include "lib/attester/host.h"
#include "tcd/core/registry.h"
#include "tcd/state/in_force.h"

/* The command level from which registrations hold the end, and manifests the key holders' word. */
enum { EK_ENDS_LEVEL = 3 };

/* The key of this member's TPM by which the manifest names it; NULL: by none. */
const struct tpm_ek *ek_ends_own_key(const struct host *host, const char *member,
                                     const struct manifest *manifest);
/* Its end, by the CAs in force; 0 where they do not vouch for it, which is logged. */
uint64_t ek_ends_own_s(const struct host *host, const char *member,
                       const struct in_force *in_force);

/* It is near or past, and the manifest in force does not accept that. in_force may be NULL. */
bool ek_ends_need_decision(const struct in_force *in_force, const struct tpm_name *ek_name,
                           uint64_t not_after_s);
bool ek_ends_node_needs_decision(const struct in_force *in_force, const struct node *node);

#endif
