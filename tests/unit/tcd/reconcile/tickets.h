/* For tests in which a leader releases keys: real tickets, and nodes that a key can be sealed to.
 */
#ifndef TCCP_TESTS_UNIT_TCD_RECONCILE_TICKETS_H
#define TCCP_TESTS_UNIT_TCD_RECONCILE_TICKETS_H

#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/vm.h"

#include "lib/protocol/vm/launch_request.h"

/* A LaunchRequest for the fixture's VM, whose ticket this leader can open. */
static inline struct bytes request_with_ticket(const struct leader *leader,
                                               const struct vm_fixture *vm)
{
    const struct authority *authority = leader->keyring.authority;
    const struct scope *scope = authority_scope(authority);
    OWN(bytes) struct bytes ticket = {0};
    struct bytes request = {0};

    assert_ok(ticket_seal(&(struct ticket_content){.nonce = VIEW_OF_ARRAY(vm->nonce),
                                                   .key = VIEW_OF_ARRAY(vm->key),
                                                   .policy = bytes_view(&vm->policy_bytes),
                                                   .cust_sign = public_key_spki(vm->cust_public),
                                                   .expiry_s = VM_TICKET_EXPIRY_S},
                          scope, authority_tc_kem_point(authority), &vm->image, vm_entropy,
                          &ticket));
    assert_ok(launch_request_make(
        &(struct launch_request_content){.name = "web",
                                         .image_manifest = bytes_view(&vm->manifest_bytes),
                                         .image_signature = bytes_view(&vm->manifest_signature),
                                         .ticket = bytes_view(&ticket),
                                         .image_location = "/srv/images"},
        scope, &vm->by_customer, &request));
    return request;
}

/* Commits the launch, with a ticket that allows every node. */
static inline void launch_with_real_ticket(const struct leader *leader, struct command launch)
{
    OWN(bytes) struct bytes request = {0};
    struct vm_fixture *vm;
    void *state;

    (void)vm_set_up(&state);
    vm = state;
    vm->policy.rule_count = 0;
    vm->policy.needs_host_profile = false;
    bytes_free(&vm->policy_bytes);
    assert_ok(launch_policy_build(&vm->policy, &vm->policy_bytes));
    request = request_with_ticket(leader, vm);
    launch.launch_authorized.image = vm->image;
    launch.launch_authorized.request = bytes_view(&request);
    assert_int_equal(fixture_do(leader->core, &launch), REFUSAL_NONE);
    (void)vm_tear_down(&state);
}

/* As fixture_register(), with a tk_kem that is a point of the curve. */
static inline void register_with_real_key(struct fixture *core, unsigned node)
{
    struct command command = fixture_registration(core, node);
    OWN(private_key) struct private_key *tk_kem = NULL;
    uint8_t point[P256_POINT_SIZE];

    assert_ok(private_key_generate(KEY_ECDSA_P256, &tk_kem));
    private_key_point(tk_kem, point);
    command.node_registered.tk_kem = VIEW_OF_ARRAY(point);
    assert_int_equal(fixture_do(core, &command), REFUSAL_NONE);
}

static inline enum order_purpose purpose_of_order(const struct leader *leader,
                                                  uint64_t registration_id, struct view payload)
{
    const struct node *node =
        registry_node_by_registration(leader->core->registry, registration_id);
    OWN(launch_order) struct launch_order order = {.image_location = ""};
    OWN(public_key) struct public_key *tc_sign = NULL;
    struct order_expectation expectation = {.scope = *authority_scope(leader->keyring.authority),
                                            .node = tpm_name_view(&node->ek_name),
                                            .registration = registration_id};

    assert_ok(public_key_parse(authority_tc_sign_public(leader->keyring.authority), &tc_sign));
    expectation.tc_sign = tc_sign;
    assert_ok(launch_order_check(payload, &expectation, &order, NULL));
    return order.header.purpose;
}

#endif
