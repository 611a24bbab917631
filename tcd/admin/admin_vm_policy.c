/* An owner's change of a VM's policy. The leader verifies the signed change, and the state decides
 * on its number, name and networks (tcd/core/vm/policy_changes.h). */
#include "lib/base/protobuf.h"
#include "lib/protocol/vm/policy_change.h"
#include "tcd/admin/admin_vms.h"

#include <stdio.h>

_Static_assert((int)POLICY_CHANGE_SIZE_MAX <= CORE_POLICY_CHANGE_SIZE_MAX, "the state keeps one");

static bool is_signed_by(const struct digest *key_id, const struct vm *vm,
                         const struct launch_request *request, const struct policy_change *change)
{
    struct digest signer;

    if (vm->disk.owners.table.size == 0 || !request->guest) {
        return change->by_second_owner != digest_equal(key_id, &vm->customer);
    }
    signer = sha256(policy_change_signer(change, request->guest));
    return digest_equal(&signer, key_id);
}

static enum status change_verify(const struct admin_session *session, const struct vm *vm,
                                 const struct policy_change *change, struct refusal *ret_refusal)
{
    OWN(launch_request) struct launch_request request = {0};
    OWN(policy_change) struct policy_change previous = {0};

    if (change->version.number == 0) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the request has no policy change");
    }
    if (vm->state == VM_DELETED) {
        return refuse(ret_refusal, REFUSAL_TOMBSTONE, "the VM is deleted");
    }
    TRY(launch_request_parse(bytes_view(&vm->request), &request, ret_refusal));
    /* Otherwise the audit log would name the wrong owner. */
    if (!is_signed_by(&session->key_id, vm, &request, change)) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "the policy change is another owner's");
    }
    TRY(policy_change_verify(change, &request, bytes_view(&vm->disk.owners.list),
                             &registry_perimeter(admin_registry(session->admin))->id, &vm->id,
                             ret_refusal));
    TRY(policy_change_parse(bytes_view(&vm->policy_change), &previous, ret_refusal));
    return vm->policy_number == 0 ? policy_change_check_ticket(change, &vm->policy, ret_refusal)
                                  : policy_change_check_successor(change, &previous, ret_refusal);
}

static void change_propose(struct admin_call *call, const struct vm *vm,
                           const struct policy_change *change)
{
    const struct vm_settings *settings = &change->settings;
    struct command command = {.kind = COMMAND_POLICY_CHANGED};
    struct new_policy *body = &command.policy_changed;

    *body = (struct new_policy){
        .number = change->version.number,
        .replaces = vm->policy_number,
        .digest = change->version.digest,
        .signed_change = protobuf_view(call->request->vm_policy_set->change),
        .has_boot_data = change->boot_data.size > 0,
        .policy = settings->policy,
        .network_count = settings->network_count,
    };
    (void)snprintf(body->name.text, sizeof body->name.text, "%s", settings->name);
    for (unsigned i = 0; i < settings->network_count; i++) {
        (void)snprintf(body->networks[i].text, sizeof body->networks[i].text, "%s",
                       settings->networks[i]);
    }
    admin_change_vm(call, vm, &command);
}

void admin_vm_policy_set(struct admin_call *call)
{
    const Tccp__VmPolicySet *request = call->request->vm_policy_set;
    const struct vm *vm = admin_has_level(call, LEVEL_POLICY_CHANGES, "policy changes")
                              ? admin_find_vm(call, request->vm)
                              : NULL;
    OWN(policy_change) struct policy_change change = {0};
    struct refusal refusal = {0};
    enum status status;

    if (!vm) {
        return;
    }
    status = policy_change_parse(protobuf_view(request->change), &change, &refusal);
    if (status == STATUS_OK) {
        status = change_verify(call->session, vm, &change, &refusal);
    }
    if (status != STATUS_OK) {
        admin_refuse_or_fail(call, status, &refusal);
    } else if (change.boot_data.size == 0 ||
               admin_has_level(call, LEVEL_BOOT_CHANGES, "changes of SSH keys and user data")) {
        change_propose(call, vm, &change);
    }
}
