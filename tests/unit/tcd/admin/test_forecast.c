/* What the leader can tell in advance about a host under a new policy. */
#include "tcd/admin/change/forecast.h"

#include "lib/perimeter/manifest_text.h"
#include "tests/support/base/test.h"

#include <string.h>

#define HEX(digit) EIGHT(EIGHT(digit))
#define EIGHT(text) text text text text text text text text
#define PCR(number, digit) " pcr " #number " = " HEX(digit) "\n"
#define SET(digit) " reference " HEX(digit) " = enforced\n"

enum { NOW_S = 1800000000 };

static struct node node;

static struct manifest *manifest_with(const char *policy, const char *node_lines)
{
    OWN(writer) struct writer writer = writer_new(1 << 16);
    OWN(bytes) struct bytes bytes = {0};
    struct manifest *manifest = NULL;
    struct text_error error;

    writer_format(
        &writer,
        "manifest {\n perimeter = tccp1-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\n"
        " version = 1\n epoch = 1\n not_before = 2020-01-01\n not_after = 2090-01-01\n"
        " member_policy = m\n}\n");
    writer_format(&writer, "policy m {\n%s}\npolicy n {\n%s}\n",
                  strstr(policy, "reference") ? PCR(0, "1") : policy, policy);
    writer_format(
        &writer,
        "member tc1 {\n ek = 000b%s\n ak = 000b%s\n address = a:1\n raft_address = a:2\n}\n",
        HEX("1"), HEX("2"));
    writer_format(&writer, "node n1 {\n ek = 000b%s\n policy = n\n%s}\n", HEX("3"), node_lines);
    if (manifest_text_compile((struct view){writer.data, writer.size}, &bytes, &error) !=
        STATUS_OK) {
        fail_msg("%s", error.message);
    }
    assert_ok(manifest_parse(bytes_view(&bytes), &manifest, NULL));
    return manifest;
}

static int start(void **state)
{
    (void)state;
    node = (struct node){.ek_name = {.size = 34, .bytes = {0x00, 0x0b}},
                         .registration = {.id = 1, .live = true}};
    memset(node.ek_name.bytes + 2, 0x33, sizeof(struct digest));
    return 0;
}

TESTS_HAVE(.before_each = start);

static struct digest digest_of(uint8_t byte)
{
    struct digest digest;

    memset(digest.bytes, byte, sizeof digest.bytes);
    return digest;
}

static enum forecast_verdict forecast(const char *old_policy, const char *new_policy,
                                      struct observations observations)
{
    OWN(manifest) struct manifest *before = manifest_with(old_policy, "");
    OWN(manifest) struct manifest *after = manifest_with(new_policy, "");

    return forecast_node(before, after, &node, observations, NOW_S).verdict;
}

static const struct observations nothing;

TEST(a_wider_policy_admits_and_a_disjoint_one_refuses)
{
    assert_int_equal(forecast(PCR(0, "1"), PCR(0, "1") PCR(0, "2"), nothing), FORECAST_ADMITTED);
    assert_int_equal(forecast(PCR(0, "1") PCR(7, "1"), PCR(0, "1"), nothing), FORECAST_ADMITTED);
    assert_int_equal(forecast(PCR(0, "1"), PCR(0, "2"), nothing), FORECAST_REFUSED);
    node.registration.live = false;
    assert_int_equal(forecast(PCR(0, "1"), PCR(0, "2"), nothing), FORECAST_UNKNOWN);
}

TEST(a_narrower_policy_is_judged_by_the_last_quote)
{
    const struct pcr_bank bank = {.mask = 1, .values = {digest_of(0x22)}};
    const struct observations quoted = {.pcrs = &bank};

    assert_int_equal(forecast(PCR(0, "1") PCR(0, "2"), PCR(0, "2"), nothing), FORECAST_UNKNOWN);
    assert_int_equal(forecast(PCR(0, "1") PCR(0, "2"), PCR(0, "2"), quoted), FORECAST_ADMITTED);
    assert_int_equal(forecast(PCR(0, "1") PCR(0, "2"), PCR(0, "1"), quoted), FORECAST_REFUSED);
    assert_int_equal(forecast(PCR(0, "2"), PCR(0, "2") PCR(7, "1"), quoted), FORECAST_UNKNOWN);
}

TEST(a_new_reference_set_is_judged_by_its_verdict_while_it_was_staged)
{
    struct staged_node staged = {.count = 1, .verdicts = {{.set = digest_of(0x22)}}};
    const struct observations observed = {.staged = &staged};
    struct refusal refusal = {.code = REFUSAL_PCR_NOT_ALLOWED};

    assert_int_equal(forecast(SET("1"), SET("1") SET("2"), nothing), FORECAST_ADMITTED);
    assert_int_equal(forecast(SET("1"), SET("2"), nothing), FORECAST_UNKNOWN);
    assert_int_equal(forecast(SET("1"), SET("2"), observed), FORECAST_ADMITTED);
    staged.verdicts[0].refusal = &refusal;
    assert_int_equal(forecast(SET("1"), SET("2"), observed), FORECAST_REFUSED);
    assert_int_equal(forecast(SET("1"), SET("2") SET("3"), observed), FORECAST_UNKNOWN);
}

TEST(a_policy_whose_sets_have_all_expired_refuses)
{
    assert_int_equal(forecast(SET("1"), " reference " HEX("1") " = 2021-01-01\n", nothing),
                     FORECAST_REFUSED);
}

TEST(a_node_with_an_expired_ek_certificate_needs_its_exception)
{
    OWN(manifest)
    struct manifest *before = manifest_with(PCR(0, "1"), " accept_expired_ek = yes\n");
    OWN(manifest) struct manifest *after = manifest_with(PCR(0, "1"), "");

    node.registration.ek_not_after_s = NOW_S + 1;
    assert_int_equal(forecast_node(before, after, &node, nothing, NOW_S).verdict,
                     FORECAST_ADMITTED);
    node.registration.ek_not_after_s = NOW_S - 1;
    assert_int_equal(forecast_node(before, after, &node, nothing, NOW_S).verdict, FORECAST_REFUSED);
}

TEST(members_are_unverified_if_their_policy_narrows_or_a_ca_is_removed)
{
    OWN(manifest) struct manifest *wide = manifest_with(PCR(0, "1") PCR(0, "2"), "");
    OWN(manifest) struct manifest *narrow = manifest_with(PCR(0, "1"), "");
    struct view cas[] = {view_string("a"), view_string("b")};
    struct manifest both = *wide, second = *wide;

    assert_int_equal(forecast_member(narrow, wide, NULL, NOW_S).verdict, FORECAST_ADMITTED);
    assert_int_equal(forecast_member(wide, narrow, NULL, NOW_S).verdict, FORECAST_UNKNOWN);
    both.cas = cas;
    both.ca_count = 2;
    second.cas = cas + 1;
    second.ca_count = 1;
    assert_int_equal(forecast_member(&second, &both, NULL, NOW_S).verdict, FORECAST_ADMITTED);
    assert_int_equal(forecast_member(&both, &second, NULL, NOW_S).verdict, FORECAST_UNKNOWN);
}

TEST(a_member_is_judged_by_the_pcrs_that_it_reports)
{
    OWN(manifest) struct manifest *wide = manifest_with(PCR(0, "1") PCR(0, "2"), "");
    OWN(manifest) struct manifest *narrow = manifest_with(PCR(0, "1"), "");
    struct pcr_bank bank = {.mask = 1, .values = {digest_of(0x11)}};

    assert_int_equal(forecast_member(wide, narrow, &bank, NOW_S).verdict, FORECAST_ADMITTED);
    bank.values[0] = digest_of(0x22);
    assert_int_equal(forecast_member(wide, narrow, &bank, NOW_S).verdict, FORECAST_REFUSED);
    /* It was excluded before. */
    bank.values[0] = digest_of(0x33);
    assert_int_equal(forecast_member(wide, narrow, &bank, NOW_S).verdict, FORECAST_UNKNOWN);
}
