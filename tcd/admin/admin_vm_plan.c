/* Answers whether planned changes of VMs would fit (tcd/core/vm/plan_check.h). */
#include "lib/base/protobuf.h"
#include "lib/protocol/vm/guest_machine.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/vm/plan_check.h"

#include <stdio.h>

static enum status planned_read(const Tccp__PlannedVm *message, const struct vm *vm,
                                struct planned_vm *ret_planned, struct refusal *ret_refusal)
{
    if (message->n_networks > GUEST_CARD_COUNT_MAX ||
        !guest_size_is_served(message->vcpu_count, message->memory_size) ||
        message->disk_growth > DISK_SLOT_COUNT * DISK_SIZE_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "no VM can have that size");
    }
    *ret_planned = (struct planned_vm){
        .vm = vm,
        .network_count = (unsigned)message->n_networks,
        .vcpu_count = message->vcpu_count,
        .added_disk_count = message->added_disk_count,
        .memory_size = message->memory_size,
        .disk_growth = message->disk_growth,
        .changes_policy = message->changes_policy,
        .changes_boot_data = message->changes_boot_data,
        .starts = message->starts,
        .ends_stopped = message->ends_stopped,
    };
    for (size_t i = 0; i < message->n_networks; i++) {
        struct core_name *network = &ret_planned->networks[i];

        if (!typed_is_valid(TYPED_NAME, message->networks[i], NULL)) {
            return refuse(ret_refusal, REFUSAL_MALFORMED, "the name of a network");
        }
        (void)snprintf(network->text, sizeof network->text, "%s", message->networks[i]);
    }
    if (vm) {
        TRY(guest_platform_check_memory(&vm->guest.traits.platform, message->memory_size,
                                        ret_refusal));
    }
    return launch_policy_parse(protobuf_view(message->policy), &ret_planned->policy, ret_refusal);
}

static enum status plan_extend(const struct admin_session *session, const Tccp__PlannedVm *message,
                               const struct vm *vm, struct plan_check *plan,
                               struct refusal *ret_refusal)
{
    const struct registry *registry = admin_registry(session->admin);
    const struct digest *customer = vm ? &vm->customer : &session->key_id;
    struct planned_vm planned;

    if (digest_is_zero(&plan->account.customer)) {
        plan->account = registry_account(registry, customer);
    }
    if (!digest_equal(&plan->account.customer, customer)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "a plan is for the VMs of one customer");
    }
    if (vm && vm->state == VM_DELETED) {
        return refuse(ret_refusal, REFUSAL_TOMBSTONE, "the VM is deleted");
    }
    TRY(planned_read(message, vm, &planned, ret_refusal));
    return plan_check_add(plan, registry, &planned, ret_refusal);
}

void admin_plan_check(struct admin_call *call)
{
    const Tccp__PlanCheck *request = call->request->plan_check;
    struct plan_check plan = {.node_count = 0};
    Tccp__Done done = TCCP__DONE__INIT;

    for (size_t i = 0; i < request->n_vms; i++) {
        const Tccp__PlannedVm *message = request->vms[i];
        struct refusal refusal = {0};
        const struct vm *vm;
        enum status status;

        if (i == PLAN_VM_COUNT_MAX || !typed_is_valid(TYPED_NAME, message->name, NULL)) {
            admin_refuse_with(call, REFUSAL_MALFORMED, "the number or the names of the VMs");
            return;
        }
        vm = message->vm.len > 0 ? admin_find_vm(call, message->vm) : NULL;
        if (message->vm.len > 0 && !vm) {
            return;
        }
        status = plan_extend(call->session, message, vm, &plan, &refusal);
        if (status != STATUS_OK) {
            const struct refusal named =
                refusal_make(refusal.code, "%s: %s", message->name, refusal.detail);

            admin_refuse_or_fail(call, status, &named);
            return;
        }
    }
    admin_answer(call, &done.base);
}
