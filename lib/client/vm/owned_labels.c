#include "lib/client/vm/owned_labels.h"

enum { LABELS_LEVEL = 8 };

/* Labels stay valid after their signer is removed, but only those that the remover has seen. */
static bool may_sign_labels(const struct owned_vm *vm, const struct signed_labels *document)
{
    return owner_table_find(&vm->owners.table, &document->signer).role == OWNER_ADMIN ||
           digest_equal(&document->digest, &vm->owners.table.labels);
}

enum status owned_labels_verify_document(const struct owned_vm *vm, ProtobufCBinaryData bytes,
                                         struct vm_labels *ret_labels, struct refusal *refusal)
{
    struct signed_labels document;

    ret_labels->count = 0;
    if (bytes.len == 0) {
        return STATUS_OK;
    }
    TRY(signed_labels_check(protobuf_view(bytes), &vm->scope.perimeter_id, &vm->id, &document,
                            refusal));
    if (!may_sign_labels(vm, &document)) {
        return refuse(refusal, REFUSAL_PROOF, "no owner of the VM has signed its labels");
    }
    *ret_labels = document.labels;
    return STATUS_OK;
}

enum status owned_labels_verify(const struct owned_vm *vm, struct vm_labels *ret_labels,
                                struct refusal *refusal)
{
    return owned_labels_verify_document(vm, vm->status->signed_labels, ret_labels, refusal);
}

struct digest owned_labels_digest(const struct owned_vm *vm)
{
    struct signed_labels document;

    return signed_labels_check(protobuf_view(vm->status->signed_labels), &vm->scope.perimeter_id,
                               &vm->id, &document, NULL) == STATUS_OK &&
                   may_sign_labels(vm, &document)
               ? document.digest
               : vm->owners.table.labels;
}

enum exit_code owned_labels_read(const struct client_context *client, const struct owned_vm *vm,
                                 struct vm_labels *ret_labels)
{
    struct refusal refusal = {0};
    const enum status status = owned_labels_verify(vm, ret_labels, &refusal);

    if (status != STATUS_REFUSED) {
        return client_check(client, "verify the labels", status);
    }
    return client_refuse_with(client, phrase_of("verify the labels of %s", vm->name).text, &refusal,
                              "an owner can set new ones with `tccpctl vm label --replace`");
}

bool owned_labels_hold(const struct owned_vm *vm, ProtobufCBinaryData document)
{
    struct vm_labels labels;

    return owned_labels_verify_document(vm, document, &labels, NULL) == STATUS_OK;
}

enum exit_code owned_labels_require_level(struct client_session *session)
{
    return session_require_level(session, "label the VM", LABELS_LEVEL, "labels need",
                                 "ask the operator to upgrade the coordinator");
}

enum exit_code owned_labels_set(struct client_session *session, const struct owned_vm *vm,
                                const struct vm_labels *labels)
{
    const struct client_context *client = session_context(session);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmLabelsSet request = TCCP__VM_LABELS_SET__INIT;
    OWN(bytes) struct bytes bytes = {0};
    struct signed_labels former;

    CLIENT_TRY(owned_labels_require_level(session));
    /* The number needs no verification, because the coordinator accepts only the right one. */
    CLIENT_TRY(
        client_check(client, "read the labels",
                     signed_labels_parse(protobuf_view(vm->status->signed_labels), &former, NULL)));
    CLIENT_TRY(client_check(client, "sign the labels",
                            signed_labels_make(&vm->scope.perimeter_id, &vm->id, former.number + 1,
                                               labels, vm->owner, &bytes)));
    request.vm = protobuf_data(digest_view(&vm->id));
    request.labels = protobuf_data(bytes_view(&bytes));
    return session_ask(session, SESSION_CHANGE, "label the VM",
                       ADMIN_REQUEST(vm_labels_set, &request), &response);
}
