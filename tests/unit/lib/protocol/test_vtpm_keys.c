/* The secret and the certificates of a vTPM. */
#include "tests/support/base/test.h"
#include "tests/support/base/vectors.h"
#include "tests/support/cluster/perimeter.h"

#include "lib/attest/ek_certificate.h"
#include "lib/crypto/x509.h"
#include "lib/crypto/x509_vtpm.h"
#include "lib/protocol/vm/vtpm.h"

#include <string.h>

#define SECRET view_string("the secret of this test's vTPM..")
#define OTHER_SECRET view_string("the secret of another VM's vTPM.")
enum { EPOCH = 2, NOW_S = PERIMETER_TEST_NOW_S };

static const struct digest vm = {{1}}, other_vm = {{2}};
static struct perimeter_test *perimeter;
static struct bundle_expectation expectation;
static struct scope scope;
static struct bytes certificate, legacy; /* of the vTPM's CA */
static struct vtpm_ca ca;
static struct refusal refusal;

static int each_open(UNUSED void **state)
{
    OWN(bytes) struct bytes bundle = {0}, extension = {0}, cluster_ca = {0};
    Tccp__PerimeterBundle *message;
    struct signer signer;

    perimeter = perimeter_test_new();
    signer = signer_of_key(perimeter->tc_sign);
    scope = (struct scope){perimeter->root.id, EPOCH};
    expectation = (struct bundle_expectation){.perimeter_id = scope.perimeter_id, .now_s = NOW_S};
    bundle = perimeter_test_bundle(perimeter, 1, EPOCH);
    assert_ok(bundle_read(bytes_view(&bundle), &message, NULL));
    assert_ok(cluster_trust_extension(message, &extension));
    tccp__perimeter_bundle__free_unpacked(message, NULL);
    assert_ok(certificate_make_authority(perimeter->tc_sign, bytes_view(&extension), NOW_S - 1,
                                         NOW_S + 1, &cluster_ca));
    assert_ok(vtpm_ca_make(VTPM_CA_PORTABLE, SECRET, &vm, &scope, bytes_view(&cluster_ca), &signer,
                           &certificate));
    assert_ok(vtpm_ca_make(VTPM_CA_LEGACY, SECRET, &vm, &scope, bytes_view(&cluster_ca), &signer,
                           &legacy));
    return 0;
}

static int each_close(UNUSED void **state)
{
    bytes_free(&certificate);
    bytes_free(&legacy);
    perimeter_test_free(perimeter);
    return 0;
}

TESTS_HAVE(.before_each = each_open, .after_each = each_close);

static enum status check(const struct bytes *der)
{
    struct cluster_trust trust;

    return vtpm_ca_check(bytes_view(der), &expectation, &ca, &trust, &refusal);
}

/* Signs the genuine chain again with the CA key of that secret, and names that VM in it. */
static enum status check_remade(struct view secret, const struct digest *named)
{
    OWN(bytes) struct bytes chain = {0}, remade = {0};
    OWN(secret) struct secret material = {0};
    OWN(private_key) struct private_key *key = NULL;
    struct certificate_parts parts;

    assert_ok(certificate_open(bytes_view(&certificate), (struct view){0}, &parts));
    assert_ok(bytes_copy(certificate_vtpm_chain(&parts), &chain));
    memcpy(chain.data, named->bytes, sizeof named->bytes);
    assert_ok(vtpm_key_derive(secret, VTPM_KEY_CA, &material));
    assert_ok(private_key_derive_p256(secret_view(&material), &key));
    assert_ok(certificate_make_vtpm_ca(VTPM_CA_PORTABLE, key, named, bytes_view(&chain), 0, NOW_S,
                                       &remade));
    return check(&remade);
}

TEST(a_node_cannot_make_a_ca_for_a_vm_that_it_was_not_given)
{
    assert_ok(check_remade(SECRET, &vm));
    assert_refused(check_remade(SECRET, &other_vm), refusal, REFUSAL_BAD_SIGNATURE);
    assert_refused(check_remade(OTHER_SECRET, &vm), refusal, REFUSAL_BAD_SIGNATURE);
}

TEST(a_ca_of_an_older_epoch_or_another_perimeter_or_an_expired_one_is_refused)
{
    expectation.memory.epoch = EPOCH + 1;
    assert_refused(check(&certificate), refusal, REFUSAL_OLD_EPOCH);
    expectation.perimeter_id.bytes[0] ^= 1;
    assert_refused(check(&certificate), refusal, REFUSAL_WRONG_PERIMETER);
    expectation =
        (struct bundle_expectation){.perimeter_id = scope.perimeter_id, .now_s = NOW_S + 2};
    assert_refused(check(&certificate), refusal, REFUSAL_CERTIFICATE_EXPIRED);
}

TEST(the_secret_opens_only_for_its_vm)
{
    static const uint8_t entropy[HPKE_ENTROPY_SIZE] = {1};
    OWN(bytes) struct bytes sealed = {0};
    OWN(secret) struct secret opened = {0};
    uint8_t point[P256_POINT_SIZE];

    private_key_point(perimeter->tc_kem, point);
    assert_ok(vtpm_secret_seal(SECRET, &vm, &scope, VIEW_OF_ARRAY(point), entropy, &sealed));
    assert_int_equal(
        vtpm_secret_open(bytes_view(&sealed), &other_vm, &scope, perimeter->tc_kem, &opened),
        STATUS_UNTRUSTED);
    assert_ok(vtpm_secret_open(bytes_view(&sealed), &vm, &scope, perimeter->tc_kem, &opened));
    assert_true(view_equal(secret_view(&opened), SECRET));
}

TEST(an_ek_certificate_has_the_tcg_profile_and_holds_only_under_its_own_ca)
{
    OWN(bytes) struct bytes area = {0}, own = {0}, foreign = {0};
    struct tpm_public ek;
    struct view spki;

    /* The modulus is the end of the public area. */
    assert_ok(ek_template_build(TPM_ALGORITHM_RSA, &area));
    memset(area.data + area.size - 256, 0xab, 256);
    assert_ok(tpm_public_parse(bytes_view(&area), &ek));
    assert_ok(vtpm_ek_certify(SECRET, &vm, &ek, &own));
    assert_ok(vtpm_ek_certify(OTHER_SECRET, &vm, &ek, &foreign));
    assert_ok(ek_certificate_profile_check(bytes_view(&own), &ek, &refusal));
    assert_ok(check(&certificate));
    assert_true(digest_equal(&ca.vm, &vm));
    assert_ok(vtpm_ek_check(&ca, bytes_view(&own), &spki, &refusal));
    assert_refused(vtpm_ek_check(&ca, bytes_view(&foreign), &spki, &refusal), refusal,
                   REFUSAL_EK_CHAIN);
}

TEST(certificates_of_release_0_3_verify_with_each_other_and_with_the_present_ca)
{
    OWN(bytes) struct bytes old_ca = vector_load("vtpm/ca-0.3.der");
    OWN(bytes) struct bytes old_ek = vector_load("vtpm/ek-0.3.der");
    OWN(bytes) struct bytes id = vector_load("vtpm/perimeter-id.bin");
    const struct view issuer = view_string("tccp vTPM CA 01000000000000000000000000000000");
    struct view spki;

    assert_ok(check(&certificate));
    assert_ok(vtpm_ek_check(&ca, bytes_view(&old_ek), &spki, &refusal));
    /* Other tools find the CA by its name. */
    assert_non_null(memmem(old_ek.data, old_ek.size, issuer.data, issuer.size));
    assert_non_null(memmem(certificate.data, certificate.size, issuer.data, issuer.size));
    assert_ok(digest_of_view(bytes_view(&id), &expectation.perimeter_id));
    assert_ok(check(&old_ca));
    assert_ok(vtpm_ek_check(&ca, bytes_view(&old_ek), &spki, &refusal));
}

TEST(neither_form_of_the_ca_passes_for_an_ek_certificate)
{
    struct view spki;

    assert_ok(check(&legacy));
    assert_refused(vtpm_ek_check(&ca, bytes_view(&legacy), &spki, &refusal), refusal,
                   REFUSAL_EK_CHAIN);
    assert_refused(vtpm_ek_check(&ca, bytes_view(&certificate), &spki, &refusal), refusal,
                   REFUSAL_EK_CHAIN);
}
