/* Who may label a VM, as the leader and the state decide it. */
#include "tests/unit/tcd/admin/admin_world.h"

#include "lib/protocol/vm/vm_labels.h"
#include "tcd/admin/admin_vms.h"

static const struct vm_labels labels = {1, {{"env", "prod"}}};

static void customer_add(const char *name, const struct public_key *key)
{
    struct command command = fixture_command(&world.core, COMMAND_USER_ADDED);

    (void)snprintf(command.user_added.name.text, sizeof command.user_added.name.text, "%s", name);
    command.user_added.role = USER_CUSTOMER;
    command.user_added.key = public_key_spki(key);
    fixture_must(&world.core, command);
}

static int start_with_vm(void **state)
{
    struct command command;

    (void)start(state);
    customer_add("dave", world.vm->cust_public);
    customer_add("mallory", world.vm->stranger_public);
    fixture_must(&world.core, fixture_host(&world.core, 0));
    command = fixture_guest_launch(&world.core, 1, 0);
    command.launch_authorized.customer = world.vm->customer;
    command.launch_authorized.guest.network_count = 0;
    fixture_must(&world.core, command);
    return 0;
}

TESTS_HAVE(.before_each = start_with_vm, .after_each = stop);

static const struct vm *web(void)
{
    return fixture_vm(&world.core, 1);
}

static struct bytes signed_by(const struct private_key *key, uint64_t number)
{
    struct bytes bytes;

    assert_ok(signed_labels_make(&registry_perimeter(world.core.registry)->id, &web()->id, number,
                                 &labels, key, &bytes));
    return bytes;
}

static const char *label_as(struct digest caller, const struct private_key *signer, uint64_t number)
{
    Tccp__VmLabelsSet message = TCCP__VM_LABELS_SET__INIT;
    OWN(bytes) struct bytes bytes = signed_by(signer, number);

    message.vm = protobuf_data(digest_view(&web()->id));
    message.labels = protobuf_data(bytes_view(&bytes));
    return ask(caller, admin_vm_labels_set, &(Tccp__AdminRequest){.vm_labels_set = &message});
}

TEST(labels_are_accepted_only_from_the_owner_who_has_signed_them)
{
    const struct digest stranger = public_key_id(world.vm->stranger_public);

    assert_string_equal(label_as(world.vm->customer, world.vm->stranger, 1), "not-authorized");
    assert_string_not_equal(label_as(stranger, world.vm->stranger, 1), "none");
    assert_int_equal(web()->labels_number, 0);
    assert_string_equal(label_as(world.vm->customer, world.vm->cust_sign, 1), "none");
    assert_true(view_equal(protobuf_view(LIST(FIXTURE_OPERATOR, "", false)->vms[0]->signed_labels),
                           bytes_view(&web()->labels)));
}

TEST(labels_need_the_next_number_and_end_with_their_vm)
{
    assert_string_equal(label_as(world.vm->customer, world.vm->cust_sign, 2), "wrong-state");
    assert_string_equal(label_as(world.vm->customer, world.vm->cust_sign, 1), "none");
    assert_string_equal(label_as(world.vm->customer, world.vm->cust_sign, 1), "wrong-state");
    assert_string_equal(label_as(world.vm->customer, world.vm->cust_sign, 2), "none");
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_STOPPED, 1));
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_DELETED, 1));
    assert_int_equal(web()->labels.size, 0);
}
