/* Registration with both sides joined in memory: what must be refused, and why. */
#include "lib/protocol/registration/registration.h"

#include "lib/base/protobuf.h"
#include "lib/crypto/x509.h"
#include "proto/node.pb-c.h"

#include "tests/protocol/run.h"
#include "tests/support/base/test.h"

#include <string.h>

enum { MASK = RUN_MASK };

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

static struct run run_new(enum attester_role role, struct test_host *host)
{
    return run_of(perimeter, role, host);
}

static void admission_make(const struct run *run, struct certificate content,
                           struct admission *ret_admission)
{
    *ret_admission = (struct admission){.registration_id = 5, .lease_ms = 30000};
    content.scope = bundle_scope(run->perimeter->bundle);
    content.serial[0] = content.serial_size = 1;
    content.not_before_s = PERIMETER_TEST_NOW_S - 10;
    content.not_after_s = PERIMETER_TEST_NOW_S + 1000;
    (void)memcpy(content.subject, "n1", 3);
    assert_ok(
        certificate_issue(run->perimeter->keys->tc_sign, &content, &ret_admission->certificate));
    assert_ok(bytes_copy(view_string("ca"), &ret_admission->ca_certificate));
}

static struct certificate good_certificate(const struct run *run)
{
    struct view spki = private_key_spki(run->tk_sign);
    struct certificate content = {.role = ROLE_NODE, .registration_id = 5, .spki_size = spki.size};

    memcpy(content.spki, spki.data, spki.size);
    return content;
}

static enum status step_accept(struct run *run, const struct certificate *content)
{
    OWN(admission) struct admission sent = {0};
    OWN(admission) struct admission received = {0};

    admission_make(run, *content, &sent);
    assert_ok(verifier_accept(run->verifier, &sent, &run->accepted));
    return attester_accepted(run->attester, bytes_view(&run->accepted), &received, &run->refusal);
}

/* --- the good case --- */

TEST(an_approved_node_registers)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
    struct certificate certificate = good_certificate(&run);

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    assert_ok(step_evidence(&run));
    assert_string_equal(run.facts.name, "n1");
    assert_true(tpm_name_equal(&run.facts.ak_name, &perimeter->node.ak_public.name));
    assert_ok(step_accept(&run, &certificate));
}

TEST(an_approved_member_joins)
{
    OWN(run) struct run run = run_new(ATTESTER_MEMBER, &perimeter->member);

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    assert_ok(step_evidence(&run));
    assert_string_equal(run.facts.name, "tc1");
}

/* --- message 1 --- */

TEST(an_ek_outside_the_manifest_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->stranger);

    assert_refused(step_hello(&run), run.refusal, REFUSAL_EK_NOT_IN_MANIFEST);
}

TEST(a_node_is_not_let_in_as_a_member)
{
    OWN(run) struct run run = run_new(ATTESTER_MEMBER, &perimeter->node);

    assert_refused(step_hello(&run), run.refusal, REFUSAL_EK_NOT_IN_MANIFEST);
}

TEST(a_member_with_another_ak_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_MEMBER, &perimeter->member);

    run.attester_config.ak_public = soft_key_public(&perimeter->node.ak);
    assert_refused(step_hello(&run), run.refusal, REFUSAL_AK_NAME);
}

TEST(an_ek_certificate_of_another_ca_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
    OWN(soft_ca) struct soft_ca other = soft_ca_new(PERIMETER_TEST_NOW_S);
    OWN(bytes)
    struct bytes certificate = soft_ca_issue(&soft_recipe_ecc, &perimeter->node.ek, &other);

    run.attester_config.ek_certificate = bytes_view(&certificate);
    assert_refused(step_hello(&run), run.refusal, REFUSAL_EK_CHAIN);
}

TEST(an_ek_certificate_of_another_ek_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);

    run.attester_config.ek_certificate = bytes_view(&perimeter->other_node.ek_certificate);
    assert_refused(step_hello(&run), run.refusal, REFUSAL_EK_MISMATCH);
}

TEST(an_unrestricted_ak_is_refused)
{
    struct soft_key ak = soft_ak_new(SOFT_P256);
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);

    soft_ak_describe(&ak, SOFT_AK_ATTRIBUTES & ~(uint32_t)TPM_OBJECT_RESTRICTED,
                     TPM_ALGORITHM_ECDSA, TPM_ALGORITHM_SHA256);
    run.attester_config.ak_public = soft_key_public(&ak);
    assert_refused(step_hello(&run), run.refusal, REFUSAL_AK_ATTRIBUTES);
    soft_key_free(&ak);
}

/* ... and a later one is not: it says nothing that we have to know. */
TEST(a_hello_without_a_protocol_version_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
    OWN(bytes) struct bytes bytes = {0};
    Tccp__RegisterHello *hello;

    assert_ok(step_hello(&run));
    hello = tccp__register_hello__unpack(NULL, run.hello.size, run.hello.data);
    hello->version = 0;
    assert_ok(protobuf_pack(&hello->base, 1 << 20, &bytes));
    verifier_free(run.verifier);
    assert_ok(verifier_new(&run.verifier_config, &run.verifier));
    assert_refused(verifier_hello(run.verifier, bytes_view(&bytes), &run.leaf, &run.refusal),
                   run.refusal, REFUSAL_VERSION);
    bytes_free(&bytes);
    hello->version = 2;
    assert_ok(protobuf_pack(&hello->base, 1 << 20, &bytes));
    tccp__register_hello__free_unpacked(hello, NULL);
    verifier_free(run.verifier);
    assert_ok(verifier_new(&run.verifier_config, &run.verifier));
    assert_ok(verifier_hello(run.verifier, bytes_view(&bytes), &run.leaf, &run.refusal));
}

TEST(a_node_whose_hello_lost_keyed_migration_on_the_way_is_not_registered)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
    OWN(bytes) struct bytes bytes = {0};
    Tccp__RegisterHello *hello;

    assert_ok(step_hello(&run));
    hello = tccp__register_hello__unpack(NULL, run.hello.size, run.hello.data);
    assert_true(hello->keyed_migration);
    hello->keyed_migration = false;
    assert_ok(protobuf_pack(&hello->base, 1 << 20, &bytes));
    tccp__register_hello__free_unpacked(hello, NULL);
    verifier_free(run.verifier);
    assert_ok(verifier_new(&run.verifier_config, &run.verifier));
    assert_ok(verifier_hello(run.verifier, bytes_view(&bytes), &run.leaf, &run.refusal));
    assert_ok(step_challenge(&run));
    assert_refused(step_evidence(&run), run.refusal, REFUSAL_CREDENTIAL);
}

/* By a verifier that has heard nothing yet. */
static void assert_hello_is_malformed(struct run *run, const Tccp__RegisterHello *hello)
{
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(protobuf_pack(&hello->base, REGISTRATION_HELLO_SIZE_MAX, &bytes));
    verifier_free(run->verifier);
    assert_ok(verifier_new(&run->verifier_config, &run->verifier));
    assert_refused(verifier_hello(run->verifier, bytes_view(&bytes), &run->leaf, &run->refusal),
                   run->refusal, REFUSAL_MALFORMED);
}

TEST(a_hello_with_a_nonce_of_another_size_or_without_a_role_is_refused)
{
    for (unsigned bend = 0; bend < 4; bend++) {
        OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
        uint8_t nonce[NONCE_SIZE + 1] = {1};
        Tccp__RegisterHello *hello, bent;

        assert_ok(step_hello(&run));
        hello = tccp__register_hello__unpack(NULL, run.hello.size, run.hello.data);
        assert_non_null(hello);
        bent = *hello;
        bent.nonce = (ProtobufCBinaryData){bend == 0   ? NONCE_SIZE - 1
                                           : bend == 1 ? NONCE_SIZE + 1
                                                       : NONCE_SIZE,
                                           nonce};
        bent.role = bend == 2   ? TCCP__ATTESTER_ROLE__ATTESTER_UNSPECIFIED
                    : bend == 3 ? (Tccp__AttesterRole)3
                                : hello->role;
        assert_hello_is_malformed(&run, &bent);
        tccp__register_hello__free_unpacked(hello, NULL);
    }
}

/* Nothing could be sealed to the one, nor a certificate be made for the other. */
TEST(a_hello_with_trusted_keys_of_another_kind_is_refused)
{
    OWN(private_key) struct private_key *ed25519 = NULL;

    assert_ok(private_key_generate(KEY_ED25519, &ed25519));
    for (unsigned bend = 0; bend < 2; bend++) {
        OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
        uint8_t no_point[65] = {4};
        Tccp__RegisterHello *hello, bent;

        assert_ok(step_hello(&run));
        hello = tccp__register_hello__unpack(NULL, run.hello.size, run.hello.data);
        assert_non_null(hello);
        bent = *hello;
        if (bend == 0) {
            bent.tk_sign = protobuf_data(private_key_spki(ed25519));
        } else {
            bent.tk_kem = protobuf_data(VIEW_OF_ARRAY(no_point));
        }
        assert_hello_is_malformed(&run, &bent);
        tccp__register_hello__free_unpacked(hello, NULL);
    }
}

TEST(an_oversized_hello_is_refused)
{
    static uint8_t large[REGISTRATION_HELLO_SIZE_MAX + 1];
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);

    assert_ok(verifier_new(&run.verifier_config, &run.verifier));
    assert_refused(verifier_hello(run.verifier, VIEW_OF_ARRAY(large), &run.leaf, &run.refusal),
                   run.refusal, REFUSAL_MALFORMED);
}

/* --- message 3 --- */

TEST(a_quote_for_anything_else_is_refused)
{
    struct scope scope = bundle_scope(perimeter->bundle), other_scope = scope;
    struct tpm_name other_name = perimeter->other_node.ak_public.name;

    other_scope.perimeter_id.bytes[0] ^= 1;
    for (unsigned bend = 0; bend < 8; bend++) {
        OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
        struct challenge_nonces nonces = {.host = {7}, .coordinator = {8}};
        struct channel channel = run.attester_config.channel;
        struct key_pair_view key = {private_key_spki(run.tk_sign),
                                    VIEW_OF_ARRAY(run.attester_config.tk_kem)};
        struct view ek_name = tpm_name_view(&perimeter->node.ek_public.name);
        struct view ak_name = tpm_name_view(&perimeter->node.ak_public.name);

        assert_ok(step_hello(&run));
        assert_ok(step_challenge(&run));
        nonces.host[0] ^= bend == 0;
        nonces.coordinator[0] ^= bend == 1;
        channel.exporter[0] ^= bend == 2; /* relayed from another TLS session */
        if (bend == 3) {
            key.sign = view_string("another TK");
        }
        if (bend == 4) {
            ak_name = tpm_name_view(&other_name);
        }
        if (bend == 5) {
            ek_name = tpm_name_view(&other_name);
        }
        run.task.qualifying = host_qualifying(bend == 6 ? &other_scope : &scope,
                                              bend == 7 ? ATTESTER_MEMBER : ATTESTER_NODE, &nonces,
                                              ek_name, ak_name, key, &channel);
        assert_refused(step_evidence(&run), run.refusal, REFUSAL_QUOTE_BINDING);
    }
}

TEST(a_wrong_credential_secret_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    activate(&run);
    run.activated.data[0] ^= 1;
    run.own = test_host_quote(run.host, digest_view(&run.task.qualifying), MASK);
    assert_refused(send_evidence(&run), run.refusal, REFUSAL_CREDENTIAL);
}

/* The AK of one TPM beside the EK of another: the credential does not open. */
TEST(an_ak_of_another_tpm_cannot_activate)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
    struct bytes secret = {0};

    run.attester_config.ak_public = soft_key_public(&perimeter->other_node.ak);
    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    assert_status(soft_activate(&perimeter->node.ek, &perimeter->node.ak_public.name,
                                run.task.credential_blob, run.task.credential_secret, &secret),
                  STATUS_UNTRUSTED);
}

TEST(a_tk_that_its_sender_does_not_hold_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
    Tccp__RegisterEvidence *message;
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    activate(&run);
    run.own = test_host_quote(run.host, digest_view(&run.task.qualifying), MASK);
    assert_ok(attester_evidence(run.attester,
                                &(struct attester_result){.activated = bytes_view(&run.activated),
                                                          .evidence = run.own.view},
                                &run.evidence));
    message = tccp__register_evidence__unpack(NULL, run.evidence.size, run.evidence.data);
    message->possession.data[message->possession.len - 1] ^= 1;
    assert_ok(protobuf_pack(&message->base, 1 << 20, &bytes));
    tccp__register_evidence__free_unpacked(message, NULL);
    assert_refused(verifier_evidence(run.verifier, bytes_view(&bytes), &run.facts, &run.refusal),
                   run.refusal, REFUSAL_KEY_POSSESSION);
}

TEST(evidence_that_was_exchanged_under_its_proofs_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
    Tccp__RegisterEvidence *message;
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    assert_ok(step_evidence(&run));
    message = tccp__register_evidence__unpack(NULL, run.evidence.size, run.evidence.data);
    message->evidence->event_log = protobuf_data(view_string("another log"));
    assert_ok(protobuf_pack(&message->base, 1 << 20, &bytes));
    message->evidence->event_log = (ProtobufCBinaryData){0};
    tccp__register_evidence__free_unpacked(message, NULL);
    /* The same session again, up to the evidence. */
    verifier_free(run.verifier);
    assert_ok(verifier_new(&run.verifier_config, &run.verifier));
    assert_ok(verifier_hello(run.verifier, bytes_view(&run.hello), &run.leaf, &run.refusal));
    bytes_free(&run.challenge);
    test_evidence_free(&run.coordinator);
    run.coordinator = (struct test_evidence){0};
    (void)step_challenge(&run); /* The attester is past it; the verifier's side is what counts. */
    assert_refused(verifier_evidence(run.verifier, bytes_view(&bytes), &run.facts, &run.refusal),
                   run.refusal, REFUSAL_CREDENTIAL);
}

/* The keys are the Hello's: a second set beside the evidence could only confuse. */
TEST(evidence_that_brings_keys_of_its_own_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
    Tccp__RegisterEvidence *message;
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    activate(&run);
    run.own = test_host_quote(run.host, digest_view(&run.task.qualifying), MASK);
    assert_ok(attester_evidence(run.attester,
                                &(struct attester_result){.activated = bytes_view(&run.activated),
                                                          .evidence = run.own.view},
                                &run.evidence));
    message = tccp__register_evidence__unpack(NULL, run.evidence.size, run.evidence.data);
    message->evidence->ak_public = protobuf_data(view_string("a key"));
    assert_ok(protobuf_pack(&message->base, 1 << 20, &bytes));
    message->evidence->ak_public = (ProtobufCBinaryData){0};
    tccp__register_evidence__free_unpacked(message, NULL);
    assert_refused(verifier_evidence(run.verifier, bytes_view(&bytes), &run.facts, &run.refusal),
                   run.refusal, REFUSAL_MALFORMED);
}

TEST(a_pcr_that_is_not_allowed_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    perimeter->node.pcrs[2].bytes[31] ^= 1;
    assert_refused(step_evidence(&run), run.refusal, REFUSAL_PCR_NOT_ALLOWED);
    perimeter->node.pcrs[2].bytes[31] ^= 1;
}

TEST(fewer_pcrs_are_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    run.task.demand.pcr_mask = 0x7f;
    assert_refused(step_evidence(&run), run.refusal, REFUSAL_QUOTE_SELECTION);
}

TEST(a_quote_by_another_ak_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    activate(&run);
    run.own = test_host_quote(&perimeter->other_node, digest_view(&run.task.qualifying), MASK);
    assert_refused(send_evidence(&run), run.refusal, REFUSAL_QUOTE_SIGNATURE);
}

/* --- what is shown to people --- */

static void assert_shows_nothing(const struct run *run)
{
    struct evidence_view evidence;
    struct digest qualifying;

    assert_status(verifier_shown(run->verifier, &evidence, &qualifying), STATUS_NOT_FOUND);
}

/* Anybody may say a Hello with the public keys of a node, and send evidence of its own. */
TEST(who_has_not_shown_that_it_holds_the_tpm_and_the_key_shows_nothing)
{
    for (unsigned flaw = 0; flaw < 2; flaw++) {
        OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);

        assert_ok(step_hello(&run));
        assert_shows_nothing(&run);
        assert_ok(step_challenge(&run));
        assert_shows_nothing(&run);
        activate(&run);
        run.activated.data[0] ^= flaw == 0;
        run.own = test_host_quote(run.host, digest_view(&run.task.qualifying), MASK);
        if (flaw == 1) {
            Tccp__RegisterEvidence *message;
            OWN(bytes) struct bytes bytes = {0};

            assert_ok(
                attester_evidence(run.attester,
                                  &(struct attester_result){.activated = bytes_view(&run.activated),
                                                            .evidence = run.own.view},
                                  &run.evidence));
            message = tccp__register_evidence__unpack(NULL, run.evidence.size, run.evidence.data);
            message->possession.data[message->possession.len - 1] ^= 1;
            assert_ok(protobuf_pack(&message->base, 1 << 20, &bytes));
            tccp__register_evidence__free_unpacked(message, NULL);
            assert_refused(
                verifier_evidence(run.verifier, bytes_view(&bytes), &run.facts, &run.refusal),
                run.refusal, REFUSAL_KEY_POSSESSION);
        } else {
            assert_refused(send_evidence(&run), run.refusal, REFUSAL_CREDENTIAL);
        }
        assert_shows_nothing(&run);
    }
}

TEST(a_host_that_was_refused_shows_what_it_was_refused_for)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
    struct evidence_view shown;
    struct digest qualifying;

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    perimeter->node.pcrs[2].bytes[31] ^= 1;
    assert_refused(step_evidence(&run), run.refusal, REFUSAL_PCR_NOT_ALLOWED);
    perimeter->node.pcrs[2].bytes[31] ^= 1;
    assert_ok(verifier_shown(run.verifier, &shown, &qualifying));
    assert_true(digest_equal(&qualifying, &run.task.qualifying));
    assert_true(view_equal(shown.quote, run.own.view.quote));
    assert_true(view_equal(shown.signature, run.own.view.signature));
    assert_true(view_equal(shown.pcr_values, run.own.view.pcr_values));
    assert_true(view_equal(shown.ak_public, run.attester_config.ak_public));
    assert_true(view_equal(shown.ek_public, run.attester_config.ek_public));
    assert_true(view_equal(shown.ek_certificate, run.attester_config.ek_certificate));
}

/* --- order, repetition, corruption --- */

TEST(a_repeated_or_early_message_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
    struct attester_task task;

    assert_ok(step_hello(&run));
    assert_refused(
        verifier_evidence(run.verifier, bytes_view(&run.hello), &run.facts, &run.refusal),
        run.refusal, REFUSAL_OUT_OF_ORDER);
    /* A session that refused once is dead. */
    assert_refused(verifier_hello(run.verifier, bytes_view(&run.hello), &run.leaf, &run.refusal),
                   run.refusal, REFUSAL_OUT_OF_ORDER);
    verifier_free(run.verifier);
    assert_ok(verifier_new(&run.verifier_config, &run.verifier));
    assert_ok(verifier_hello(run.verifier, bytes_view(&run.hello), &run.leaf, &run.refusal));
    assert_ok(step_challenge(&run));
    assert_refused(
        attester_challenge(run.attester, bytes_view(&run.challenge), &task, &run.refusal),
        run.refusal, REFUSAL_OUT_OF_ORDER);
}

/* A flipped byte anywhere in messages 2 and 3 is never accepted. */
TEST(any_changed_byte_is_refused)
{
    for (unsigned message = 2; message <= 3; message++) {
        size_t size = 1;

        for (size_t at = 0; at < size; at += 13) {
            OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
            OWN(attester) struct attester *again = NULL;
            struct refusal refusal = {0};
            enum status status;

            run.attester_config.bundle = bytes_view(&perimeter->bundle_bytes);
            assert_ok(step_hello(&run));
            assert_ok(step_challenge(&run));
            if (message == 2) {
                OWN(bytes) struct bytes hello = {0};

                size = run.challenge.size;
                run.challenge.data[at % size] ^= 0x20;
                assert_ok(attester_new(&run.attester_config, &again));
                assert_ok(attester_begin(again, &hello));
                status = attester_challenge(again, bytes_view(&run.challenge), &run.task, &refusal);
                if (status != STATUS_OK) {
                    continue;
                }
                /* What a node may not notice (the credential, say) the coordinator does: T1
                 * differs. */
                attester_free(run.attester);
                run.attester = TAKE(again);
                assert_ok(bytes_copy(VIEW_OF_ARRAY(run.verifier_config.credential_secret),
                                     &run.activated));
                run.own = test_host_quote(run.host, digest_view(&run.task.qualifying), MASK);
                assert_status(send_evidence(&run), STATUS_REFUSED);
            } else {
                assert_ok(attester_evidence(
                    run.attester,
                    (activate(&run),
                     run.own = test_host_quote(run.host, digest_view(&run.task.qualifying), MASK),
                     &(struct attester_result){.activated = bytes_view(&run.activated),
                                               .evidence = run.own.view}),
                    &run.evidence));
                size = run.evidence.size;
                run.evidence.data[at % size] ^= 0x20;
                assert_status(verifier_evidence(run.verifier, bytes_view(&run.evidence), &run.facts,
                                                &refusal),
                              STATUS_REFUSED);
            }
        }
    }
}

/* --- message 4 --- */

TEST(an_answer_that_is_cut_short_is_refused)
{
    OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
    OWN(admission) struct admission sent = {0};
    OWN(admission) struct admission received = {0};

    assert_ok(step_hello(&run));
    assert_ok(step_challenge(&run));
    assert_ok(step_evidence(&run));
    admission_make(&run, good_certificate(&run), &sent);
    assert_ok(verifier_accept(run.verifier, &sent, &run.accepted));
    assert_refused(attester_accepted(run.attester,
                                     (struct view){run.accepted.data, run.accepted.size - 1},
                                     &received, &run.refusal),
                   run.refusal, REFUSAL_MALFORMED);
}

TEST(a_certificate_for_another_key_role_or_registration_is_refused)
{
    static const enum refusal_code expected[] = {
        REFUSAL_CERTIFICATE_CHAIN, REFUSAL_CERTIFICATE_ROLE, REFUSAL_CERTIFICATE_CHAIN};

    for (unsigned bend = 0; bend < ARRAY_SIZE(expected); bend++) {
        OWN(run) struct run run = run_new(ATTESTER_NODE, &perimeter->node);
        struct certificate certificate = good_certificate(&run);
        struct view kem_spki = private_key_spki(run.tk_kem);

        assert_ok(step_hello(&run));
        assert_ok(step_challenge(&run));
        assert_ok(step_evidence(&run));
        if (bend == 0) {
            memcpy(certificate.spki, kem_spki.data, kem_spki.size);
        }
        if (bend == 1) {
            certificate.role = ROLE_MEMBER;
        }
        if (bend == 2) {
            certificate.registration_id = 6;
        }
        assert_refused(step_accept(&run, &certificate), run.refusal, expected[bend]);
    }
}
