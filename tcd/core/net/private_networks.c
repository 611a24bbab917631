#include "tcd/core/net/private_networks.h"

#include "tcd/core/health/health.h"
#include "tcd/core/net/networks.h"
#include "tcd/core/vm/rescue_run.h"

#include <string.h>

/* --- who is listed --- */

const char *private_condition_name(enum private_condition condition)
{
    static const char *const names[] = {
        [PRIVATE_LISTED] = "",
        [PRIVATE_NOT_RUNNING] = "not-running",
        [PRIVATE_RESCUE_BOOT] = "rescue-boot",
        [PRIVATE_SUSPENDED] = "suspended",
        [PRIVATE_NODE_NOT_GOOD] = "node-not-good",
    };

    return names[condition];
}

static bool node_is_good(const struct node *node)
{
    return node && node->in_manifest && node->standing == NODE_GOOD;
}

bool private_is_expelled(const struct registry *registry, const struct vm *vm)
{
    const struct node *node = registry_node(registry, vm->owner.node);

    return health_holds(vm) || (node ? !node_is_good(node) : !vm_has_ended(vm));
}

enum private_condition private_condition_of(const struct registry *registry, const struct vm *vm)
{
    if (vm_has_ended(vm)) {
        return PRIVATE_NOT_RUNNING;
    }
    if (!node_is_good(registry_node(registry, vm->owner.node))) {
        return PRIVATE_NODE_NOT_GOOD;
    }
    if (health_holds(vm)) {
        return PRIVATE_SUSPENDED;
    }
    if (vm_runs_rescue(vm)) {
        return PRIVATE_RESCUE_BOOT;
    }
    return health_is_measurable(vm) ? PRIVATE_LISTED : PRIVATE_NOT_RUNNING;
}

bool private_is_member(const struct vm *vm)
{
    return vm->policy.private_network[0] && vm->state != VM_DELETED && vm->guest.card_count > 0;
}

const struct group_member *private_network_first(const struct registry *registry,
                                                 const struct vm *vm)
{
    return vm_group_first(registry, GROUP_PRIVATE_NETWORK, &vm->customer,
                          vm->policy.private_network);
}

unsigned private_peer_count(const struct registry *registry, const struct vm *vm)
{
    unsigned count = 0;

    for (const struct group_member *at = private_network_first(registry, vm); at; at = at->next) {
        count += at->vm != vm && private_condition_of(registry, at->vm) == PRIVATE_LISTED;
    }
    return count;
}

/* --- who may join --- */

/* A VM as it would be after a launch or a change. */
struct candidate {
    const struct digest *customer;
    const char *name;
    const struct launch_policy *policy;
    unsigned network_count;
    const struct core_name *networks;
    bool has_share;
    const struct vm *replaces; /* the VM itself before a change, its predecessor, or NULL */
};

static enum status check_nics(const struct registry *registry, const struct candidate *candidate,
                              struct refusal *ret_refusal)
{
    if (candidate->network_count == 0) {
        return refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK,
                      "it needs a NIC: add --network with a name from `tccpctl network list`");
    }
    for (unsigned i = 0; i < candidate->network_count; i++) {
        const char *name = candidate->networks[i].text;
        const struct ip_range *range =
            &registry_network(registry, name)->settings.subnets[FAMILY_IP4].range;
        const struct ip_prefix subnet = {range->first, (uint8_t)range->prefix_length};
        const struct ip_prefix private_range = PRIVATE_RANGE;

        if (i == 0 && (range->first.size == 0 || memcmp(range->first.bytes, range->last.bytes,
                                                        PRIVATE_PREFIX_LENGTH / 8) != 0)) {
            return refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK,
                          "its first NIC needs an IPv4 range within one /16, and network %s has "
                          "none: name another --network first",
                          name);
        }
        /* A member's NICs drop all packets from and to the private range. */
        if (range->first.size > 0 && (ip_prefix_contains(&subnet, &private_range.address) ||
                                      ip_prefix_contains(&private_range, &range->first))) {
            return refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK,
                          "network %s overlaps the private range " PRIVATE_RANGE_TEXT
                          ": use another --network",
                          name);
        }
    }
    return STATUS_OK;
}

/* During a rekey, the other VM may have the NICs, and a cancellation gives them back. */
static const char *first_network_of(const struct registry *registry, const struct vm *vm)
{
    const struct vm *holder =
        vm->guest.card_count > 0 ? vm : registry_vm(registry, &vm->rekey.peer);

    return holder && holder->guest.card_count > 0 ? holder->guest.cards[0].network.text : "";
}

/* The texts name no other VM, because the asker may be an owner of this one only. */
static enum status check_beside(const struct registry *registry, const struct candidate *candidate,
                                const struct vm *member, struct refusal *ret_refusal)
{
    const char *network = candidate->policy->private_network;
    const bool is_closed = launch_policy_needs_closed_hosts(&member->policy);
    const struct private_name name = private_name_of(candidate->name);

    if (strcmp(candidate->networks[0].text, first_network_of(registry, member)) != 0) {
        return refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK,
                      "the members of %s have their first NIC on network %s: name that --network "
                      "first",
                      network, first_network_of(registry, member));
    }
    if (launch_policy_needs_closed_hosts(candidate->policy) != is_closed) {
        return refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK,
                      "the members of %s were launched %s --needs-host-profile, and all must be "
                      "alike",
                      network, is_closed ? "with" : "without");
    }
    if (candidate->has_share != vm_has_share(member)) {
        return refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK,
                      "the members of %s have %s key share, and all must be alike", network,
                      vm_has_share(member) ? "a" : "no");
    }
    if (strcmp(name.text, private_name_of(member->name.text).text) == 0) {
        return refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK,
                      "another member is already %s.%s" PRIVATE_DOMAIN_SUFFIX
                      ": give the VM another name",
                      name.text, network);
    }
    return STATUS_OK;
}

static enum status check_candidate(const struct registry *registry,
                                   const struct candidate *candidate, struct refusal *ret_refusal)
{
    const char *network = candidate->policy->private_network;
    const struct group_member *first =
        vm_group_first(registry, GROUP_PRIVATE_NETWORK, candidate->customer, network);
    bool is_welcome = !first;
    unsigned count = 0;

    if (!*network) {
        return STATUS_OK;
    }
    TRY(check_nics(registry, candidate, ret_refusal));
    if (!private_name_of(candidate->name).text[0]) {
        return refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK, "its name needs a letter or a digit");
    }
    for (const struct group_member *at = first; at; at = at->next) {
        is_welcome |= at->vm == candidate->replaces || vm_is_owned_by(at->vm, candidate->customer);
    }
    if (!is_welcome) {
        return refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK,
                      "its first owner is no longer an administrator of any member of %s", network);
    }
    for (const struct group_member *at = first; at; at = at->next) {
        if (at->vm != candidate->replaces) {
            TRY(check_beside(registry, candidate, at->vm, ret_refusal));
            count++;
        }
    }
    return count < PRIVATE_MEMBER_COUNT_MAX
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK,
                        "%s has %d members, which is the limit: delete one, or name another",
                        network, PRIVATE_MEMBER_COUNT_MAX);
}

enum status private_check_launch(const struct registry *registry, const struct command *launch,
                                 struct refusal *ret_refusal)
{
    const struct guest_launch *guest = &launch->launch_authorized.guest;
    const struct candidate candidate = {
        .customer = &launch->launch_authorized.customer,
        .name = launch->launch_authorized.name.text,
        .policy = &launch->launch_authorized.policy,
        .network_count = guest->network_count,
        .networks = guest->networks,
        .has_share = !digest_is_zero(&guest->traits.share_service),
        .replaces = registry_vm(registry, &launch->launch_authorized.predecessor),
    };

    /* The nodes of earlier formats would let the private range through in the clear. */
    if (candidate.policy->private_network[0] &&
        !guest_format_has(guest_launch_version(guest), FEATURE_PRIVATE_NETWORK)) {
        return refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK, "it needs VM format %d",
                      FEATURE_PRIVATE_NETWORK);
    }
    return check_candidate(registry, &candidate, ret_refusal);
}

enum status private_check_change(const struct registry *registry, const struct vm *vm,
                                 const struct new_policy *change, struct refusal *ret_refusal)
{
    const struct candidate candidate = {
        .customer = &vm->customer,
        .name = change->name.text,
        .policy = &change->policy,
        .network_count = change->network_count,
        .networks = change->networks,
        .has_share = vm_has_share(vm),
        .replaces = vm,
    };

    return check_candidate(registry, &candidate, ret_refusal);
}

enum status private_check_rekey(const struct registry *registry, const struct vm *old,
                                const struct digest *customer, bool has_share,
                                struct refusal *ret_refusal)
{
    struct core_name networks[GUEST_CARD_COUNT_MAX];
    const struct candidate candidate = {
        .customer = customer,
        .name = old->name.text,
        .policy = &old->policy,
        .network_count = old->guest.card_count,
        .networks = networks,
        .has_share = has_share,
        .replaces = old,
    };

    /* A rekey that begins again has passed this check, and its first successor is in the way. */
    if (!private_is_member(old) || !digest_is_zero(&old->rekey.peer)) {
        return STATUS_OK;
    }
    /* Whoever rekeys becomes the first owner. That is how a team leaves a former one behind. */
    if (!digest_equal(customer, &old->customer) && vm_is_owned_by(old, &old->customer)) {
        return refuse(ret_refusal, REFUSAL_PRIVATE_NETWORK,
                      "its successor would have another first owner, and lose its peers in %s: "
                      "ask its first owner to rekey it",
                      old->policy.private_network);
    }
    for (unsigned i = 0; i < old->guest.card_count; i++) {
        networks[i] = old->guest.cards[i].network;
    }
    return check_candidate(registry, &candidate, ret_refusal);
}
