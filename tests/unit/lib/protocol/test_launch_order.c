#include "tests/support/vm/vm.h"

#include "lib/protocol/share/share_keys.h"

#include <stdlib.h>

TESTS_HAVE(.before_all = vm_set_up, .after_all = vm_tear_down);

static const uint8_t node_name[] = "\x00\x0b the name of a node's EK......";

static struct order_content content_of(const struct vm_fixture *vm)
{
    struct order_content content = {.header = {.vm = vm->vm,
                                               .node_size = sizeof node_name,
                                               .registration = 5,
                                               .generation = 7,
                                               .image = vm->image,
                                               .purpose = ORDER_LAUNCH,
                                               .start_generation = 6},
                                    .nonce = VIEW_OF_ARRAY(vm->nonce),
                                    .key = VIEW_OF_ARRAY(vm->key),
                                    .policy = bytes_view(&vm->policy_bytes),
                                    .image_manifest = bytes_view(&vm->manifest_bytes),
                                    .image_location = "/srv/images"};

    memset(content.header.order, 0x33, sizeof content.header.order);
    memset(content.header.pseudonym, 0x44, sizeof content.header.pseudonym);
    memcpy(content.header.node, node_name, sizeof node_name);
    return content;
}

static struct order_expectation expectation_of(const struct vm_fixture *vm)
{
    return (struct order_expectation){.scope = vm->scope,
                                      .tc_sign = vm->tc_public,
                                      .node = VIEW_OF_ARRAY(node_name),
                                      .registration = 5};
}

static struct bytes order_of(const struct vm_fixture *vm, const struct order_content *content)
{
    struct bytes order = {0};

    assert_ok(launch_order_make(content, &vm->scope, VIEW_OF_ARRAY(vm->tk_point), &vm->by_tc,
                                vm_entropy, &order));
    return order;
}

static enum status receive(const struct vm_fixture *vm, struct view bytes,
                           const struct order_expectation *expectation, uint64_t generation_seen,
                           struct refusal *refusal)
{
    OWN(launch_order) struct launch_order order = {.image_location = ""};
    OWN(vm_secret) struct vm_secret secret = {.plaintext = {0}};
    struct launch_policy policy;

    TRY(launch_order_check(bytes, expectation, &order, refusal));
    TRY(launch_order_open(&order, &expectation->scope, generation_seen, vm->tk_kem, &secret,
                          &policy, refusal));
    assert_true(view_equal(secret.key, VIEW_OF_ARRAY(vm->key)));
    assert_true(view_equal(secret.nonce, VIEW_OF_ARRAY(vm->nonce)));
    assert_true(view_equal(secret.body, bytes_view(&vm->policy_bytes)));
    return STATUS_OK;
}

TEST(an_order_not_by_the_coordinator_is_refused)
{
    struct vm_fixture *vm = *state;
    struct order_content content = content_of(vm);
    struct order_expectation expectation = expectation_of(vm);
    OWN(bytes) struct bytes order = {0};
    struct refusal refusal;

    assert_ok(launch_order_make(&content, &vm->scope, VIEW_OF_ARRAY(vm->tk_point), &vm->by_stranger,
                                vm_entropy, &order));
    assert_refused(receive(vm, bytes_view(&order), &expectation, 0, &refusal), refusal,
                   REFUSAL_BAD_SIGNATURE);
}

TEST(an_order_of_another_perimeter_or_epoch_is_refused)
{
    struct vm_fixture *vm = *state;
    struct order_content content = content_of(vm);
    OWN(bytes) struct bytes order = order_of(vm, &content);
    struct scope others[] = {vm_other_perimeter(vm), vm_other_epoch(vm)};
    struct refusal refusal;

    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        struct order_expectation expectation = expectation_of(vm);

        expectation.scope = others[i];
        assert_refused(receive(vm, bytes_view(&order), &expectation, 0, &refusal), refusal,
                       REFUSAL_BAD_SIGNATURE);
    }
}

TEST(an_order_for_another_node_is_refused)
{
    struct vm_fixture *vm = *state;
    struct order_content content = content_of(vm);
    OWN(bytes) struct bytes order = order_of(vm, &content);
    struct order_expectation expectation = expectation_of(vm);
    struct refusal refusal;

    expectation.node = view_string("another node");
    assert_refused(receive(vm, bytes_view(&order), &expectation, 0, &refusal), refusal,
                   REFUSAL_ORDER);
}

TEST(an_order_for_another_registration_is_refused)
{
    struct vm_fixture *vm = *state;
    struct order_content content = content_of(vm);
    OWN(bytes) struct bytes order = order_of(vm, &content);
    struct order_expectation expectation = expectation_of(vm);
    struct refusal refusal;

    expectation.registration = 6;
    assert_refused(receive(vm, bytes_view(&order), &expectation, 0, &refusal), refusal,
                   REFUSAL_REGISTRATION);
}

TEST(an_order_of_an_older_generation_is_refused)
{
    struct vm_fixture *vm = *state;
    struct order_content content = content_of(vm);
    OWN(bytes) struct bytes order = order_of(vm, &content);
    struct order_expectation expectation = expectation_of(vm);
    struct refusal refusal;

    assert_refused(receive(vm, bytes_view(&order), &expectation, 8, &refusal), refusal,
                   REFUSAL_GENERATION);
    assert_ok(receive(vm, bytes_view(&order), &expectation, 7, &refusal));
}

TEST(an_order_with_another_manifest_is_refused)
{
    struct vm_fixture *vm = *state;
    struct order_content content = content_of(vm);
    struct image_manifest manifest = vm->manifest;
    struct order_expectation expectation = expectation_of(vm);
    OWN(bytes) struct bytes other = {0};
    OWN(bytes) struct bytes order = {0};
    struct refusal refusal;

    manifest.disk.digest = vm_other_digest(&manifest.disk.digest);
    assert_ok(image_manifest_build(&manifest, &other));
    content.image_manifest = bytes_view(&other);
    order = order_of(vm, &content);
    assert_refused(receive(vm, bytes_view(&order), &expectation, 0, &refusal), refusal,
                   REFUSAL_ORDER);
}

TEST(an_order_sealed_to_another_key_does_not_open)
{
    struct vm_fixture *vm = *state;
    struct order_content content = content_of(vm);
    struct order_expectation expectation = expectation_of(vm);
    OWN(bytes) struct bytes order = {0};
    struct refusal refusal;

    assert_ok(launch_order_make(&content, &vm->scope, VIEW_OF_ARRAY(vm->peer_point), &vm->by_tc,
                                vm_entropy, &order));
    assert_refused(receive(vm, bytes_view(&order), &expectation, 0, &refusal), refusal,
                   REFUSAL_ORDER);
}

/* The sealed part of one order does not open under the header of another, whichever field differs:
 * a coordinator's signature over both would not be enough. */
TEST(the_sealed_key_is_bound_to_every_field_of_the_header)
{
    struct vm_fixture *vm = *state;
    struct order_content content = content_of(vm);
    struct order_expectation expectation = expectation_of(vm);
    OWN(bytes) struct bytes bytes = order_of(vm, &content);
    OWN(launch_order) struct launch_order order = {.image_location = ""};
    struct order_content others[10];

    assert_ok(launch_order_check(bytes_view(&bytes), &expectation, &order, NULL));
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        others[i] = content;
    }
    others[0].header.order[0] ^= 1;
    others[1].header.vm = vm_other_digest(&vm->vm);
    others[2].header.node[5] ^= 1;
    others[3].header.registration++;
    others[4].header.generation++;
    others[5].header.image = vm_other_digest(&vm->image);
    others[6].header.pseudonym[0] ^= 1;
    others[7].header.purpose = ORDER_READOPT;
    others[8].header.purpose = ORDER_MIGRATE;
    others[8].header.migration = 1;
    others[9].header.start_generation--;
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        OWN(bytes) struct bytes other_bytes = order_of(vm, &others[i]);
        OWN(launch_order) struct launch_order other = {.image_location = ""};
        OWN(vm_secret) struct vm_secret secret = {.plaintext = {0}};
        struct order_expectation other_expectation = expectation;
        struct launch_policy policy;
        struct refusal refusal;
        struct bytes own;

        other_expectation.node = (struct view){others[i].header.node, others[i].header.node_size};
        other_expectation.registration = others[i].header.registration;
        if (launch_order_check(bytes_view(&other_bytes), &other_expectation, &other, &refusal) !=
            STATUS_OK) {
            assert_int_equal(i, 5); /* the manifest does not fit the header */
            continue;
        }
        own = other.sealed;
        other.sealed = order.sealed;
        assert_refused(
            launch_order_open(&other, &vm->scope, 0, vm->tk_kem, &secret, &policy, &refusal),
            refusal, REFUSAL_ORDER);
        other.sealed = own;
        assert_ok(launch_order_open(&other, &vm->scope, 0, vm->tk_kem, &secret, &policy, NULL));
    }
}

TEST(no_changed_byte_of_an_order_passes)
{
    struct vm_fixture *vm = *state;
    struct order_content content = content_of(vm);
    struct order_expectation expectation = expectation_of(vm);
    OWN(bytes) struct bytes order = order_of(vm, &content);

    assert_no_changed_byte_passes(order, receive(vm, bytes_view(&order), &expectation, 0, NULL));
    for (size_t size = 0; size < order.size; size++) {
        assert_status(receive(vm, (struct view){order.data, size}, &expectation, 0, NULL),
                      STATUS_REFUSED);
    }
}

TEST(a_senseless_order_is_not_made)
{
    struct vm_fixture *vm = *state;
    struct order_content contents[7];
    OWN(bytes) struct bytes order = {0};

    for (size_t i = 0; i < ARRAY_SIZE(contents); i++) {
        contents[i] = content_of(vm);
    }
    contents[0].header.node_size = 0;
    contents[1].header.registration = 0;
    contents[2].header.generation = 0;
    contents[3].header.migration = 1;           /* of a launch */
    contents[4].header.purpose = ORDER_MIGRATE; /* of which? */
    contents[5].header.start_generation = 0;
    contents[6].header.start_generation = 8; /* it cannot have been started later than now */
    for (size_t i = 0; i < ARRAY_SIZE(contents); i++) {
        assert_status(launch_order_make(&contents[i], &vm->scope, VIEW_OF_ARRAY(vm->tk_point),
                                        &vm->by_tc, vm_entropy, &order),
                      STATUS_MALFORMED);
    }
}

TEST(an_order_says_what_was_put_into_it)
{
    struct vm_fixture *vm = *state;
    struct order_content content = content_of(vm);
    struct order_expectation expectation = expectation_of(vm);
    OWN(bytes) struct bytes bytes = order_of(vm, &content);
    OWN(launch_order) struct launch_order order = {.image_location = ""};

    assert_ok(launch_order_check(bytes_view(&bytes), &expectation, &order, NULL));
    assert_true(digest_equal(&order.header.vm, &vm->vm));
    assert_int_equal(order.header.generation, 7);
    assert_int_equal(order.header.purpose, ORDER_LAUNCH);
    assert_int_equal(order.header.start_generation, 6);
    assert_memory_equal(order.header.pseudonym, content.header.pseudonym, NODE_PSEUDONYM_SIZE);
    assert_memory_equal(order.header.order, content.header.order, ORDER_ID_SIZE);
    assert_string_equal(order.image_location, "/srv/images");
    assert_int_equal(order.manifest.memory_size, vm->manifest.memory_size);
    assert_null(memmem(bytes.data, bytes.size, vm->key, sizeof vm->key));
}

/* --- orders with the customer's request --- */

[[gnu::nonstring]] static const uint8_t made_up_key[VM_KEY_SIZE] =
    "the coordinator has made this up";
static const char passphrase[VM_PASSPHRASE_SIZE] = "of the image";

/* What a leader puts into an order, and what the node has made of it. It points into itself. */
struct launch {
    struct bytes request;
    struct secret part, share; /* The part is the whole key if there is no share. */
    struct disk_order disk;
    struct guest_order guest;
    struct order_content content;

    struct launch_order order;
    struct vm_secret secret;
    struct launch_policy policy;
    struct refusal refusal;
};

static void launch_free(struct launch *launch)
{
    bytes_free(&launch->request);
    secret_free(&launch->part);
    secret_free(&launch->share);
    launch_order_free(&launch->order);
    vm_secret_free(&launch->secret);
}
DEFINE_OWN_VALUE(launch, launch_free)

static void launch_make(const struct vm_fixture *vm, bool has_share, struct launch *launch)
{
    const struct guest_secrets secrets = {.vm = vm->vm,
                                          .nonce = VIEW_OF_ARRAY(vm->nonce),
                                          .key = VIEW_OF_ARRAY(vm->key),
                                          .image_key = VIEW_OF_ARRAY(passphrase),
                                          .boot_data = view_string("boot data"),
                                          .owner_count = 1,
                                          .owners = {vm->cust_public}};
    struct launch_policy closed = vm->policy;
    OWN(bytes) struct bytes policy = {0};
    OWN(guest_setup) struct guest_setup *setup = calloc(1, sizeof *setup);

    ASSERT(setup);
    launch->disk.size = 1 << 30;
    *setup = (struct guest_setup){.allow = "none", .disk_size = 1 << 30, .disk_lasts = true};
    assert_ok(
        guest_setup_seal(setup, &secrets, &vm->scope, &(struct guest_entropy){.envelopes = {{1}}}));
    if (has_share) {
        closed.health.host_traits = 1U << TRAIT_HOST_PROFILE;
        assert_ok(launch_policy_build(&closed, &policy));
        assert_ok(share_seal(
            setup, &secrets,
            &(struct share_offer){vm->scope.perimeter_id, vm->peer_public, bytes_view(&policy)},
            vm_entropy));
    }
    assert_ok(share_derive(secrets.key, &vm->vm, &launch->share));
    assert_ok(share_ticket_key(setup, secrets.key, &vm->vm, &launch->part));
    assert_ok(launch_request_make(
        &(struct launch_request_content){"web", bytes_view(&vm->manifest_bytes),
                                         bytes_view(&vm->manifest_signature), view_string("ticket"),
                                         "/srv/images", setup},
        &vm->scope, &vm->by_customer, &launch->request));
    launch->guest = (struct guest_order){.request = bytes_view(&launch->request),
                                         .allow = "none",
                                         .disk = &launch->disk,
                                         .version = GUEST_VERSION_LATEST};
    launch->content = content_of(vm);
    launch->content.key = secret_view(&launch->part);
    launch->content.guest = &launch->guest;
}

static enum status launch_open(const struct vm_fixture *vm, struct launch *launch)
{
    const struct order_expectation expectation = expectation_of(vm);
    OWN(bytes) struct bytes bytes = order_of(vm, &launch->content);

    launch_order_free(&launch->order);
    vm_secret_free(&launch->secret);
    TRY(launch_order_check(bytes_view(&bytes), &expectation, &launch->order, &launch->refusal));
    return launch_order_open(&launch->order, &vm->scope, 0, vm->tk_kem, &launch->secret,
                             &launch->policy, &launch->refusal);
}

static enum status launch_join(struct launch *launch, struct view share)
{
    return launch_order_join(&launch->order, share, &launch->secret, &launch->refusal);
}

/* Another VM of the same customer and the same image. It borrows from the first. */
static struct vm_fixture sibling_of(const struct vm_fixture *vm)
{
    struct vm_fixture sibling = *vm;

    sibling.nonce[0] ^= 1;
    sibling.key[0] ^= 1;
    sibling.vm = vm_id_make(&vm->scope.perimeter_id, public_key_spki(vm->cust_public),
                            VIEW_OF_ARRAY(sibling.nonce), &vm->image);
    return sibling;
}

TEST(a_made_up_key_is_refused_whatever_the_order_is_for)
{
    const struct vm_fixture *vm = *state;
    OWN(launch) struct launch launch = {0};

    launch_make(vm, false, &launch);
    for (enum order_purpose purpose = ORDER_LAUNCH; purpose <= ORDER_MIGRATE; purpose++) {
        launch.content.header.purpose = purpose;
        launch.content.header.migration = purpose == ORDER_MIGRATE;
        launch.content.key = VIEW_OF_ARRAY(made_up_key);
        assert_refused(launch_open(vm, &launch), launch.refusal, REFUSAL_ORDER);
        launch.content.key = VIEW_OF_ARRAY(vm->key);
        assert_ok(launch_open(vm, &launch));
        assert_true(view_equal(launch.secret.key, VIEW_OF_ARRAY(vm->key)));
    }
}

/* The signature of such a request holds for every VM of that customer and image. */
TEST(the_request_and_key_of_a_sibling_without_a_share_are_refused)
{
    const struct vm_fixture *vm = *state, sibling = sibling_of(vm);
    OWN(launch) struct launch launch = {0};

    launch_make(&sibling, false, &launch);
    assert_ok(launch_open(vm, &launch));
    launch.content.header.vm = vm->vm;
    assert_refused(launch_open(vm, &launch), launch.refusal, REFUSAL_NOT_AUTHORIZED);
    launch.content.nonce = VIEW_OF_ARRAY(vm->nonce);
    assert_refused(launch_open(vm, &launch), launch.refusal, REFUSAL_ORDER);
}

TEST(a_vm_with_a_share_has_no_key_until_the_right_share_is_joined)
{
    const struct vm_fixture *vm = *state;
    OWN(launch) struct launch launch = {0};
    const struct view false_shares[] = {VIEW_OF_ARRAY(made_up_key), view_string("short"), {0}};

    launch_make(vm, true, &launch);
    assert_ok(launch_open(vm, &launch));
    for (size_t i = 0; i < ARRAY_SIZE(false_shares); i++) {
        assert_status(launch_join(&launch, false_shares[i]), STATUS_UNTRUSTED);
        assert_int_equal(launch.secret.key.size, 0);
    }
    assert_ok(launch_join(&launch, secret_view(&launch.share)));
    assert_true(view_equal(launch.secret.key, VIEW_OF_ARRAY(vm->key)));
}

TEST(a_false_part_does_not_join_with_the_true_share)
{
    const struct vm_fixture *vm = *state;
    OWN(launch) struct launch launch = {0};

    launch_make(vm, true, &launch);
    launch.content.key = VIEW_OF_ARRAY(made_up_key);
    assert_ok(launch_open(vm, &launch));
    assert_status(launch_join(&launch, secret_view(&launch.share)), STATUS_UNTRUSTED);
    assert_int_equal(launch.secret.key.size, 0);
}

TEST(two_parts_that_fit_each_other_are_not_enough)
{
    const struct vm_fixture *vm = *state;
    struct vm_fixture forged = *vm;
    OWN(launch) struct launch launch = {0}, forgery = {0};

    memcpy(forged.key, made_up_key, sizeof forged.key);
    launch_make(vm, true, &launch);
    launch_make(&forged, true, &forgery);
    launch.content.key = secret_view(&forgery.part);
    assert_ok(launch_open(vm, &launch));
    assert_status(launch_join(&launch, secret_view(&forgery.share)), STATUS_UNTRUSTED);
    assert_int_equal(launch.secret.key.size, 0);
}

TEST(only_a_vm_without_a_share_can_be_given_an_older_format)
{
    const struct vm_fixture *vm = *state;
    OWN(launch) struct launch shared = {0}, plain = {0};

    launch_make(vm, true, &shared);
    launch_make(vm, false, &plain);
    for (unsigned format = GUEST_VERSION_SETUP; format < FEATURE_KEY_SHARE; format++) {
        shared.guest.version = plain.guest.version = format;
        assert_refused(launch_open(vm, &shared), shared.refusal, REFUSAL_ORDER);
        assert_ok(launch_open(vm, &plain));
    }
    shared.guest.version = FEATURE_KEY_SHARE;
    assert_ok(launch_open(vm, &shared));
}

TEST(a_vm_with_a_share_runs_under_the_signed_policy_and_not_the_sealed_one)
{
    const struct vm_fixture *vm = *state;
    OWN(launch) struct launch shared = {0}, plain = {0};
    OWN(bytes) struct bytes lax = {0};

    assert_ok(launch_policy_build(
        &(struct launch_policy){.on_lost_lease = ON_LOST_LEASE_PAUSE, .after_ms = 60000}, &lax));
    launch_make(vm, true, &shared);
    launch_make(vm, false, &plain);
    shared.content.policy = plain.content.policy = bytes_view(&lax);
    assert_ok(launch_open(vm, &shared));
    assert_ok(launch_open(vm, &plain));
    assert_true(shared.policy.needs_host_profile && shared.policy.rule_count == 2);
    assert_true(!plain.policy.needs_host_profile && plain.policy.rule_count == 0);
}

TEST(a_rescue_boot_needs_the_whole_key_and_not_the_coordinators_part)
{
    const struct vm_fixture *vm = *state;
    OWN(launch) struct launch launch = {0};
    OWN(bytes) struct bytes forged = {0}, genuine = {0};
    const uint8_t nonce[AEAD_NONCE_SIZE] = {1};
    const struct rescue_boot_content boot = {vm->vm, content_of(vm).header.start_generation,
                                             bytes_view(&vm->manifest_bytes), "/srv/rescue",
                                             VIEW_OF_ARRAY(passphrase)};

    launch_make(vm, true, &launch);
    assert_ok(rescue_boot_make(&boot, secret_view(&launch.part), nonce, &forged));
    assert_ok(rescue_boot_make(&boot, VIEW_OF_ARRAY(vm->key), nonce, &genuine));
    launch.guest.rescue = bytes_view(&forged);
    assert_ok(launch_open(vm, &launch));
    assert_refused(launch_join(&launch, secret_view(&launch.share)), launch.refusal,
                   REFUSAL_NOT_AUTHORIZED);
    assert_int_equal(launch.secret.key.size, 0);
    launch.guest.rescue = bytes_view(&genuine);
    assert_ok(launch_open(vm, &launch));
    assert_ok(launch_join(&launch, secret_view(&launch.share)));
}
