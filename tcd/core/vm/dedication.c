#include "tcd/core/vm/dedication.h"

#include "lib/protocol/vm/tenancy.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/tenant/quotas.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vms.h"

static struct digest tenant_of_vm(const struct vm *vm)
{
    return tenant_of(vm_launch_key(vm), vm->guest_version, &vm->policy, vm_has_share(vm));
}

static bool is_of_tenant(const struct vm *vm, const struct digest *tenant)
{
    const struct digest own = tenant_of_vm(vm);

    return digest_equal(&own, tenant);
}

/* --- the record --- */

struct tenancy_record tenancy_record_merge(struct tenancy_record known, struct tenancy_record shown)
{
    known.is_quoted |= shown.is_quoted;
    if (digest_is_zero(&known.value)) {
        known.value = shown.value;
    } else if (!digest_is_zero(&shown.value) && !digest_equal(&known.value, &shown.value)) {
        const struct digest stranger = tenant_stranger();

        known.value = tenancy_of(&stranger);
    }
    return known;
}

static bool is_closed(const struct node *node)
{
    return node_traits(node) >> TRAIT_HOST_PROFILE & 1;
}

void dedication_note_release(struct registry *registry, const struct vm *vm, uint64_t node_id)
{
    struct node *node = node_find(registry, node_id);
    struct tenancy_record *record = &node->registration.tenancy;

    if (registry_level(registry) >= LEVEL_DEDICATED && (record->is_quoted || is_closed(node))) {
        const struct digest tenant = tenant_of_vm(vm);

        *record =
            tenancy_record_merge(*record, (struct tenancy_record){.value = tenancy_of(&tenant)});
        digest_touch_node(registry, node);
    }
}

bool dedication_is_clean(const struct node *node, const struct digest *tenant)
{
    const struct tenancy_record *record = &node->registration.tenancy;

    return record->is_quoted && tenancy_is_clean(&record->value, tenant);
}

bool dedication_allows(const struct node *node, const struct vm *vm)
{
    const struct digest tenant = tenant_of_vm(vm);

    return !vm->policy.dedicated || dedication_is_clean(node, &tenant);
}

/* --- placement --- */

static bool reserves(const struct vm *vm, const struct node *node)
{
    const bool comes_back = suspension_is_saved(vm) || vm->shutdown.has_begun ||
                            (vm->state == VM_LOST && vm->policy.may_restart);

    return vm->policy.dedicated &&
           (vm_holds_node(vm, node->id) || vm->peer.node == node->id || comes_back);
}

const struct vm *dedication_holder(const struct node *node)
{
    for (unsigned i = 0; node->dedicated_count > 0 && i < node->vm_count; i++) {
        if (reserves(node->vms[i], node)) {
            return node->vms[i];
        }
    }
    return NULL;
}

/* A VM keeps the tenant of the key that has launched it, even after that key has lost it. Such a
 * key must not bring further guests to the node. */
static bool welcomes(const struct vm *holder, const struct node *node,
                     const struct placement_demand *demand, const struct digest *tenant)
{
    const struct vm *vm = demand->vm;
    const bool is_there = vm && (vm->owner.node == node->id || vm->peer.node == node->id);

    return is_of_tenant(holder, tenant) &&
           (is_there || vm == holder ||
            vm_is_owned_by(holder, vm ? &vm->customer : &demand->customer));
}

enum objection dedication_objection(const struct node *node, const struct placement_demand *demand)
{
    const bool is_dedicated = demand->policy->dedicated;
    /* A VM that is bound to the node already takes nothing away from the others. */
    const bool displaces = is_dedicated && !(demand->vm && vm_holds_node(demand->vm, node->id));
    struct digest tenant;

    if (!is_dedicated && node->dedicated_count == 0) {
        return OBJECTION_NONE;
    }
    tenant =
        tenant_of(demand->vm ? vm_launch_key(demand->vm) : &demand->customer, demand->guest_version,
                  demand->policy, (demand->needs & CAPABILITY_KEY_SHARES) != 0);
    if (is_dedicated && !dedication_is_clean(node, &tenant)) {
        return OBJECTION_NOT_FRESH;
    }
    for (unsigned i = 0; i < node->vm_count; i++) {
        const struct vm *other = node->vms[i];

        if (reserves(other, node) && !welcomes(other, node, demand, &tenant)) {
            return OBJECTION_RESERVED;
        }
        if (displaces && vm_holds_node(other, node->id) && !is_of_tenant(other, &tenant)) {
            return OBJECTION_NOT_FRESH;
        }
    }
    return OBJECTION_NONE;
}

enum status dedication_check_rekey(const struct registry *registry, const struct vm *old,
                                   const struct digest *customer, bool has_share,
                                   struct refusal *ret_refusal)
{
    const struct digest tenant = tenant_of(customer, old->guest_version, &old->policy, has_share);
    const struct account account = registry_account(registry, customer);
    const uint64_t more[BOUND_COUNT] = {[BOUND_DEDICATED] =
                                            !digest_equal(customer, &old->customer)};
    const struct node *node;

    /* A rekey that begins again has passed this check, and its first successor is in the way. */
    if (!old->policy.dedicated || is_of_tenant(old, &tenant) || !digest_is_zero(&old->rekey.peer)) {
        return STATUS_OK;
    }
    TRY(quota_check_account(registry, &account, more, ret_refusal));
    for (size_t cursor = 0; (node = registry_node_next(registry, &cursor));) {
        if (node->id != old->owner.node && node->standing == NODE_GOOD &&
            dedication_is_clean(node, &tenant)) {
            return STATUS_OK;
        }
    }
    return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                  "its successor counts as another customer's VM, and needs a node of its own: ask "
                  "an operator to make one available for dedicated VMs");
}

enum dedication dedication_of(const struct node *node)
{
    if (dedication_holder(node)) {
        return DEDICATION_RESERVED;
    }
    if (!is_closed(node) || !node_has(node, CAPABILITY_DEDICATED) ||
        !node->registration.tenancy.is_quoted) {
        return DEDICATION_NONE;
    }
    if (!digest_is_zero(&node->registration.tenancy.value)) {
        return DEDICATION_NEEDS_REBOOT;
    }
    for (unsigned i = 0; i < node->vm_count; i++) {
        if (vm_holds_node(node->vms[i], node->id)) {
            return DEDICATION_HOLDS_VMS;
        }
    }
    return DEDICATION_AVAILABLE;
}

const char *dedication_name(enum dedication dedication)
{
    static const char *const names[] = {
        [DEDICATION_NONE] = "",
        [DEDICATION_AVAILABLE] = "available",
        [DEDICATION_RESERVED] = "reserved",
        [DEDICATION_NEEDS_REBOOT] = "needs-reboot",
        [DEDICATION_HOLDS_VMS] = "holds-vms",
    };

    return names[dedication];
}
