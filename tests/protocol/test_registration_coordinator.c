/* Registration from the node's side: which coordinator it refuses (message 2). */
#include "lib/protocol/registration/registration.h"

#include "lib/base/protobuf.h"
#include "proto/node.pb-c.h"

#include "tests/protocol/run.h"
#include "tests/support/base/test.h"

#include <string.h>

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

TEST(a_coordinator_whose_ak_no_member_has_is_refused)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);

    assert_ok(step_hello(&run));
    run.member = &perimeter->stranger;
    assert_refused(step_challenge(&run), run.refusal, REFUSAL_AK_NAME);
}

TEST(a_coordinator_with_a_changed_pcr_is_refused)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);

    assert_ok(step_hello(&run));
    perimeter->member.pcrs[4].bytes[0] ^= 1;
    assert_refused(step_challenge(&run), run.refusal, REFUSAL_PCR_NOT_ALLOWED);
    perimeter->member.pcrs[4].bytes[0] ^= 1;
}

/* Each bends the leaf that the coordinator quoted: it was made for another challenge. */
TEST(a_coordinator_quote_for_another_challenge_is_refused)
{
    struct scope scope = bundle_scope(perimeter->bundle), other_scope = scope;
    struct key_pair_view keys = coordinator_keys(perimeter->bundle), other_keys = keys;
    struct channel other_channel;
    struct challenge_nonces nonces = {.host = {7}, .coordinator = {8}};

    other_scope.epoch = 2;
    other_keys.sign = view_string("another key");
    for (unsigned bend = 0; bend < 6; bend++) {
        OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);
        struct challenge_nonces bent = nonces;

        other_channel = run.attester_config.channel;
        assert_ok(step_hello(&run));
        bent.host[0] ^= bend == 1;
        bent.coordinator[0] ^= bend == 2;
        other_channel.exporter[0] ^= bend == 3;
        other_channel.server_certificate.bytes[0] ^= bend == 4;
        run.leaf = challenge_leaf(bend == 5 ? &other_scope : &scope, &bent, keys, &other_channel);
        if (bend == 0) {
            run.leaf = challenge_leaf(&scope, &bent, other_keys, &other_channel);
        }
        assert_refused(step_challenge(&run), run.refusal, REFUSAL_QUOTE_BINDING);
    }
}

TEST(an_inclusion_proof_longer_than_any_or_of_other_than_digests_is_refused)
{
    static uint8_t node[SHA256_SIZE];
    ProtobufCBinaryData nodes[MERKLE_DEPTH_MAX + 1];

    for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
        nodes[i] = (ProtobufCBinaryData){sizeof node, node};
    }
    for (unsigned bend = 0; bend < 2; bend++) {
        OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);
        Tccp__RegisterChallenge *challenge, bent;

        assert_ok(step_hello(&run));
        make_challenge(&run);
        challenge = tccp__register_challenge__unpack(NULL, run.challenge.size, run.challenge.data);
        assert_non_null(challenge);
        bent = *challenge;
        bent.inclusion_proof = nodes;
        bent.n_inclusion_proof = bend == 0 ? ARRAY_SIZE(nodes) : 1;
        nodes[0].len = bend == 0 ? sizeof node : sizeof node - 1;
        bytes_free(&run.challenge);
        assert_ok(protobuf_pack(&bent.base, REGISTRATION_MESSAGE_SIZE_MAX, &run.challenge));
        tccp__register_challenge__free_unpacked(challenge, NULL);
        assert_refused(take_challenge(&run), run.refusal, REFUSAL_MALFORMED);
    }
}

TEST(a_challenge_over_a_key_that_is_not_endorsed_is_refused)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);

    run.attester_config.tc_sign = private_key_spki(run.tk_sign);
    assert_ok(step_hello(&run));
    assert_refused(step_challenge(&run), run.refusal, REFUSAL_CERTIFICATE_CHAIN);
}

TEST(a_coordinator_of_another_perimeter_is_refused)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);

    run.attester_config.perimeter_id.bytes[0] ^= 1;
    assert_ok(step_hello(&run));
    assert_refused(step_challenge(&run), run.refusal, REFUSAL_WRONG_PERIMETER);
}

TEST(a_coordinator_with_an_older_manifest_than_seen_is_refused)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);

    run.attester_config.memory.manifest_version = 2;
    assert_ok(step_hello(&run));
    assert_refused(step_challenge(&run), run.refusal, REFUSAL_OLD_VERSION);
}

TEST(a_coordinator_of_an_older_epoch_than_seen_is_refused)
{
    OWN(run) struct run run = run_of(perimeter, ATTESTER_NODE, &perimeter->node);

    run.attester_config.memory.epoch = 2;
    assert_ok(step_hello(&run));
    assert_refused(step_challenge(&run), run.refusal, REFUSAL_OLD_EPOCH);
}
