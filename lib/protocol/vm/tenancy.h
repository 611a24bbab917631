/*
 * The record of whose guests a closed node has run since it booted (ADR 228). It is a PCR, so no
 * software can erase it. The node, the coordinator and a share's verifier all compute it here.
 *
 * Invariants:
 * - TENANCY-1: No guest starts on a closed node before the PCR accounts for its tenant. The PCR is
 *   zero before the first guest, and tenancy_of() that guest's tenant afterwards. Before a guest of
 *   another tenant starts, it gets a value that is no tenant's.
 * - TENANCY-2: A dedicated VM starts only if the TPM shows its own tenant alone.
 * - TENANCY-3: While a dedicated VM is on a node, no guest of another tenant starts there.
 * - TENANCY-4: The key and the share of a dedicated VM go only to a node whose quoted PCR is clean.
 */
#ifndef TCCP_PROTOCOL_TENANCY_H
#define TCCP_PROTOCOL_TENANCY_H

#include "lib/protocol/vm/launch_policy.h"

/* Firmware and the unified kernel leave it alone, and no reference set that tccpctl makes judges
 * it. Members seal their seed to it, but a closed node is never a member. */
enum { TENANCY_PCR = 15 };

/* All guests that the operator may control count as this one tenant, which no dedicated VM has. */
static inline struct digest tenant_stranger(void)
{
    return sha256(view_string("tccp-tenant-stranger"));
}

/*
 * `first_owner` is the id of the key that has signed the VM's request. Whoever has had a VM's key
 * can run code in it, so the owner's less protected VMs are not the same tenant: root on an
 * ordinary node may have had the key of one that allows such nodes, and the coordinator has the key
 * of one without a share.
 */
static inline struct digest tenant_of(const struct digest *first_owner, unsigned format,
                                      const struct launch_policy *policy, bool has_share)
{
    if (!guest_format_has(format, FEATURE_DEDICATED) || !launch_policy_needs_closed_hosts(policy)) {
        return tenant_stranger();
    }
    return sha256_two(view_string(has_share ? "tccp-tenant-with-share" : "tccp-tenant"),
                      digest_view(first_owner));
}

/* The PCR's value when only this tenant's guests have run. */
static inline struct digest tenancy_of(const struct digest *tenant)
{
    const struct digest zero = {{0}};

    return sha256_two(digest_view(&zero), digest_view(tenant));
}

/* Whether a PCR with this value shows no guest of another tenant. */
static inline bool tenancy_is_clean(const struct digest *value, const struct digest *tenant)
{
    const struct digest alone = tenancy_of(tenant);

    return digest_is_zero(value) || digest_equal(value, &alone);
}

#endif
