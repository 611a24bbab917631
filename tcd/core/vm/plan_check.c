#include "tcd/core/vm/plan_check.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/net/networks.h"
#include "tcd/core/tenant/quotas.h"
#include "tcd/core/vm/placement.h"

#include <inttypes.h>

static uint64_t less(uint64_t amount, uint64_t part)
{
    return amount - min_u64(amount, part);
}

static unsigned node_index(const struct plan_check *plan, const struct node *node)
{
    unsigned at = 0;

    while (at < plan->node_count && plan->nodes[at].id != node->id) {
        at++;
    }
    return at;
}

static struct planned_node node_use(const struct plan_check *plan, const struct node *node)
{
    const unsigned at = node_index(plan, node);

    return at < plan->node_count
               ? plan->nodes[at]
               : (struct planned_node){node->id, node->memory_taken, node->disk_taken};
}

static struct planned_node *node_change(struct plan_check *plan, const struct node *node)
{
    const unsigned at = node_index(plan, node);

    ASSERT(at < ARRAY_SIZE(plan->nodes));
    plan->nodes[at] = node_use(plan, node);
    plan->node_count += at == plan->node_count;
    return &plan->nodes[at];
}

static void account_stop(struct account *account, uint32_t vcpu_count, uint64_t memory_size)
{
    account->used[BOUND_VCPUS] = less(account->used[BOUND_VCPUS], vcpu_count);
    account->used[BOUND_MEMORY] = less(account->used[BOUND_MEMORY], memory_size);
}

static enum status account_change(struct account *account, const struct registry *registry,
                                  const struct planned_vm *planned, struct refusal *ret_refusal)
{
    static const struct vm_guest no_guest;
    const struct vm *vm = planned->vm;
    const struct card_plan nics =
        cards_plan(vm ? &vm->guest : &no_guest, planned->networks, planned->network_count);
    /* A lost VM still has its share, and keeps it unless a change stops it. */
    const bool keeps_share = vm && vm->state == VM_LOST && !planned->changes_policy &&
                             vm->memory_size == planned->memory_size &&
                             vm->vcpu_count == planned->vcpu_count;
    const bool needs_share = planned->starts && !keeps_share;
    uint64_t more[BOUND_COUNT] = {
        [BOUND_VMS] = !vm,
        [BOUND_DEDICATED] = !vm && planned->policy.dedicated,
        [BOUND_DISK] = planned->disk_growth,
        [BOUND_MEMORY] = needs_share ? planned->memory_size : 0,
        [BOUND_VCPUS] = needs_share ? planned->vcpu_count : 0,
    };
    unsigned gained, freed;

    TRY(cards_check(registry, &nics.added, &account->customer, ret_refusal));
    gained = cards_address_count(registry, &nics.added);
    freed = cards_address_count(registry, &nics.removed);
    more[BOUND_ADDRESSES] = less(gained, freed);
    account->used[BOUND_ADDRESSES] = less(account->used[BOUND_ADDRESSES], less(freed, gained));
    if (vm && vm->state != VM_STOPPED && (needs_share || planned->ends_stopped)) {
        account_stop(account, vm->vcpu_count, vm->memory_size);
    }
    TRY(quota_check_account(registry, account, more, ret_refusal));
    for (unsigned bound = 0; bound < BOUND_COUNT; bound++) {
        account->used[bound] += more[bound];
    }
    if (needs_share && planned->ends_stopped) {
        account_stop(account, planned->vcpu_count, planned->memory_size);
    }
    return STATUS_OK;
}

/* What an existing VM frees and takes on its present node. */
static enum status owner_change(struct plan_check *plan, const struct registry *registry,
                                const struct planned_vm *planned, struct refusal *ret_refusal)
{
    const struct vm *vm = planned->vm;
    const struct node *node = registry_node(registry, vm->owner.node);
    struct planned_node *use = node ? node_change(plan, node) : NULL;

    if (planned->added_disk_count > SECOND_DISK_COUNT_MAX - vm_data_disk_count(vm)) {
        return refuse(ret_refusal, REFUSAL_LIMIT, "a VM can have at most %d data disks",
                      SECOND_DISK_COUNT_MAX);
    }
    if (use && !vm_has_ended(vm) && (planned->starts || planned->ends_stopped)) {
        use->memory_taken = less(use->memory_taken, vm->memory_size);
    }
    if (use && vm_disk_is_local(vm) && node->host.disk_space > 0) {
        const uint64_t left = less(node->host.disk_space, use->disk_taken);

        if (planned->disk_growth > left) {
            return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                          "its node has space for %" PRIu64 " MiB more", left >> 20);
        }
        use->disk_taken += planned->disk_growth;
    }
    return STATUS_OK;
}

/* It leaves out the memory, which the plan counts, and what only saved memory needs. */
static struct placement_demand demand_of(const struct plan_check *plan,
                                         const struct planned_vm *planned)
{
    struct placement_demand demand = {.customer = plan->account.customer,
                                      .guest_version = FEATURE_SETUP};

    if (planned->vm) {
        demand = placement_demand_of(planned->vm, NULL);
    }
    demand.memory_size = 0;
    demand.suspended = NULL;
    demand.cpu = (struct cpu_reference){0};
    demand.policy = &planned->policy;
    demand.needs |= planned->changes_policy ? CAPABILITY_POLICY_CHANGES : 0;
    demand.needs |= planned->changes_boot_data ? CAPABILITY_BOOT_CHANGES : 0;
    demand.needs |= planned->added_disk_count > 0 ? CAPABILITY_DATA_DISKS : 0;
    demand.network_count = planned->network_count;
    for (unsigned i = 0; i < planned->network_count; i++) {
        demand.networks[i] = planned->networks[i].text;
    }
    return demand;
}

/* A plan names neither the format of a new VM nor its key share, and its tenant depends on both. */
static bool may_take(const struct registry *registry, const struct node *node,
                     struct placement_demand demand)
{
    const enum objection objection = placement_objection(registry, node, &demand);

    if (demand.vm || (objection != OBJECTION_RESERVED && objection != OBJECTION_NOT_FRESH)) {
        return objection == OBJECTION_NONE;
    }
    demand.guest_version = FEATURE_DEDICATED;
    if (placement_objection(registry, node, &demand) == OBJECTION_NONE) {
        return true;
    }
    demand.needs |= CAPABILITY_KEY_SHARES;
    return placement_objection(registry, node, &demand) == OBJECTION_NONE;
}

static enum status start_place(struct plan_check *plan, const struct registry *registry,
                               const struct planned_vm *planned, struct refusal *ret_refusal)
{
    const struct placement_demand demand = demand_of(plan, planned);
    const struct node *node, *chosen = NULL;
    bool lacks_memory = false;
    uint64_t most_left = 0;
    size_t cursor = 0;

    while ((node = registry_node_next(registry, &cursor))) {
        uint64_t left;

        if (!may_take(registry, node, demand)) {
            continue;
        }
        left = less(node->host.memory_size ?: UINT64_MAX, node_use(plan, node).memory_taken);
        if (left < planned->memory_size) {
            lacks_memory = true;
            most_left = max_u64(most_left, left);
        } else if (chosen) {
            return STATUS_OK;
        } else {
            chosen = node;
        }
    }
    if (chosen) {
        node_change(plan, chosen)->memory_taken += planned->ends_stopped ? 0 : planned->memory_size;
        return STATUS_OK;
    }
    if (lacks_memory) {
        return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                      "it needs %" PRIu64 " MiB of memory, and can get at most %" PRIu64 " MiB",
                      planned->memory_size >> 20, most_left >> 20);
    }
    return refuse(ret_refusal, REFUSAL_NO_PLACEMENT, "%s",
                  placement_reasons(registry, &demand, NULL, 0, false).text);
}

enum status plan_check_add(struct plan_check *plan, const struct registry *registry,
                           const struct planned_vm *planned, struct refusal *ret_refusal)
{
    TRY(account_change(&plan->account, registry, planned, ret_refusal));
    if (planned->vm) {
        TRY(owner_change(plan, registry, planned, ret_refusal));
    }
    return planned->starts ? start_place(plan, registry, planned, ret_refusal) : STATUS_OK;
}
