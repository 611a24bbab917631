/* What a member accepts of an audit export that anybody may have made up. */
#include "lib/base/message.h"
#include "lib/crypto/x509.h"
#include "lib/perimeter/cluster_trust.h"
#include "lib/perimeter/era.h"
#include "lib/protocol/audit/audit_head.h"
#include "lib/protocol/audit/audit_slice.h"
#include "tcd/backup/excerpt.h"
#include "tests/support/base/test.h"
#include "tests/support/cluster/perimeter.h"

enum { COUNT = 11, EPOCH = 2, ERA = 1 };

static struct bytes signed_head, proofs[COUNT];
static ProtobufCBinaryData slices[COUNT];
static Tccp__AuditExcerpt sent = TCCP__AUDIT_EXCERPT__INIT;
static struct scope scope;
static struct excerpt_trust trust;

/* Entries 4 and 5 are of second 2, and the recovered state has the first of them. */
static const struct lost_history lost = {
    .since_s = 2, .revision = 5, .epoch = EPOCH, .first_era = ERA, .end_era = ERA + 1};

static struct bytes entry_make(uint64_t index)
{
    struct canonical leaf = canonical_begin("tccp-audit-leaf", &scope);
    struct bytes bytes;

    canonical_number(&leaf, index);
    canonical_number(&leaf, index);
    canonical_number(&leaf, index / 2);
    canonical_field(&leaf, view_string("user-removed"));
    canonical_field(&leaf, view_string("none"));
    canonical_field(&leaf, (struct view){0});
    assert_ok(canonical_take(&leaf, &bytes));
    return bytes;
}

static void head_sign(const struct perimeter_test *perimeter, struct digest root)
{
    const struct audit_head head = {
        .time_s = PERIMETER_TEST_NOW_S, .era = ERA, .size = COUNT, .root = root, .scope = scope};
    const struct signer signer = signer_of_key(perimeter->tc_sign);
    OWN(bytes) struct bytes bundle = perimeter_test_bundle(perimeter, 1, EPOCH);
    OWN(bytes) struct bytes documents = {0}, certificate = {0};
    OWN(message) Tccp__PerimeterBundle *message = NULL;

    assert_ok(bundle_read(bytes_view(&bundle), &message, NULL));
    assert_ok(cluster_trust_extension(message, &documents));
    assert_ok(certificate_make_authority(perimeter->tc_sign, bytes_view(&documents),
                                         head.time_s - 1, head.time_s + 1, &certificate));
    assert_ok(audit_head_make(&head, bytes_view(&certificate), &signer, &signed_head));
}

static int start(UNUSED void **state)
{
    OWN(perimeter_test) struct perimeter_test *perimeter = perimeter_test_new();
    struct audit_slice whole = {.size = COUNT, .count = COUNT};
    struct bytes entries[COUNT];

    scope = (struct scope){perimeter->root.id, EPOCH};
    trust =
        (struct excerpt_trust){scope.perimeter_id, sha256(private_key_spki(perimeter->tc_sign))};
    for (size_t i = 0; i < COUNT; i++) {
        entries[i] = entry_make(i);
        whole.entries[i] = bytes_view(&entries[i]);
    }
    head_sign(perimeter, audit_slice_root(&whole, NULL));
    for (size_t i = 0; i < COUNT; i++) {
        assert_ok(audit_slice_pack_entry(&whole, i, &proofs[i]));
        slices[i] = protobuf_data(bytes_view(&proofs[i]));
    }
    for (size_t i = 0; i < COUNT; i++) {
        bytes_free(&entries[i]);
    }
    sent.head = protobuf_data(bytes_view(&signed_head));
    sent.slices = slices;
    sent.n_slices = COUNT;
    return 0;
}

static int stop(UNUSED void **state)
{
    for (size_t i = 0; i < COUNT; i++) {
        bytes_free(&proofs[i]);
    }
    bytes_free(&signed_head);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

static void assert_yields(const struct lost_history *history, enum status status, unsigned count)
{
    OWN(excerpt) struct excerpt excerpt = {0};

    assert_int_equal(excerpt_verify(&excerpt, &sent, &trust, history, NULL), status);
    assert_int_equal(excerpt.facts.count, count);
}

TEST(one_changed_byte_or_another_perimeter_spoils_all_facts)
{
    uint8_t *const places[] = {&proofs[COUNT - 1].data[proofs[COUNT - 1].size - 20],
                               &signed_head.data[15], trust.perimeter_id.bytes};

    for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
        *places[i] ^= 1;
        assert_yields(&lost, STATUS_REFUSED, 0);
        *places[i] ^= 1;
    }
}

TEST(only_entries_between_the_state_and_the_recovery_are_facts)
{
    assert_yields(&lost, STATUS_OK, COUNT - 5);
    assert_yields(&(struct lost_history){.end_era = ERA}, STATUS_OK, 0);
    assert_yields(&(struct lost_history){.first_era = ERA + 1, .end_era = 9}, STATUS_OK, 0);
    assert_yields(&(struct lost_history){.epoch = EPOCH + 1, .end_era = 9}, STATUS_OK, 0);
}

TEST(another_key_is_not_trusted_although_it_is_endorsed)
{
    for (unsigned i = 0; i < 2; i++) {
        OWN(excerpt) struct excerpt excerpt = {0};

        assert_ok(excerpt_verify(&excerpt, &sent, &trust, &lost, NULL));
        assert_int_equal(excerpt.facts.items[0].position, era_floor(ERA) + 5);
        assert_int_equal(excerpt.facts.items[0].is_trusted, i == 0);
        trust.signer.bytes[0] ^= 1;
    }
}
