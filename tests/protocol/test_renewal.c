/* Renewals with both sides joined in memory: what must be refused, and why. */
#include "lib/protocol/registration/renewal.h"

#include "lib/attest/evidence_message.h"
#include "lib/base/protobuf.h"

#include "proto/node.pb-c.h"

#include "tests/protocol/hosts.h"
#include "tests/support/base/test.h"

enum { MASK = 0xff };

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

struct renewal_case {
    struct storage_space sent, received;
    struct renewal_binding binding;
    struct boot_state previous;
    bool is_whole;
    struct refusal refusal;
};

/* As the registration before left it: the boot of an earlier quote. */
static struct renewal_case renewal_new(void)
{
    struct digest anything = {{0}};
    OWN(test_evidence)
    struct test_evidence earlier = test_host_quote(&perimeter->node, digest_view(&anything), MASK);
    struct tpm_quote_info info;
    struct pcr_bank bank;

    assert_ok(pcr_bank_of_view(earlier.view.pcr_values, MASK, &bank));
    assert_ok(tpm_quote_info_parse(bytes_view(&earlier.quote), &info));
    return (struct renewal_case){
        .binding = {.scope = bundle_scope(perimeter->bundle),
                    .nonce = {3},
                    .registration_id = 5,
                    .trusted_key = {view_string("sign"), view_string("kem")},
                    .channel = {.exporter = {1}}},
        .previous = {.reset_count = info.reset_count,
                     .restart_count = info.restart_count,
                     .clock_ms = info.clock_ms,
                     .firmware = info.firmware,
                     .boot_pcrs = pcr_bank_digest(&bank, MASK),
                     .boot_pcr_mask = MASK},
    };
}

static enum status renew(struct renewal_case *renewal, struct test_host *host,
                         const struct renewal_binding *quoted)
{
    const struct manifest_node *node = manifest_node_by_name(perimeter->bundle->manifest, "n1");
    struct digest qualifying = renewal_quote_input(quoted);
    OWN(test_evidence)
    struct test_evidence evidence = test_host_quote(host, digest_view(&qualifying), MASK);
    OWN(bytes) struct bytes message = {0};
    struct appraisal appraisal;

    assert_ok(renewal_evidence(&evidence.view, &renewal->sent, &message));
    return renewal_appraise(&renewal->binding, bytes_view(&message),
                            &(struct renewal_appraiser){
                                .policy = &node->policy->pcrs,
                                .is_whole = renewal->is_whole,
                                .ak_name = &perimeter->node.ak_public.name,
                                .previous = &renewal->previous,
                                .ret_space = &renewal->received,
                                .now_s = PERIMETER_TEST_NOW_S,
                            },
                            &appraisal, &renewal->refusal);
}

TEST(a_fresh_quote_renews)
{
    struct renewal_case renewal = renewal_new();

    assert_ok(renew(&renewal, &perimeter->node, &renewal.binding));
}

TEST(impossible_free_space_is_ignored_and_costs_no_lease)
{
    struct renewal_case renewal = renewal_new();
    const struct storage_space expected = {{{100, 9}}};

    renewal.sent = (struct storage_space){{{100, 9}, {100, 101}, {UINT64_MAX, 0}}};
    assert_ok(renew(&renewal, &perimeter->node, &renewal.binding));
    assert_memory_equal(&renewal.received, &expected, sizeof expected);
}

TEST(a_renewal_quote_for_anything_else_is_refused)
{
    for (unsigned bend = 0; bend < 5; bend++) {
        struct renewal_case renewal = renewal_new();
        struct renewal_binding quoted = renewal.binding;

        quoted.nonce[0] ^= bend == 0;
        quoted.registration_id += bend == 1;
        quoted.channel.exporter[0] ^= bend == 2;
        quoted.scope.epoch += bend == 3;
        if (bend == 4) {
            quoted.trusted_key.sign = view_string("another");
        }
        assert_refused(renew(&renewal, &perimeter->node, &quoted), renewal.refusal,
                       REFUSAL_QUOTE_BINDING);
    }
}

TEST(a_challenge_for_another_registration_is_not_answered)
{
    struct renewal_case renewal = renewal_new();
    struct evidence_demand demand = {.pcr_mask = MASK};
    OWN(bytes) struct bytes challenge = {0};
    uint8_t nonce[NONCE_SIZE];

    assert_ok(renewal_challenge(&renewal.binding, &demand, &challenge));
    assert_refused(
        renewal_read_challenge(bytes_view(&challenge), 6, nonce, &demand, &renewal.refusal),
        renewal.refusal, REFUSAL_REGISTRATION);
    assert_ok(renewal_read_challenge(bytes_view(&challenge), 5, nonce, &demand, NULL));
    assert_memory_equal(nonce, renewal.binding.nonce, sizeof nonce);
}

TEST(a_challenge_with_a_nonce_of_another_size_is_refused)
{
    const struct evidence_demand wanted = {.pcr_mask = MASK};
    Tccp__EvidenceDemand inner = evidence_demand_to_message(&wanted);

    for (size_t size = NONCE_SIZE - 1; size <= NONCE_SIZE + 1; size++) {
        Tccp__RenewChallenge message = TCCP__RENEW_CHALLENGE__INIT;
        uint8_t sent[NONCE_SIZE + 1] = {1}, nonce[NONCE_SIZE];
        OWN(bytes) struct bytes challenge = {0};
        struct evidence_demand demand;

        message.registration_id = 5;
        message.demand = &inner;
        message.nonce = protobuf_data((struct view){sent, size});
        assert_ok(protobuf_pack(&message.base, REGISTRATION_MESSAGE_SIZE_MAX, &challenge));
        assert_status(renewal_read_challenge(bytes_view(&challenge), 5, nonce, &demand, NULL),
                      size == NONCE_SIZE ? STATUS_OK : STATUS_REFUSED);
    }
}

TEST(a_renewal_after_a_reset_is_refused)
{
    struct renewal_case renewal = renewal_new();

    perimeter->node.reset_count++;
    assert_refused(renew(&renewal, &perimeter->node, &renewal.binding), renewal.refusal,
                   REFUSAL_RESET);
    perimeter->node.reset_count--;
}

TEST(a_renewal_whose_clock_stood_still_is_refused)
{
    struct renewal_case renewal = renewal_new();

    renewal.previous.clock_ms = UINT64_MAX / 2;
    assert_refused(renew(&renewal, &perimeter->node, &renewal.binding), renewal.refusal,
                   REFUSAL_CLOCK);
}

TEST(a_renewal_by_another_tpm_is_refused)
{
    struct renewal_case renewal = renewal_new();

    assert_refused(renew(&renewal, &perimeter->other_node, &renewal.binding), renewal.refusal,
                   REFUSAL_AK_NAME);
}

TEST(a_fleet_comes_back_spread_and_before_any_lease_is_over)
{
    assert_int_equal(renewal_return_spread_ms(10000), 20000);
    /* A few are back at once. */
    assert_int_equal(renewal_return_spread_ms(3), 6);
    assert_int_equal(renewal_return_by_ms(100000, 30000), 90000);
}
