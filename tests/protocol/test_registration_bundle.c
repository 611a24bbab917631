/* The perimeter's documents in a registration: named by digest, sent to whoever lacks them,
 * believed by nobody before they were checked. */
#include "lib/base/protobuf.h"
#include "lib/protocol/registration/registration.h"
#include "proto/node.pb-c.h"

#include "tests/protocol/run.h"
#include "tests/support/base/test.h"

static struct test_perimeter *perimeter;

static int perimeter_setup(void **state)
{
    (void)state;
    perimeter = test_perimeter_new();
    return 0;
}

static int perimeter_teardown(void **state)
{
    (void)state;
    test_perimeter_free(perimeter);
    return 0;
}

TESTS_HAVE(.before_all = perimeter_setup, .after_all = perimeter_teardown);

static struct bytes copy_of(struct view view)
{
    struct bytes copy = {0};

    assert_ok(bytes_copy(view, &copy));
    return copy;
}

TEST(a_host_that_has_the_bundle_registers_without_being_sent_it)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);

    run.attester_config.bundle = bytes_view(&perimeter->bundle_bytes);
    assert_ok(step_hello(&run));
    assert_false(verifier_owes_bundle(run.verifier));
    assert_ok(step_challenge(&run));
    assert_ok(step_evidence(&run));
    assert_true(
        view_equal(attester_bundle_bytes(run.attester), bytes_view(&perimeter->bundle_bytes)));
}

TEST(a_host_with_another_bundle_or_none_is_owed_the_one_in_force)
{
    for (unsigned has = 0; has < 2; has++) {
        OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);

        run.attester_config.bundle = has ? view_string("an older one") : (struct view){0};
        assert_ok(step_hello(&run));
        assert_true(verifier_owes_bundle(run.verifier));
        assert_ok(step_challenge(&run));
        assert_ok(step_evidence(&run));
    }
}

TEST(a_challenge_that_names_another_bundle_than_was_shown_is_refused)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);

    run.verifier_config.bundle_digest.bytes[0] ^= 1;
    assert_ok(step_hello(&run));
    assert_refused(step_challenge(&run), run.refusal, REFUSAL_MALFORMED);
}

TEST(a_challenge_without_a_bundle_is_refused)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);
    OWN(bytes) struct bytes hello = {0};

    run.attester_config.bundle = bytes_view(&perimeter->bundle_bytes);
    assert_ok(step_hello(&run));
    /* What the coordinator takes to be known, this host has never seen. */
    attester_free(run.attester);
    run.attester_config.bundle = (struct view){0};
    assert_ok(attester_new(&run.attester_config, &run.attester));
    assert_ok(attester_begin(run.attester, &hello));
    assert_refused(step_challenge(&run), run.refusal, REFUSAL_MALFORMED);
}

/* Under a digest that fits: whoever is shown something else than what was signed does not believe
 * it. */
TEST(any_changed_byte_of_the_bundle_is_refused)
{
    for (size_t at = 0; at < perimeter->bundle_bytes.size; at += 7) {
        OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);
        OWN(bytes) struct bytes changed = copy_of(bytes_view(&perimeter->bundle_bytes));

        changed.data[at] ^= 0x20;
        run.attester_config.bundle = bytes_view(&changed);
        run.verifier_config.bundle_digest = sha256(bytes_view(&changed));
        assert_ok(step_hello(&run));
        assert_status(step_challenge(&run), STATUS_REFUSED);
    }
}

TEST(a_second_bundle_is_refused)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);

    assert_ok(step_hello(&run));
    for (unsigned i = 0; i < 2; i++) {
        OWN(bytes) struct bytes bundle = copy_of(bytes_view(&perimeter->bundle_bytes));
        enum status status = attester_take_bundle(run.attester, &bundle, &run.refusal);

        if (i == 0) {
            assert_ok(status);
        } else {
            assert_refused(status, run.refusal, REFUSAL_OUT_OF_ORDER);
        }
    }
}

TEST(a_bundle_out_of_turn_is_refused)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);
    OWN(bytes) struct bytes bundle = copy_of(bytes_view(&perimeter->bundle_bytes));

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    assert_refused(attester_take_bundle(run.attester, &bundle, &run.refusal), run.refusal,
                   REFUSAL_OUT_OF_ORDER);
}

TEST(a_hello_that_names_a_bundle_by_something_else_than_a_digest_is_refused)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);
    Tccp__RegisterHello *hello, bent;

    assert_ok(step_hello(&run));
    hello = tccp__register_hello__unpack(NULL, run.hello.size, run.hello.data);
    assert_non_null(hello);
    bent = *hello;
    bent.bundle = protobuf_data(view_string("version 3"));
    bytes_free(&run.hello);
    assert_ok(protobuf_pack(&bent.base, REGISTRATION_HELLO_SIZE_MAX, &run.hello));
    tccp__register_hello__free_unpacked(hello, NULL);
    verifier_free(run.verifier);
    assert_ok(verifier_new(&run.verifier_config, &run.verifier));
    assert_refused(verifier_hello(run.verifier, bytes_view(&run.hello), &run.leaf, &run.refusal),
                   run.refusal, REFUSAL_MALFORMED);
}
