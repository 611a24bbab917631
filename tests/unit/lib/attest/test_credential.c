#include "lib/attest/credential.h"

#include "tests/unit/lib/attest/evidence_files.h"

#include "tests/support/tpm/soft_tpm.h"

[[gnu::nonstring]] static const uint8_t secret[CREDENTIAL_SECRET_SIZE] =
    "a secret that only one TPM opens";
static const uint8_t entropy[CREDENTIAL_ENTROPY_SIZE] = "not random at all, but long enough for it";
static const enum soft_kind kinds[] = {SOFT_P256, SOFT_P384, SOFT_RSA};

static struct tpm_name ak_name(void)
{
    OWN(bytes) struct bytes bytes = vector_load("evidence/good/ak.name");
    struct tpm_name name;

    assert_ok(tpm_name_of_view(bytes_view(&bytes), &name));
    return name;
}

struct credential {
    struct bytes blob, encrypted;
};
static void credential_free(struct credential *credential)
{
    bytes_free(&credential->blob);
    bytes_free(&credential->encrypted);
}
DEFINE_OWN_VALUE(credential, credential_free)

static struct credential make(const struct soft_key *key, struct view entropy_view)
{
    struct credential credential = {0};
    struct tpm_name name = ak_name();
    struct tpm_public ek;

    assert_ok(tpm_public_parse(soft_key_public(key), &ek));
    assert_ok(credential_make(&ek, &name, VIEW_OF_ARRAY(secret), entropy_view, &credential.blob,
                              &credential.encrypted));
    return credential;
}

TEST(every_kind_of_endorsement_key_opens_the_secret)
{
    struct tpm_name name = ak_name();

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        OWN(soft_key) struct soft_key key = soft_ek_new(kinds[i]);
        OWN(credential) struct credential credential = make(&key, VIEW_OF_ARRAY(entropy));
        OWN(bytes) struct bytes opened = {0};

        assert_ok(soft_activate(&key, &name, bytes_view(&credential.blob),
                                bytes_view(&credential.encrypted), &opened));
        assert_true(view_equal(bytes_view(&opened), VIEW_OF_ARRAY(secret)));
    }
}

TEST(another_attestation_key_does_not_open_it)
{
    struct tpm_name name = ak_name();

    name.bytes[5] ^= 1;
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        OWN(soft_key) struct soft_key key = soft_ek_new(kinds[i]);
        OWN(credential) struct credential credential = make(&key, VIEW_OF_ARRAY(entropy));
        OWN(bytes) struct bytes opened = {0};

        assert_status(soft_activate(&key, &name, bytes_view(&credential.blob),
                                    bytes_view(&credential.encrypted), &opened),
                      STATUS_UNTRUSTED);
    }
}

TEST(another_endorsement_key_does_not_open_it)
{
    struct tpm_name name = ak_name();

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        OWN(soft_key) struct soft_key key = soft_ek_new(kinds[i]);
        OWN(soft_key) struct soft_key other = soft_ek_new(kinds[i]);
        OWN(credential) struct credential credential = make(&key, VIEW_OF_ARRAY(entropy));
        OWN(bytes) struct bytes opened = {0};

        assert_status(soft_activate(&other, &name, bytes_view(&credential.blob),
                                    bytes_view(&credential.encrypted), &opened),
                      STATUS_UNTRUSTED);
    }
}

TEST(entropy_decides_and_all_of_it_counts)
{
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        OWN(soft_key) struct soft_key key = soft_ek_new(kinds[i]);
        OWN(credential) struct credential first = make(&key, VIEW_OF_ARRAY(entropy));
        OWN(credential) struct credential again = make(&key, VIEW_OF_ARRAY(entropy));
        OWN(credential) struct credential other = {0};
        uint8_t other_entropy[CREDENTIAL_ENTROPY_SIZE];

        assert_true(view_equal(bytes_view(&first.blob), bytes_view(&again.blob)));
        assert_true(view_equal(bytes_view(&first.encrypted), bytes_view(&again.encrypted)));
        memcpy(other_entropy, entropy, sizeof entropy);
        other_entropy[50] ^= 1; /* OAEP seed, or ephemeral key */
        other = make(&key, VIEW_OF_ARRAY(other_entropy));
        assert_false(view_equal(bytes_view(&first.encrypted), bytes_view(&other.encrypted)));
    }
}

TEST(secret_of_a_wrong_size_is_refused)
{
    static const uint8_t long_secret[CREDENTIAL_SECRET_SIZE + 1];
    OWN(soft_key) struct soft_key key = soft_ek_new(SOFT_P256);
    OWN(credential) struct credential credential = {0};
    struct tpm_name name = ak_name();
    struct tpm_public ek;

    assert_ok(tpm_public_parse(soft_key_public(&key), &ek));
    assert_status(credential_make(&ek, &name, VIEW_OF_ARRAY(long_secret), VIEW_OF_ARRAY(entropy),
                                  &credential.blob, &credential.encrypted),
                  STATUS_MALFORMED);
    assert_status(credential_make(&ek, &name, (struct view){0}, VIEW_OF_ARRAY(entropy),
                                  &credential.blob, &credential.encrypted),
                  STATUS_MALFORMED);
}

TEST(point_that_is_not_on_its_curve_is_refused)
{
    OWN(soft_key) struct soft_key key = soft_ek_new(SOFT_P256);
    OWN(credential) struct credential credential = {0};
    struct tpm_name name = ak_name();
    struct tpm_public ek;

    assert_ok(tpm_public_parse(soft_key_public(&key), &ek));
    ek.ecc.x[0] ^= 1;
    assert_status(credential_make(&ek, &name, VIEW_OF_ARRAY(secret), VIEW_OF_ARRAY(entropy),
                                  &credential.blob, &credential.encrypted),
                  STATUS_MALFORMED);
}

TEST(signing_key_is_no_endorsement_key)
{
    OWN(soft_key) struct soft_key key = soft_ak_new(SOFT_P256);
    OWN(credential) struct credential credential = {0};
    struct tpm_name name = ak_name();
    struct tpm_public ek;

    assert_ok(tpm_public_parse(soft_key_public(&key), &ek));
    assert_status(credential_make(&ek, &name, VIEW_OF_ARRAY(secret), VIEW_OF_ARRAY(entropy),
                                  &credential.blob, &credential.encrypted),
                  STATUS_UNSUPPORTED);
}

/* A credential that a real TPM activated has the same shape: the layout is right to the byte. */
TEST(shape_is_that_of_the_captured_credential)
{
    OWN(bytes) struct bytes blob = vector_load("evidence/good/mc_credblob.bin");
    OWN(bytes) struct bytes encrypted = vector_load("evidence/good/mc_encsecret.bin");
    OWN(soft_key) struct soft_key key = soft_ek_new(SOFT_RSA);
    OWN(credential) struct credential credential = make(&key, VIEW_OF_ARRAY(entropy));

    assert_int_equal(credential.blob.size, blob.size);
    assert_int_equal(credential.encrypted.size, encrypted.size);
    assert_memory_equal(credential.blob.data, blob.data, 2);
}
