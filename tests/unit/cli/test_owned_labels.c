/* Which labels an owner's client believes. */
#include "lib/client/vm/owned_labels.h"

#include "tests/support/base/test.h"

static const struct vm_labels labels = {1, {{"env", "prod"}}};

static enum status verify_signed_by(const struct private_key *signer,
                                    const struct private_key *owner, struct vm_labels *ret_labels)
{
    Tccp__VmStatus status = TCCP__VM_STATUS__INIT;
    struct owned_vm vm = {.id = {{1}}, .status = &status};
    OWN(bytes) struct bytes document = {0};

    vm.owners = owner_list_initial(&vm.id, private_key_spki(owner), (struct view){0});
    assert_ok(signed_labels_make(&vm.scope.perimeter_id, &vm.id, 1, &labels, signer, &document));
    status.signed_labels = protobuf_data(bytes_view(&document));
    return owned_labels_verify(&vm, ret_labels, NULL);
}

TEST(a_client_accepts_only_labels_that_an_owner_has_signed)
{
    OWN(private_key) struct private_key *owner = NULL;
    OWN(private_key) struct private_key *stranger = NULL;
    struct vm_labels found;

    assert_ok(private_key_derive_p256(view_string("keying material for an owner's key"), &owner));
    assert_ok(private_key_derive_p256(view_string("keying material for another key.."), &stranger));
    assert_int_equal(verify_signed_by(stranger, owner, &found), STATUS_REFUSED);
    assert_ok(verify_signed_by(owner, owner, &found));
    assert_true(vm_labels_equal(&found, &labels));
}
