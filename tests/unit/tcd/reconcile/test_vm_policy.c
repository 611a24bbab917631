/*
 * Signed policy changes at each party that verifies them: the leader that receives one, a later
 * leader that releases the key, and the node. Each is tested as if those before it had lied.
 */
#include "tests/support/vm/guest_fixture.h"
#include "tests/unit/tcd/reconcile/tickets.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/vm/vm_keys.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/reconcile/key/key_release.h"

#include <stdlib.h>

/* The hooks have no argument that leads to the test. The peer's key is the second owner's. */
static struct {
    struct fixture core;
    struct leader leader;
    struct vm_fixture *keys;
    struct vm_settings launched, wanted;
    struct policy_change previous, change;
    struct policy_step step;
    enum refusal_code answer;
    bool has_sent_key, migrates;
} world;

static const struct vm *vm(void)
{
    return registry_vm(world.core.registry, &world.keys->vm);
}

static void on_propose(struct command *command, proposal_done done, void *argument)
{
    if (command->kind == COMMAND_POLICY_CHANGED) {
        command->session = command->number = 0;
        leader_commit(&world.leader, command, done, argument);
    } else {
        done(argument, STATUS_BUSY, NULL);
    }
}

static enum status on_send(UNUSED uint64_t registration, Tccp__NodeMessageKind kind,
                           UNUSED struct view payload)
{
    world.has_sent_key |= kind == TCCP__NODE_MESSAGE_KIND__LAUNCH_ORDER;
    return STATUS_OK;
}

static void on_answer(UNUSED struct admin_call *call, Tccp__AdminResponse *response)
{
    world.answer = leader_refusal_of(response).code;
}

static struct bytes request_make(const struct public_key *second_owner, const struct signer *signer)
{
    static const char passphrase[VM_PASSPHRASE_SIZE];
    const struct vm_fixture *keys = world.keys;
    const struct guest_secrets secrets = {.vm = keys->vm,
                                          .nonce = VIEW_OF_ARRAY(keys->nonce),
                                          .key = VIEW_OF_ARRAY(keys->key),
                                          .image_key = VIEW_OF_ARRAY(passphrase),
                                          .boot_data = view_string("boot data"),
                                          .owner_count = 2,
                                          .owners = {keys->cust_public, second_owner}};
    OWN(bytes) struct bytes plain = request_with_ticket(&world.leader, keys);
    OWN(guest_setup) struct guest_setup *setup = calloc(1, sizeof *setup);
    OWN(launch_request) struct launch_request parts = {0};
    struct bytes request = {0};

    ASSERT(setup);
    *setup = (struct guest_setup){.network_count = 1, .networks = {"lan"}, .allow = "none"};
    assert_ok(guest_setup_seal(setup, &secrets, &keys->scope,
                               &(struct guest_entropy){.envelopes = {{1}, {2}}}));
    assert_ok(launch_request_parse(bytes_view(&plain), &parts, NULL));
    assert_ok(launch_request_make(
        &(struct launch_request_content){"web", bytes_view(&parts.manifest_bytes),
                                         bytes_view(&parts.manifest_signature),
                                         bytes_view(&parts.ticket), "/srv/images", setup},
        &keys->scope, signer, &request));
    return request;
}

static void launch_and_stop(void)
{
    OWN(bytes)
    struct bytes request = request_make(world.keys->peer_public, &world.keys->by_customer);
    struct command command = fixture_guest_launch(&world.core, 1, 0);

    command.launch_authorized.vm = world.keys->vm;
    command.launch_authorized.name = (struct core_name){"web"};
    command.launch_authorized.image = world.keys->image;
    command.launch_authorized.request = bytes_view(&request);
    command.launch_authorized.policy = world.launched.policy;
    command.launch_authorized.guest.traits.version = GUEST_VERSION_LATEST;
    command.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_BOB);
    fixture_must(&world.core, command);
    command = fixture_node_command(&world.core, COMMAND_VM_STOPPED, 0);
    command.vm.vm = vm()->id;
    command.rests.generation = vm()->generation;
    fixture_must(&world.core, command);
}

static int set_up(void **state)
{
    struct vm_fixture *keys;

    memset(&world, 0, sizeof world);
    (void)vm_set_up(state);
    world.keys = keys = *state;
    fixture_start(&world.core, 1);
    register_with_real_key(&world.core, 0);
    fixture_add_guests(&world.core);
    fixture_upgrade(&world.core, 0);
    leader_start(
        &world.leader, &world.core,
        (struct leader_hooks){.propose = on_propose, .send = on_send, .answer = on_answer});
    keys->scope = *authority_scope(world.leader.keyring.authority);
    keys->vm = vm_id_make(&keys->scope.perimeter_id, public_key_spki(keys->cust_public),
                          VIEW_OF_ARRAY(keys->nonce), &keys->image);
    world.launched = (struct vm_settings){"web", {.after_ms = 60000}, 1, {"lan"}};
    bytes_free(&keys->policy_bytes);
    assert_ok(launch_policy_build(&world.launched.policy, &keys->policy_bytes));
    launch_and_stop();
    world.wanted = world.launched;
    world.wanted.policy.may_migrate = true;
    world.step = (struct policy_step){.perimeter_id = keys->scope.perimeter_id,
                                      .vm = keys->vm,
                                      .previous = &world.previous,
                                      .from = &world.launched,
                                      .to = &world.wanted,
                                      .number = 1};
    return 0;
}

static int tear_down(void **state)
{
    policy_change_free(&world.previous);
    policy_change_free(&world.change);
    leader_stop(&world.leader);
    return vm_tear_down(state);
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static void sign(const struct signer *signer)
{
    policy_change_free(&world.change);
    assert_ok(policy_change_make(&world.step, signer, &world.change));
}

static void second_owner_follows(void)
{
    world.previous = TAKE(world.change);
    world.step.number++;
    world.step.by_second_owner = true;
}

/* --- the three parties --- */

static enum refusal_code leader_answers(const struct policy_change *change, uint64_t caller)
{
    struct admin_session session =
        leader_session(&world.leader, CALLER_CUSTOMER, fixture_key_id(caller));
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmPolicySet set = TCCP__VM_POLICY_SET__INIT;
    Tccp__RequestId id = TCCP__REQUEST_ID__INIT;

    id.session = id.number = 1;
    set.vm = protobuf_data(digest_view(&vm()->id));
    set.change = protobuf_data(bytes_view(&change->bytes));
    request.id = &id;
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_POLICY_SET;
    request.vm_policy_set = &set;
    world.answer = REFUSAL_CODE_COUNT;
    admin_vm_policy_set(&(struct admin_call){.session = &session, .request = &request});
    return world.answer;
}

/* As if an earlier leader had put the change into the state, beside the old copy of the policy. */
static bool releases_key(void)
{
    struct vm *record = editable(vm());
    const struct bytes stored = record->policy_change;

    record->policy_change = world.change.bytes;
    world.has_sent_key = false;
    record->peer.node = world.migrates ? record->owner.node : 0;
    record->migration = world.migrates;
    key_release_begin(world.leader.reconciler->keys, &record->id,
                      world.migrates ? ORDER_MIGRATE : ORDER_LAUNCH);
    record->peer.node = record->migration = 0;
    record->policy_change = stored;
    return world.has_sent_key;
}

static enum status node_opens(struct refusal *refusal)
{
    const struct vm_fixture *keys = world.keys;
    const struct order_content content = {
        .header = {.vm = keys->vm,
                   .node = "n",
                   .node_size = 1,
                   .registration = 5,
                   .generation = 1,
                   .image = keys->image,
                   .start_generation = 1},
        .nonce = VIEW_OF_ARRAY(keys->nonce),
        .key = VIEW_OF_ARRAY(keys->key),
        .policy = bytes_view(&keys->policy_bytes),
        .image_manifest = bytes_view(&keys->manifest_bytes),
        .image_location = "/srv/images",
        .guest = &(struct guest_order){.request = bytes_view(&vm()->request),
                                       .card_count = 1,
                                       .cards = {{.network = "lan", .mac = {2, 0, 1, 0, 0, 1}}},
                                       .allow = "none",
                                       .policy_change = bytes_view(&world.change.bytes)},
    };
    const struct order_expectation expectation = {keys->scope, keys->tc_public, view_string("n"),
                                                  5};
    OWN(launch_order) struct launch_order order = {0};
    OWN(vm_secret) struct vm_secret secret = {0};
    OWN(bytes) struct bytes bytes = {0};
    struct launch_policy policy;

    assert_ok(launch_order_make(&content, &keys->scope, VIEW_OF_ARRAY(keys->tk_point), &keys->by_tc,
                                vm_entropy, &bytes));
    TRY(launch_order_check(bytes_view(&bytes), &expectation, &order, refusal));
    TRY(launch_order_open(&order, &keys->scope, 0, keys->tk_kem, &secret, &policy, refusal));
    assert_true(launch_policy_equal(&policy, &world.wanted.policy));
    return STATUS_OK;
}

static void assert_members_say(enum refusal_code expected)
{
    assert_int_equal(releases_key(), expected == REFUSAL_NONE);
    assert_int_equal(
        leader_answers(&world.change, world.step.by_second_owner ? FIXTURE_BOB : FIXTURE_ALICE),
        expected);
}

static void assert_all_say(enum refusal_code expected)
{
    struct refusal refusal = {0};

    assert_status(node_opens(&refusal), expected == REFUSAL_NONE ? STATUS_OK : STATUS_REFUSED);
    assert_int_equal(refusal.code, expected);
    assert_members_say(expected);
}

/* --- tests --- */

TEST(a_forged_change_is_refused)
{
    sign(&world.keys->by_stranger);
    assert_all_say(REFUSAL_BAD_SIGNATURE);
    sign(&world.keys->by_peer);
    assert_all_say(REFUSAL_BAD_SIGNATURE);
    sign(&world.keys->by_customer);
    assert_no_changed_byte_passes(world.change.bytes, node_opens(NULL));
    assert_all_say(REFUSAL_NONE);
}

TEST(a_change_of_another_vm_or_perimeter_is_refused)
{
    world.step.perimeter_id = vm_other_perimeter(world.keys).perimeter_id;
    sign(&world.keys->by_customer);
    assert_all_say(REFUSAL_BAD_SIGNATURE);
    world.step.perimeter_id = world.keys->scope.perimeter_id;
    world.step.vm = vm_other_digest(&world.step.vm);
    sign(&world.keys->by_customer);
    assert_all_say(REFUSAL_NOT_AUTHORIZED);
}

TEST(a_forged_request_cannot_add_an_owner_who_signs_changes)
{
    struct vm *record = editable(vm());

    bytes_free(&record->request);
    record->request = request_make(world.keys->stranger_public, &world.keys->by_stranger);
    world.step.by_second_owner = true;
    sign(&world.keys->by_stranger);
    assert_false(releases_key());
    assert_status(node_opens(NULL), STATUS_REFUSED);
}

TEST(a_replayed_or_relayed_change_is_refused)
{
    sign(&world.keys->by_customer);
    assert_int_equal(leader_answers(&world.change, FIXTURE_BOB), REFUSAL_NOT_AUTHORIZED);
    assert_all_say(REFUSAL_NONE);
    second_owner_follows();
    world.wanted.policy.may_migrate = false;
    sign(&world.keys->by_peer);
    assert_all_say(REFUSAL_NONE);
    assert_int_equal(leader_answers(&world.previous, FIXTURE_ALICE), REFUSAL_STALE_VERSION);
    assert_int_equal(leader_answers(&world.change, FIXTURE_BOB), REFUSAL_STALE_VERSION);
    assert_false(vm()->policy.may_migrate);
}

TEST(a_change_made_from_a_misreported_launch_policy_gets_no_key)
{
    world.launched.policy.may_revert = world.wanted.policy.may_revert = true;
    sign(&world.keys->by_customer);
    assert_members_say(REFUSAL_POLICY_CHANGE);
}

TEST(a_release_goes_by_the_signed_policy_and_not_by_the_states_copy)
{
    world.wanted.policy.rule_count = 1;
    world.wanted.policy.rules[0] = (struct policy_rule){"zone", 1, {"odd"}};
    sign(&world.keys->by_customer);
    assert_false(releases_key());
    world.wanted.policy.rules[0] = (struct policy_rule){"zone", 1, {"even"}};
    sign(&world.keys->by_customer);
    assert_true(releases_key());
}

TEST(a_destination_gets_the_key_only_if_the_signed_policy_allows_migration)
{
    world.migrates = true;
    assert_false(releases_key());
    sign(&world.keys->by_customer);
    assert_true(releases_key());
    world.wanted.policy.may_migrate = false;
    sign(&world.keys->by_customer);
    assert_false(releases_key());
}

TEST(the_host_profile_cannot_be_dropped)
{
    struct refusal refusal;

    world.launched.policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    sign(&world.keys->by_customer);
    assert_refused(policy_change_check_ticket(&world.change, &world.launched.policy, &refusal),
                   refusal, REFUSAL_POLICY_CHANGE);
}

TEST(the_fence_delay_neither_rises_nor_falls)
{
    world.wanted.policy.after_ms = world.launched.policy.after_ms + 1000;
    sign(&world.keys->by_customer);
    assert_members_say(REFUSAL_POLICY_CHANGE);
    world.wanted.policy.after_ms = world.launched.policy.after_ms - 1000;
    sign(&world.keys->by_customer);
    assert_members_say(REFUSAL_POLICY_CHANGE);
}

TEST(the_second_owner_changes_neither_name_nor_tokens)
{
    world.step.by_second_owner = true;
    world.wanted.policy.health.token_needs = 1U << PROPERTY_STARTUP;
    sign(&world.keys->by_peer);
    assert_members_say(REFUSAL_NOT_AUTHORIZED);
    world.wanted.policy.health.token_needs = 0;
    world.wanted.name[0] = 'd';
    sign(&world.keys->by_peer);
    assert_all_say(REFUSAL_NOT_AUTHORIZED);
}

TEST(the_second_owner_cannot_forge_the_first_owners_rename)
{
    world.wanted.name[0] = 'd';
    sign(&world.keys->by_peer);
    second_owner_follows();
    sign(&world.keys->by_peer);
    assert_all_say(REFUSAL_BAD_SIGNATURE);
}

TEST(the_second_owner_cannot_base_a_rename_on_a_change_of_their_own)
{
    world.wanted.name[0] = 'd';
    world.step.by_second_owner = true;
    sign(&world.keys->by_peer);
    second_owner_follows();
    world.previous.by_second_owner = false;
    sign(&world.keys->by_peer);
    assert_all_say(REFUSAL_NOT_AUTHORIZED);
}

TEST(the_second_owner_cannot_pass_over_a_change_of_the_first)
{
    sign(&world.keys->by_customer);
    assert_members_say(REFUSAL_NONE);
    world.step.number++;
    world.step.by_second_owner = true;
    sign(&world.keys->by_peer);
    assert_int_equal(leader_answers(&world.change, FIXTURE_BOB), REFUSAL_STALE_VERSION);
}

TEST(a_vm_with_one_owner_accepts_no_change_by_a_second)
{
    OWN(launch_request) struct launch_request request = {0};
    struct refusal refusal;
    enum status status;

    world.step.by_second_owner = true;
    sign(&world.keys->by_peer);
    assert_ok(launch_request_parse(bytes_view(&vm()->request), &request, NULL));
    request.guest->owner_count = 1;
    status = policy_change_verify(&world.change, &request, (struct view){0},
                                  &world.step.perimeter_id, &world.step.vm, &refusal);
    request.guest->owner_count = 2;
    assert_refused(status, refusal, REFUSAL_NOT_AUTHORIZED);
}

TEST(the_second_owner_keeps_the_first_owners_rename)
{
    world.wanted.name[0] = 'd';
    sign(&world.keys->by_customer);
    assert_all_say(REFUSAL_NONE);
    second_owner_follows();
    world.wanted.name[0] = 'w';
    sign(&world.keys->by_peer);
    assert_all_say(REFUSAL_NOT_AUTHORIZED);
    world.wanted.name[0] = 'd';
    sign(&world.keys->by_peer);
    assert_all_say(REFUSAL_NONE);
}

TEST(a_node_refuses_the_nics_from_before_the_change)
{
    struct refusal refusal;

    world.wanted.networks[0][0] = 'w';
    sign(&world.keys->by_customer);
    assert_refused(node_opens(&refusal), refusal, REFUSAL_ORDER);
}

TEST(the_mac_of_a_proof_covers_the_number_and_the_change)
{
    const struct view key = VIEW_OF_ARRAY(world.keys->key);
    const struct proof_fields real = {.policy = {2, {{1}}}};
    const struct policy_version others[] = {{0}, {1, {{1}}}, {2, {{2}}}};
    const struct digest mac = launch_proof_mac(key, &world.keys->scope, &real);
    struct refusal refusal;

    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        const struct digest other =
            launch_proof_mac(key, &world.keys->scope, &(struct proof_fields){.policy = others[i]});

        assert_false(digest_equal(&mac, &other));
        assert_refused(policy_version_check(&others[i], &real.policy, &refusal), refusal,
                       REFUSAL_POLICY_OUTDATED);
    }
}
