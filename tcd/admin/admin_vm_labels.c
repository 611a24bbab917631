/* An owner's change of a VM's labels. The leader checks that the caller has signed them, and the
 * state checks that the caller owns the VM (tcd/core/vm/labels.h). */
#include "lib/base/protobuf.h"
#include "lib/protocol/vm/vm_labels.h"
#include "tcd/admin/admin_vms.h"

_Static_assert((int)SIGNED_LABELS_SIZE_MAX <= CORE_LABELS_SIZE_MAX, "the state keeps them");

static enum status labels_verify(const struct admin_session *session, const struct vm *vm,
                                 struct command *command, struct refusal *ret_refusal)
{
    const struct digest *perimeter_id = &registry_perimeter(admin_registry(session->admin))->id;
    struct signed_labels document;

    TRY(signed_labels_check(command->vm.labels, perimeter_id, &vm->id, &document, ret_refusal));
    if (!digest_equal(&document.signer, &session->key_id)) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "the caller did not sign the labels");
    }
    command->vm.labels_number = document.number;
    return STATUS_OK;
}

void admin_vm_labels_set(struct admin_call *call)
{
    const Tccp__VmLabelsSet *request = call->request->vm_labels_set;
    const struct vm *vm =
        admin_has_level(call, LEVEL_VM_LABELS, "labels") ? admin_find_vm(call, request->vm) : NULL;
    struct command command = {.kind = COMMAND_VM_LABELED,
                              .vm.labels = protobuf_view(request->labels)};
    struct refusal refusal = {0};
    enum status status;

    if (!vm) {
        return;
    }
    status = labels_verify(call->session, vm, &command, &refusal);
    if (status == STATUS_OK) {
        admin_change_vm(call, vm, &command);
    } else {
        admin_refuse_or_fail(call, status, &refusal);
    }
}
