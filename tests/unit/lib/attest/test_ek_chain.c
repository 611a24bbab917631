/* From an EK certificate to a CA that is trusted, through CAs that are not; and when that ends. */
#include "lib/attest/ek_x509.h"
#include "tests/support/base/test.h"
#include "tests/support/tpm/soft_ca.h"

#include <string.h>

enum { NOW_S = 1796083200, DAY_S = 86400, KEPT_MAX = 32 };

/* root issued middle, middle issued low, low issued leaf. */
static struct {
    struct soft_ca root_ca, middle_ca, low_ca;
    struct soft_key ek;
    struct view root, middle, low, leaf;
    struct bytes kept[KEPT_MAX];
    size_t kept_count;
    bool accepts_expired;
    struct ek_facts facts;
    struct refusal refusal;
} world;

static struct view keep(struct bytes bytes)
{
    assert_true(world.kept_count < KEPT_MAX);
    world.kept[world.kept_count++] = bytes;
    return bytes_view(&bytes);
}

static struct view join(struct view first, struct view second)
{
    struct writer writer = writer_new(SIZE_MAX);
    struct bytes bytes;

    writer_view(&writer, first);
    writer_view(&writer, second);
    assert_ok(writer_take(&writer, &bytes));
    return keep(bytes);
}

static void name_set(X509 *certificate, int (*set)(X509 *, const X509_NAME *), const char *text)
{
    X509_NAME *name = X509_NAME_new();

    assert_true(
        X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const uint8_t *)text, -1, -1, 0));
    assert_true(set(certificate, name));
    X509_NAME_free(name);
}

/* The key and the extensions of `der` under other names, to end in so many days. */
static struct view issue(struct view der, const char *name, const char *issuer, EVP_PKEY *key,
                         int days)
{
    OWN_X509 X509 *certificate = ek_x509_of(der);
    uint8_t buffer[EK_CERTIFICATE_SIZE_MAX], *at = buffer;

    name_set(certificate, X509_set_subject_name, name);
    name_set(certificate, X509_set_issuer_name, issuer);
    assert_non_null(ASN1_TIME_set(X509_getm_notBefore(certificate), NOW_S - 1000 * DAY_S));
    assert_non_null(ASN1_TIME_set(X509_getm_notAfter(certificate), NOW_S + days * DAY_S));
    assert_true(X509_sign(certificate, key, EVP_sha256()) > 0);
    return join((struct view){buffer, (size_t)i2d_X509(certificate, &at)}, (struct view){0});
}

static int setup(void **state)
{
    (void)state;
    memset(&world, 0, sizeof world);
    world.root_ca = soft_ca_new(NOW_S);
    world.middle_ca = soft_ca_new(NOW_S);
    world.low_ca = soft_ca_new(NOW_S);
    world.ek = soft_ek_new(SOFT_P256);
    world.root = issue(bytes_view(&world.root_ca.der), "root", "root", world.root_ca.key, 400);
    world.middle =
        issue(bytes_view(&world.middle_ca.der), "middle", "root", world.root_ca.key, 300);
    world.low = issue(bytes_view(&world.low_ca.der), "low", "middle", world.middle_ca.key, 200);
    world.leaf = issue(keep(soft_ca_issue(&soft_recipe_ecc, &world.ek, &world.low_ca)), "ek", "low",
                       world.low_ca.key, 100);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    soft_ca_free(&world.root_ca);
    soft_ca_free(&world.middle_ca);
    soft_ca_free(&world.low_ca);
    soft_key_free(&world.ek);
    while (world.kept_count > 0) {
        bytes_free(&world.kept[--world.kept_count]);
    }
    return 0;
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

static enum refusal_code verdict(struct view leaf, struct view issuers, struct view trusted)
{
    OWN(certificate_list) struct certificate_list cas = {0};
    struct ek_trust trust = {.now_s = NOW_S, .accepts_expired = world.accepts_expired};
    struct tpm_public ek;
    enum status status;

    assert_ok(certificate_list_parse(&cas, trusted));
    assert_ok(tpm_public_parse(soft_key_public(&world.ek), &ek));
    trust.cas = cas.items;
    trust.ca_count = cas.count;
    status = ek_certificate_check(leaf, issuers, &ek, &trust, &world.facts, &world.refusal);
    assert_true(status == STATUS_OK || status == STATUS_REFUSED);
    return status == STATUS_OK ? REFUSAL_NONE : world.refusal.code;
}

TEST(cas_that_a_host_brings_are_trusted_with_nothing)
{
    struct view both = join(world.low, world.middle);
    struct view other_root = issue(world.low, "root", "root", world.low_ca.key, 400);
    struct view forged = issue(world.middle, "middle", "root", world.middle_ca.key, 300);

    assert_int_equal(verdict(world.leaf, join(both, world.root), other_root), REFUSAL_EK_CHAIN);
    assert_int_equal(verdict(world.leaf, join(world.low, forged), world.root), REFUSAL_EK_CHAIN);
    /* Nor do they make a chain of a certificate that is listed as a CA by mistake. */
    assert_int_equal(verdict(world.leaf, both, world.leaf), REFUSAL_EK_CHAIN);
}

TEST(what_is_no_ca_issues_nothing)
{
    struct view leaf = issue(world.leaf, "another", "ek", world.ek.key, 100);

    assert_int_equal(verdict(leaf, world.leaf, world.low), REFUSAL_EK_CHAIN);
}

TEST(too_many_cas_and_other_bytes_are_refused)
{
    struct view many = {0};

    for (int i = 0; i < EK_ISSUER_COUNT_MAX; i++) {
        many = join(many, world.low);
    }
    assert_int_equal(verdict(world.leaf, many, world.middle), REFUSAL_NONE);
    assert_int_equal(verdict(world.leaf, join(many, world.low), world.middle),
                     REFUSAL_EK_CERTIFICATE);
    assert_int_equal(verdict(world.leaf, join(world.low, view_string("x")), world.middle),
                     REFUSAL_EK_CERTIFICATE);
}

TEST(the_ca_that_is_missing_is_named)
{
    assert_int_equal(verdict(world.leaf, world.low, world.root), REFUSAL_EK_CHAIN);
    assert_non_null(strstr(world.refusal.detail, "issued by /CN=middle"));
    assert_int_equal(verdict(world.leaf, join(world.middle, world.low), world.root), REFUSAL_NONE);
}

TEST(a_chain_ends_with_its_first_certificate_that_is_not_renewed)
{
    struct view old = issue(world.middle, "middle", "root", world.root_ca.key, 10);

    assert_int_equal(verdict(world.leaf, world.low, old), REFUSAL_NONE);
    assert_int_equal(world.facts.not_after_s, NOW_S + 10 * DAY_S);
    assert_int_equal(verdict(world.leaf, world.low, join(old, world.middle)), REFUSAL_NONE);
    assert_int_equal(world.facts.not_after_s, NOW_S + 100 * DAY_S);
    assert_int_equal(verdict(world.leaf, world.low, join(world.middle, old)), REFUSAL_NONE);
    assert_int_equal(world.facts.not_after_s, NOW_S + 100 * DAY_S);
    assert_false(ek_ends_soon(world.facts.not_after_s, NOW_S + 10 * DAY_S - 1));
    assert_true(ek_ends_soon(world.facts.not_after_s, NOW_S + 10 * DAY_S));
}

TEST(the_key_holders_forgive_an_end_and_nothing_else)
{
    struct view leaf = issue(world.leaf, "ek", "low", world.low_ca.key, -1);
    struct view low = issue(world.low, "low", "middle", world.middle_ca.key, -2);
    struct view middle = issue(world.middle, "middle", "root", world.root_ca.key, -3);
    struct view forged = issue(world.leaf, "ek", "low", world.ek.key, -1);

    assert_int_equal(verdict(leaf, world.low, world.middle), REFUSAL_CERTIFICATE_EXPIRED);
    assert_non_null(strstr(world.refusal.detail, "2026-11-30T00:00:00Z"));
    assert_int_equal(verdict(world.leaf, low, world.middle), REFUSAL_CERTIFICATE_EXPIRED);
    assert_int_equal(verdict(world.leaf, world.low, middle), REFUSAL_CERTIFICATE_EXPIRED);
    world.accepts_expired = true;
    assert_int_equal(verdict(leaf, low, middle), REFUSAL_NONE);
    assert_int_equal(world.facts.not_after_s, NOW_S - 3 * DAY_S);
    assert_int_equal(verdict(forged, low, middle), REFUSAL_EK_CHAIN);
    assert_int_equal(verdict(leaf, low, world.root), REFUSAL_EK_CHAIN);
}

TEST(an_rsa_key_may_be_called_oaep)
{
    static const uint8_t rsa_encryption[] = {0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01};
    OWN(certificate_list) struct certificate_list list = {0};
    OWN(bytes) struct bytes der = {0}, issuers = {0};
    struct view leaf;
    uint8_t *oid;

    soft_key_free(&world.ek);
    world.ek = soft_ek_new(SOFT_RSA);
    der = soft_ca_issue(&soft_recipe_rsa, &world.ek, &world.low_ca);
    oid = memmem(der.data, der.size, rsa_encryption, sizeof rsa_encryption);
    assert_non_null(oid);
    oid[sizeof rsa_encryption - 1] = 7;
    leaf = issue(bytes_view(&der), "ek", "low", world.low_ca.key, 100);
    assert_ok(certificate_list_parse(&list, world.low));
    assert_ok(ek_issuers_select(leaf, &list, &issuers));
    assert_int_equal(verdict(leaf, bytes_view(&issuers), world.middle), REFUSAL_NONE);
    leaf = issue(bytes_view(&der), "ek", "low", world.root_ca.key, 100);
    assert_int_equal(verdict(leaf, world.low, world.middle), REFUSAL_EK_CHAIN);
}

TEST(a_host_sends_its_newest_certificate_and_what_stands_above_it)
{
    struct view old = issue(world.leaf, "ek", "low", world.low_ca.key, -1);
    const struct view all[] = {old,        world.middle, bytes_view(&world.root_ca.der),
                               world.leaf, world.low,    world.low};
    OWN(certificate_list) struct certificate_list list = {0};
    OWN(bytes) struct bytes issuers = {0};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        assert_ok(certificate_list_parse(&list, all[i]));
    }
    assert_true(view_equal(ek_certificate_find(&list, soft_key_public(&world.ek)), world.leaf));
    assert_ok(ek_issuers_select(world.leaf, &list, &issuers));
    assert_true(view_equal(bytes_view(&issuers), join(world.low, world.middle)));
}
