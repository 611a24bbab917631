/*
 * An owner's signed change of a VM's policy, networks, name and boot data (ADR 169). Invariants:
 *
 * - A change replaces all settings, so only the latest one matters.
 * - It counts only for the VM that it names, and only if its signer administers that VM, or if the
 *   VM's owner list vouches for it. Every owner but the first counts as a second owner here.
 * - The name and the tokens are always those that the first owner has signed.
 * - It neither adds nor removes the need for the host profile.
 */
#ifndef TCCP_PROTOCOL_POLICY_CHANGE_H
#define TCCP_PROTOCOL_POLICY_CHANGE_H

#include "lib/protocol/vm/launch_request.h"
#include "lib/protocol/vm/owner_list.h"

/* A second owner's change holds boot data twice. It fits into an order beside the largest request.
 */
enum { POLICY_CHANGE_SIZE_MAX = 56 * 1024 };

/* All that a change replaces, apart from the boot data, which is sealed. */
struct vm_settings {
    char name[REQUEST_NAME_LENGTH_MAX + 1];
    struct launch_policy policy;
    unsigned network_count;
    char networks[GUEST_CARD_COUNT_MAX][NAME_LENGTH_MAX + 1];
};
/* The request has a GuestSetup. Its policy is sealed, so the result's is all zeroes. */
struct vm_settings vm_settings_of_request(const struct launch_request *request);
bool vm_settings_same_networks(const struct vm_settings *one, const struct vm_settings *other);
bool vm_settings_equal(const struct vm_settings *one, const struct vm_settings *other);
/* A policy that is not valid equals none. */
bool launch_policy_equal(const struct launch_policy *one, const struct launch_policy *other);
/* Sorts its lists, whose order means nothing, and drops repeated items. */
void launch_policy_sort(struct launch_policy *policy);

/* May this owner go from the one to the other? Refusals: NOT_AUTHORIZED, POLICY_CHANGE. */
WARN_UNUSED enum status vm_settings_check_step(const struct vm_settings *from,
                                               const struct vm_settings *to, bool by_second_owner,
                                               struct refusal *refusal);

/* Identifies a change. All zeroes stand for the settings of the launch. */
struct policy_version {
    uint64_t number;
    struct digest digest; /* of the signed document */
};
/* Refuses a lower number than the known one, and another change of that number: POLICY_OUTDATED. */
WARN_UNUSED enum status policy_version_check(const struct policy_version *shown,
                                             const struct policy_version *known,
                                             struct refusal *refusal);

struct policy_change {
    struct bytes bytes; /* the whole SignedMessage */
    struct policy_version version;
    struct digest vm;
    struct vm_settings settings;
    struct digest launch_policy; /* of the policy that the owner was told is in the ticket */
    uint64_t networks_number;    /* of the last change that altered the networks; 0: none has */
    uint64_t user_data_number;   /* likewise for the user data */
    struct bytes boot_data;      /* a box; empty: that of the launch */
    bool by_second_owner;
    struct bytes basis;  /* With by_second_owner, the first owner's latest change, if any. */
    struct bytes signer; /* empty: the launch's first or second key */
};
void policy_change_free(struct policy_change *change);
DEFINE_OWN_VALUE(policy_change, policy_change_free)

/* The box with the boot data that the VM has after this change. */
static inline struct view policy_change_boot_data(const struct policy_change *change,
                                                  const struct guest_setup *setup)
{
    return bytes_view(change->boot_data.size > 0 ? &change->boot_data : &setup->boot_data);
}

struct policy_step {
    struct digest perimeter_id, vm;
    const struct policy_change *previous; /* all zeroes before the first change */
    const struct vm_settings *from, *to;
    uint64_t number;
    bool by_second_owner;
    struct view boot_data; /* These two are as in struct policy_change. */
    uint64_t user_data_number;
    struct view signer; /* Likewise. It needs boot data, which keeps the change from older nodes. */
};
/* STATUS_MALFORMED where policy_change_parse() would refuse the result; STATUS_TOO_LARGE. */
WARN_UNUSED enum status policy_change_make(const struct policy_step *step,
                                           const struct signer *owner,
                                           struct policy_change *ret_change);

/* No bytes give a change of all zeroes, which the checks below accept. Refusals: MALFORMED,
 * TOO_LARGE. */
WARN_UNUSED enum status policy_change_parse(struct view bytes, struct policy_change *ret_change,
                                            struct refusal *refusal);
/* The key that the change claims to be signed by, or an empty view. */
struct view policy_change_signer(const struct policy_change *change,
                                 const struct guest_setup *setup);
/*
 * The request and the owners must be known to be that VM's. Refusals: BAD_SIGNATURE,
 * NOT_AUTHORIZED, MALFORMED, and POLICY_OUTDATED for a genuine change that the owner list has left
 * behind.
 */
WARN_UNUSED enum status policy_change_authenticate(const struct policy_change *change,
                                                   const struct launch_request *request,
                                                   const struct owner_list *owners,
                                                   const struct digest *perimeter_id,
                                                   struct refusal *refusal);
/* The same, after it has verified the bytes of the VM's owner list, which may be empty. */
WARN_UNUSED enum status policy_change_verify(const struct policy_change *change,
                                             const struct launch_request *request, struct view list,
                                             const struct digest *perimeter_id,
                                             const struct digest *vm, struct refusal *refusal);
/* Does the change fit the policy in the VM's ticket? Refusals: POLICY_CHANGE, NOT_AUTHORIZED. */
WARN_UNUSED enum status policy_change_check_ticket(const struct policy_change *change,
                                                   const struct launch_policy *sealed,
                                                   struct refusal *refusal);
/* The same without the ticket, given an earlier change that fits it. */
WARN_UNUSED enum status policy_change_check_successor(const struct policy_change *change,
                                                      const struct policy_change *previous,
                                                      struct refusal *refusal);

#endif
