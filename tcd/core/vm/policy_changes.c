#include "tcd/core/vm/policy_changes.h"

#include "tcd/core/audit.h"
#include "tcd/core/net/networks.h"
#include "tcd/core/net/private_networks.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/quotas.h"
#include "tcd/core/vm/guests.h"
#include "tcd/core/vm/spread.h"
#include "tcd/core/vm/vms.h"

#include <inttypes.h>
#include <string.h>

/* An owner skips the numbers that a recovery has forgotten. The bound keeps one owner from using up
 * all numbers, which would lock the other one out. */
enum { NUMBER_STEP_MAX = 1 << 16 };

static enum status check_rights(const struct registry *registry, const struct vm *vm,
                                const struct command *command, struct refusal *ret_refusal)
{
    const struct new_policy *change = &command->policy_changed;
    const uint64_t number = vm_policy_number_max(vm);

    if (!vm_has_setup(vm) || launch_policy_beyond_format(&change->policy, vm->guest_version)) {
        return refuse(ret_refusal, REFUSAL_POLICY_CHANGE, "the VM's format is too old for it");
    }
    if (change->replaces != vm->policy_number || change->number <= number ||
        change->number - number > NUMBER_STEP_MAX) {
        return refuse(ret_refusal, REFUSAL_STALE_VERSION,
                      "policy number %" PRIu64 " does not follow number %" PRIu64, change->number,
                      number);
    }
    if (!vm_is_owned_by(vm, &command->actor)) {
        return refuse(
            ret_refusal, REFUSAL_NOT_AUTHORIZED, "only %s changes a VM's policy",
            registry_wording(registry, LEVEL_OWNER_LISTS, "an owner", "an administrator"));
    }
    if (!digest_equal(&command->actor, &vm->customer) &&
        (strcmp(change->name.text, vm->name.text) != 0 ||
         !launch_policy_same_tokens(&change->policy, &vm->policy))) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "only the first owner changes a VM's %s",
                      registry_wording(registry, LEVEL_PRIVATE_NETWORKS, "name or tokens",
                                       "name, tokens or private network"));
    }
    if (launch_policy_needs_closed_hosts(&change->policy) !=
        launch_policy_needs_closed_hosts(&vm->policy)) {
        return refuse(ret_refusal, REFUSAL_POLICY_CHANGE, "the host profile is fixed at launch");
    }
    if (change->policy.dedicated != vm->policy.dedicated) {
        return refuse(ret_refusal, REFUSAL_POLICY_CHANGE, "--dedicated is fixed at launch");
    }
    if (vm->has_changed_boot_data && !change->has_boot_data) {
        return refuse(ret_refusal, REFUSAL_POLICY_CHANGE,
                      "it would bring back the SSH keys and the user data of the launch");
    }
    return STATUS_OK;
}

/* A change cannot be withdrawn, so it must not leave the VM with only nodes that refuse it. */
static enum status check_nodes(const struct registry *registry, const struct vm *vm,
                               bool has_boot_data, struct refusal *ret_refusal)
{
    const uint64_t needed = has_boot_data ? CAPABILITY_BOOT_CHANGES : CAPABILITY_POLICY_CHANGES;
    const struct node *node;
    size_t cursor = 0;

    if (has_boot_data ? vm->has_changed_boot_data : vm_policy_number_max(vm) > 0) {
        return STATUS_OK;
    }
    while ((node = registry_node_next(registry, &cursor))) {
        const bool has_disk =
            vm_disk_is_local(vm)
                ? node->id == vm->disk.node
                : !vm_disk_lasts(vm) || strcmp(node->host.storage, vm->disk.storage) == 0;

        if (has_disk && node_has(node, needed)) {
            return STATUS_OK;
        }
    }
    return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                  "the nodes that reach its disk are too old to %s",
                  has_boot_data ? "change SSH keys or user data" : "verify a policy change");
}

static enum status check_networks(const struct registry *registry, const struct vm *vm,
                                  const struct card_plan *plan, struct refusal *ret_refusal)
{
    const unsigned gained = cards_address_count(registry, &plan->added);
    const unsigned freed = cards_address_count(registry, &plan->removed);

    if (plan->removed.network_count > 0 &&
        vm->guest.cards_held_until_s > registry_now(registry).steady_s) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "an earlier copy of the VM may use its addresses for another %" PRIu64 " s",
                      vm->guest.cards_held_until_s - registry_now(registry).steady_s);
    }
    return quota_check_addresses(registry, vm, gained > freed ? gained - freed : 0, ret_refusal);
}

/* Two VMs of a group with their disks on one node would keep each other from starting. */
static enum status check_spread(const struct registry *registry, const struct vm *vm,
                                const char *group, struct refusal *ret_refusal)
{
    if (strcmp(group, vm->policy.spread) == 0) {
        return STATUS_OK;
    }
    if (vm_disk_is_local(vm) &&
        spread_holds_node(registry, &vm->customer, group, vm, vm->disk.node)) {
        return refuse(ret_refusal, REFUSAL_POLICY_CHANGE,
                      "its disk is on the node of another VM of the group %s: migrate one of them "
                      "first",
                      group);
    }
    return spread_check_room(registry, &vm->customer, group, ret_refusal);
}

static enum status check_change(const struct registry *registry, const struct vm *vm,
                                const struct command *command, const struct card_plan *plan,
                                struct refusal *ret_refusal)
{
    TRY(check_rights(registry, vm, command, ret_refusal));
    TRY(account_check_change(registry, vm, &command->policy_changed, ret_refusal));
    TRY(check_spread(registry, vm, command->policy_changed.policy.spread, ret_refusal));
    /* Sharing a VM opens neither owner's reserved networks to the other. */
    TRY(cards_check(registry, &plan->added, &command->actor, ret_refusal));
    TRY(cards_check(registry, &plan->added, &vm->customer, ret_refusal));
    TRY(check_networks(registry, vm, plan, ret_refusal));
    TRY(private_check_change(registry, vm, &command->policy_changed, ret_refusal));
    return check_nodes(registry, vm, command->policy_changed.has_boot_data, ret_refusal);
}

enum refusal_code vm_change_policy(struct registry *registry, const struct command *command)
{
    const struct new_policy *change = &command->policy_changed;
    struct vm *vm = vm_of_command(registry, command);
    const struct card_plan plan = cards_plan(&vm->guest, change->networks, change->network_count);
    struct refusal refusal;

    if (check_change(registry, vm, command, &plan, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    account_remove(registry, vm);
    vm_groups_remove(registry, vm);
    vm->name = change->name;
    vm->policy = change->policy;
    vm->policy_number = change->number;
    vm->has_changed_boot_data = change->has_boot_data;
    vm->forgotten_policy_number = 0;
    bytes_free(&vm->policy_change);
    vm->policy_change = state_copy(change->signed_change);
    cards_replace(registry, &plan, &vm->guest);
    vm_groups_add(registry, vm);
    account_add(registry, vm);
    vm_note_aside(registry, vm);
    audit_number(registry, "policy-number", vm->policy_number);
    audit_digest(registry, "policy-change", &change->digest);
    audit_text(registry, "name", vm->name.text);
    guest_audit(registry, vm);
    return REFUSAL_NONE;
}

bool vm_policy_change_is_consistent(const struct vm *vm)
{
    return (vm->policy_change.size > 0) == (vm->policy_number > 0 && vm->state != VM_DELETED) &&
           (vm->policy_number > 0 || !vm->has_changed_boot_data) &&
           (vm->forgotten_policy_number == 0 || vm->forgotten_policy_number > vm->policy_number) &&
           (vm_policy_number_max(vm) == 0 || vm_has_setup(vm));
}
