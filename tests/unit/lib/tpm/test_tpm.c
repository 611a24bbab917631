/* Against a real, emulated TPM. What lib/attest has to say about quotes and credentials is in
 * test_attestation.c. */
#include "lib/tpm/tpm.h"

#include "lib/tpm/saved_key.h"

#include "tests/support/base/test.h"
#include "tests/support/tpm/swtpm.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CAP_PCR = 16, OTHER_PCR = 23, ALL_PCRS = 0xffffff };

struct fixture {
    char folder[SWTPM_PATH_SIZE];
    struct swtpm swtpm;
    struct tpm *tpm;
};

static int group_setup(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);

    folder_make(fixture->folder);
    swtpm_new(fixture->folder, "node", "p256", &fixture->swtpm);
    *state = fixture;
    return 0;
}

static int group_teardown(void **state)
{
    struct fixture *fixture = *state;

    swtpm_free(&fixture->swtpm);
    folder_remove(fixture->folder);
    free(fixture);
    return 0;
}

TESTS_HAVE(.before_all = group_setup, .after_all = group_teardown);

/* Every test begins with a freshly booted TPM. */
static int setup(void **state)
{
    struct fixture *fixture = *state;

    swtpm_reset(&fixture->swtpm);
    return tpm_open(fixture->swtpm.tcti, &fixture->tpm) == STATUS_OK ? 0 : -1;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;

    tpm_close(TAKE(fixture->tpm));
    return 0;
}

/* Only the attestation key may lie in the TPM between two calls. */
static void assert_no_leak(struct tpm *tpm)
{
    unsigned objects, sessions;

    assert_ok(tpm_count_handles(tpm, &objects, &sessions));
    assert_int_equal(objects, 0);
    assert_int_equal(sessions, 0);
}

static void assert_identities_equal(const struct tpm_identity *left,
                                    const struct tpm_identity *right)
{
    assert_true(
        view_equal(bytes_view(&left->eks[0].certificate), bytes_view(&right->eks[0].certificate)));
    assert_true(
        view_equal(bytes_view(&left->eks[0].public_area), bytes_view(&right->eks[0].public_area)));
    assert_true(view_equal(bytes_view(&left->eks[0].name), bytes_view(&right->eks[0].name)));
    assert_true(view_equal(bytes_view(&left->ak_public), bytes_view(&right->ak_public)));
    assert_true(view_equal(bytes_view(&left->ak_name), bytes_view(&right->ak_name)));
}

static void secret_make(const char *text, struct secret *ret_secret)
{
    assert_ok(secret_copy(view_string(text), ret_secret));
}

/* To what the PCRs hold now. */
static enum status seal_now(struct tpm *tpm, const struct secret *secret, uint32_t pcr_mask,
                            struct bytes *ret_blob)
{
    OWN(pcr_policy) struct pcr_policy pcrs = {0};

    assert_ok(tpm_pcr_allow_present(tpm, pcr_mask, &pcrs));
    return tpm_seal(tpm, secret, &pcrs, ret_blob);
}

TEST(no_tpm_is_reported)
{
    struct tpm *tpm;

    assert_status(tpm_open("swtpm:path=/nonexistent/sock", &tpm), STATUS_NOT_FOUND);
    assert_status(tpm_open("device:/dev/tpmrm9999", &tpm), STATUS_NOT_FOUND);
}

TEST_WITH(a_malformed_credential_is_refused, setup, teardown)
{
    struct fixture *fixture = *state;
    const uint8_t junk[300] = {0, 32, 1, 2, 3};
    const struct view views[] = {{junk, 0}, {junk, 1}, {junk, 52}, VIEW_OF_ARRAY(junk)};
    struct secret secret = {0};
    OWN(tpm_identity) struct tpm_identity identity = {0};

    assert_ok(tpm_identity(fixture->tpm, NULL, &identity));
    for (size_t i = 0; i < ARRAY_SIZE(views); i++) {
        for (size_t j = 0; j < ARRAY_SIZE(views); j++) {
            assert_status(tpm_activate_credential(fixture->tpm, &identity.eks[0], views[i],
                                                  views[j], &secret),
                          STATUS_REFUSED);
        }
    }
    assert_no_leak(fixture->tpm);
}

TEST_WITH(the_identity_survives_a_reset, setup, teardown)
{
    struct fixture *fixture = *state;
    OWN(tpm_identity) struct tpm_identity before = {0};
    OWN(tpm_identity) struct tpm_identity after = {0};

    assert_ok(tpm_identity(fixture->tpm, NULL, &before));
    assert_no_leak(fixture->tpm);
    tpm_close(fixture->tpm);
    swtpm_reset(&fixture->swtpm);
    assert_ok(tpm_open(fixture->swtpm.tcti, &fixture->tpm));
    assert_ok(tpm_identity(fixture->tpm, NULL, &after));
    assert_identities_equal(&before, &after);

    /* nameAlg SHA-256, then the digest of the public area. */
    assert_int_equal(before.ak_name.size, 2 + SHA256_SIZE);
    struct digest digest = sha256(bytes_view(&before.ak_public));
    assert_memory_equal(before.ak_name.data + 2, digest.bytes, SHA256_SIZE);
    assert_false(view_equal(bytes_view(&before.ak_name), bytes_view(&before.eks[0].name)));
}

TEST_WITH(the_first_known_kind_of_endorsement_key_is_taken, setup, teardown)
{
    struct fixture *fixture = *state;
    OWN(tpm_identity) struct tpm_identity p256 = {0};
    OWN(tpm_identity) struct tpm_identity rsa = {0};
    struct swtpm other;
    OWN(tpm) struct tpm *tpm = NULL;

    /* TPMT_PUBLIC begins with the type: TPM_ALG_ECC, TPM_ALG_RSA. */
    assert_ok(tpm_identity(fixture->tpm, NULL, &p256));
    assert_int_equal(p256.eks[0].public_area.data[1], 0x23);
    swtpm_new(fixture->folder, "rsa", "rsa", &other);
    assert_ok(tpm_open(other.tcti, &tpm));
    assert_ok(tpm_identity(tpm, NULL, &rsa));
    assert_int_equal(rsa.ek_count, 2);
    assert_string_equal(rsa.eks[0].kind, "P-384");
    assert_int_equal(rsa.eks[0].public_area.data[1], 0x23);
    assert_int_equal(rsa.eks[1].public_area.data[1], 0x01);
    assert_true(rsa.eks[0].certificate.size > 256);
    assert_no_leak(tpm);
    swtpm_free(&other);
}

TEST_WITH(pcrs_are_read_in_ascending_order, setup, teardown)
{
    struct fixture *fixture = *state;
    struct digest digest = sha256(view_string("an event")), zero = {0}, extended;
    OWN(bytes) struct bytes two = {0};
    OWN(bytes) struct bytes all = {0};

    assert_ok(tpm_pcr_extend(fixture->tpm, CAP_PCR, &digest));
    extended = sha256_two(digest_view(&zero), digest_view(&digest));
    assert_ok(tpm_pcr_read(fixture->tpm, 1 << OTHER_PCR | 1 << CAP_PCR, &two));
    assert_int_equal(two.size, 2 * SHA256_SIZE);
    assert_memory_equal(two.data, extended.bytes, SHA256_SIZE);
    assert_memory_equal(two.data + SHA256_SIZE, zero.bytes, SHA256_SIZE);

    assert_ok(tpm_pcr_read(fixture->tpm, ALL_PCRS, &all));
    assert_int_equal(all.size, PCR_COUNT * SHA256_SIZE);
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        /* 17 to 22 belong to a dynamic launch that has not taken place: all ones. */
        uint8_t expected = pcr >= 17 && pcr <= 22 ? 0xff : 0;

        if (pcr == CAP_PCR) {
            assert_memory_equal(all.data + pcr * SHA256_SIZE, extended.bytes, SHA256_SIZE);
        } else {
            assert_int_equal(all.data[pcr * SHA256_SIZE], expected);
        }
    }
}

TEST_WITH(a_sealed_secret_does_not_open_after_the_cap, setup, teardown)
{
    struct fixture *fixture = *state;
    struct digest cap = sha256(view_string("cap"));
    OWN(secret) struct secret secret = {0};
    OWN(bytes) struct bytes blob = {0};
    struct secret opened = {0};

    secret_make("thirty-two bytes of cluster seed", &secret);
    assert_ok(seal_now(fixture->tpm, &secret, 1 << CAP_PCR | 1 << 0, &blob));
    assert_ok(tpm_pcr_extend(fixture->tpm, CAP_PCR, &cap));
    assert_status(tpm_unseal(fixture->tpm, bytes_view(&blob), &opened), STATUS_REFUSED);
    assert_no_leak(fixture->tpm);
}

/* Values of a PCR: zero, as after a reset, and what the events make of that, one after the other.
 */
static void values_make(struct digest *ret_values, size_t count)
{
    memset(ret_values, 0, sizeof *ret_values);
    for (size_t i = 1; i < count; i++) {
        struct digest event = sha256((struct view){(const uint8_t *)&i, sizeof i});

        ret_values[i] = sha256_two(digest_view(&ret_values[i - 1]), digest_view(&event));
    }
}

static void pcr_advance(struct tpm *tpm, uint32_t pcr, size_t i)
{
    struct digest event = sha256((struct view){(const uint8_t *)&i, sizeof i});

    assert_ok(tpm_pcr_extend(tpm, pcr, &event));
}

static void assert_opens(struct tpm *tpm, const struct bytes *blob, bool opens)
{
    struct secret opened = {0};

    assert_status(tpm_unseal(tpm, bytes_view(blob), &opened), opens ? STATUS_OK : STATUS_REFUSED);
    secret_free(&opened);
}

/* The counts make one layer of a policy, one with a rest of one, and three. */
TEST_WITH(a_sealed_secret_opens_in_every_allowed_combination_and_in_no_other, setup, teardown)
{
    enum { MANY = 74, FEW = 2, FIRST_PCR = 4, SECOND_PCR = 9 };
    struct fixture *fixture = *state;
    OWN(secret) struct secret secret = {0};
    OWN(bytes) struct bytes blob = {0};
    OWN(pcr_policy) struct pcr_policy pcrs = {0};
    struct digest values[MANY];

    values_make(values, MANY);
    secret_make("secret", &secret);
    assert_ok(tpm_pcr_allow_present(fixture->tpm, 1 << CAP_PCR, &pcrs));
    for (size_t i = 0; i < MANY; i++) {
        if (i != 5) {
            assert_ok(pcr_policy_allow(&pcrs, FIRST_PCR, &values[i]));
        }
    }
    for (size_t i = 0; i < FEW; i++) {
        assert_ok(pcr_policy_allow(&pcrs, SECOND_PCR, &values[i]));
    }
    assert_ok(tpm_seal(fixture->tpm, &secret, &pcrs, &blob));
    for (size_t i = 0; i < MANY; i++) {
        if (i > 0) {
            pcr_advance(fixture->tpm, FIRST_PCR, i);
        }
        if (i == 20) {
            pcr_advance(fixture->tpm, SECOND_PCR, 1);
        }
        if (i % 7 == 0 || i == 5 || i == MANY - 1) {
            assert_opens(fixture->tpm, &blob, i != 5);
        }
    }
    pcr_advance(fixture->tpm, SECOND_PCR, 2);
    assert_opens(fixture->tpm, &blob, false);
    assert_no_leak(fixture->tpm);
}

TEST_WITH(what_a_blob_is_sealed_to_is_known_without_a_tpm, setup, teardown)
{
    struct fixture *fixture = *state;
    OWN(secret) struct secret secret = {0};
    OWN(bytes) struct bytes blob = {0};
    OWN(pcr_policy) struct pcr_policy pcrs = {0};
    OWN(pcr_policy) struct pcr_policy nothing = {0};
    struct digest values[2];

    values_make(values, 2);
    secret_make("secret", &secret);
    assert_status(tpm_seal(fixture->tpm, &secret, &nothing, &blob), STATUS_REFUSED);
    assert_ok(pcr_policy_list(&nothing, 4));
    assert_status(tpm_seal(fixture->tpm, &secret, &nothing, &blob), STATUS_REFUSED);
    assert_ok(pcr_policy_allow(&pcrs, 4, &values[0]));
    assert_ok(tpm_seal(fixture->tpm, &secret, &pcrs, &blob));
    assert_true(tpm_is_sealed_to(bytes_view(&blob), &pcrs));
    assert_ok(pcr_policy_allow(&pcrs, 4, &values[1]));
    assert_false(tpm_is_sealed_to(bytes_view(&blob), &pcrs));
}

/* Format 1 says nothing of PCRs with a choice, and is else the same where there are none. */
TEST_WITH(a_blob_of_the_first_format_opens, setup, teardown)
{
    enum { FORMAT_END = 4, FIXED_END = 8, CHOICES_END = 12 };
    struct fixture *fixture = *state;
    OWN(secret) struct secret secret = {0};
    OWN(bytes) struct bytes blob = {0};
    OWN(pcr_policy) struct pcr_policy pcrs = {0};

    secret_make("secret", &secret);
    assert_ok(tpm_pcr_allow_present(fixture->tpm, 0xff, &pcrs));
    assert_ok(tpm_seal(fixture->tpm, &secret, &pcrs, &blob));
    blob.data[FORMAT_END - 1] = 1;
    memmove(blob.data + FIXED_END, blob.data + CHOICES_END, blob.size - CHOICES_END);
    blob.size -= CHOICES_END - FIXED_END;
    assert_opens(fixture->tpm, &blob, true);
    /* ... and is sealed anew. */
    assert_false(tpm_is_sealed_to(bytes_view(&blob), &pcrs));
    pcr_advance(fixture->tpm, 3, 1);
    assert_opens(fixture->tpm, &blob, false);
}

TEST_WITH(a_counter_only_grows_over_resets_and_removals, setup, teardown)
{
    struct fixture *fixture = *state;
    char command[2 * SWTPM_PATH_SIZE];
    uint64_t first, second, read;

    assert_status(tpm_counter_read(fixture->tpm, &read), STATUS_NOT_FOUND);
    assert_ok(tpm_counter_raise(fixture->tpm, &first));
    assert_ok(tpm_counter_raise(fixture->tpm, &second));
    assert_int_equal(second, first + 1);
    tpm_close(fixture->tpm);
    swtpm_reset(&fixture->swtpm);
    assert_ok(tpm_open(fixture->swtpm.tcti, &fixture->tpm));
    assert_ok(tpm_counter_read(fixture->tpm, &read));
    assert_int_equal(read, second);
    /* Who owns the machine removes it. */
    tpm_close(fixture->tpm);
    (void)snprintf(command, sizeof command, "tpm2_nvundefine -T %s -C o 0x1817463",
                   fixture->swtpm.tcti);
    assert_int_equal(system(command), 0);
    assert_ok(tpm_open(fixture->swtpm.tcti, &fixture->tpm));
    assert_status(tpm_counter_read(fixture->tpm, &read), STATUS_NOT_FOUND);
    assert_ok(tpm_counter_raise(fixture->tpm, &read));
    assert_true(read > second);
    assert_no_leak(fixture->tpm);
}

TEST_WITH(a_secret_never_opens_once_the_seal_counter_has_passed_its_limit, setup, teardown)
{
    enum { FORMAT_END = 4, LIMIT_END = 12 };
    struct fixture *fixture = *state;
    OWN(secret) struct secret secret = {0}, opened = {0};
    OWN(pcr_policy) struct pcr_policy pcrs = {0};
    OWN(bytes) struct bytes blob = {0};
    char command[2 * SWTPM_PATH_SIZE];
    uint64_t value;

    secret_make("secret", &secret);
    assert_ok(tpm_pcr_allow_present(fixture->tpm, 0xff, &pcrs));
    assert_ok(tpm_seal_counter_raise(fixture->tpm, &value));
    assert_ok(tpm_seal_until(fixture->tpm, &secret, &pcrs, value + 1, &blob));
    assert_opens(fixture->tpm, &blob, true);
    assert_ok(tpm_seal_counter_raise(fixture->tpm, &value));
    assert_opens(fixture->tpm, &blob, true);
    assert_ok(tpm_seal_counter_raise(fixture->tpm, &value));
    assert_status(tpm_unseal(fixture->tpm, bytes_view(&blob), &opened), STATUS_EXPIRED);

    /* A counter that is made again continues where the old one stopped. */
    tpm_close(fixture->tpm);
    (void)snprintf(command, sizeof command, "tpm2_nvundefine -T %s -C o 0x1817464",
                   fixture->swtpm.tcti);
    assert_int_equal(system(command), 0);
    assert_ok(tpm_open(fixture->swtpm.tcti, &fixture->tpm));
    assert_status(tpm_unseal(fixture->tpm, bytes_view(&blob), &opened), STATUS_EXPIRED);
    assert_ok(tpm_seal_counter_raise(fixture->tpm, &value));
    assert_status(tpm_unseal(fixture->tpm, bytes_view(&blob), &opened), STATUS_EXPIRED);

    /* The TPM enforces the limit, whether the blob claims a higher one or none. */
    blob.data[FORMAT_END] = 1;
    assert_opens(fixture->tpm, &blob, false);
    blob.data[FORMAT_END - 1] = 2;
    memmove(blob.data + FORMAT_END, blob.data + LIMIT_END, blob.size - LIMIT_END);
    blob.size -= LIMIT_END - FORMAT_END;
    assert_opens(fixture->tpm, &blob, false);
    assert_no_leak(fixture->tpm);
}

TEST_WITH(a_sealed_secret_opens_again_after_a_reset, setup, teardown)
{
    struct fixture *fixture = *state;
    struct digest cap = sha256(view_string("cap"));
    OWN(secret) struct secret secret = {0};
    OWN(secret) struct secret opened = {0};
    OWN(secret) struct secret opened_later = {0};
    OWN(bytes) struct bytes blob = {0};

    secret_make("thirty-two bytes of cluster seed", &secret);
    assert_ok(seal_now(fixture->tpm, &secret, 1 << CAP_PCR, &blob));
    assert_ok(tpm_unseal(fixture->tpm, bytes_view(&blob), &opened));
    assert_true(secret_equal(secret_view(&secret), secret_view(&opened)));
    /* A PCR that it is not sealed to does not matter. */
    assert_ok(tpm_pcr_extend(fixture->tpm, OTHER_PCR, &cap));
    assert_ok(tpm_pcr_extend(fixture->tpm, CAP_PCR, &cap));
    tpm_close(fixture->tpm);
    swtpm_reset(&fixture->swtpm);
    assert_ok(tpm_open(fixture->swtpm.tcti, &fixture->tpm));
    assert_ok(tpm_unseal(fixture->tpm, bytes_view(&blob), &opened_later));
    assert_true(secret_equal(secret_view(&secret), secret_view(&opened_later)));
    assert_no_leak(fixture->tpm);
}

TEST_WITH(a_blob_that_was_changed_does_not_open, setup, teardown)
{
    struct fixture *fixture = *state;
    OWN(secret) struct secret secret = {0};
    OWN(bytes) struct bytes blob = {0};
    struct secret opened = {0};

    secret_make("secret", &secret);
    assert_ok(seal_now(fixture->tpm, &secret, 1 << CAP_PCR, &blob));
    /* The mask names other PCRs than the policy inside does. */
    blob.data[7] ^= 1;
    assert_status(tpm_unseal(fixture->tpm, bytes_view(&blob), &opened), STATUS_REFUSED);
    blob.data[7] ^= 1;
    blob.data[blob.size - 1] ^= 1;
    assert_status(tpm_unseal(fixture->tpm, bytes_view(&blob), &opened), STATUS_REFUSED);
    blob.data[blob.size - 1] ^= 1;
    for (size_t size = 0; size < blob.size; size++) {
        assert_status(tpm_unseal(fixture->tpm, (struct view){blob.data, size}, &opened),
                      STATUS_MALFORMED);
    }
    assert_no_leak(fixture->tpm);
}

TEST_WITH(a_blob_of_another_tpm_does_not_open, setup, teardown)
{
    struct fixture *fixture = *state;
    struct swtpm other;
    OWN(tpm) struct tpm *tpm = NULL;
    OWN(secret) struct secret secret = {0};
    OWN(bytes) struct bytes blob = {0};
    struct secret opened = {0};

    swtpm_new(fixture->folder, "other", "p256", &other);
    assert_ok(tpm_open(other.tcti, &tpm));
    secret_make("secret", &secret);
    assert_ok(seal_now(tpm, &secret, 1 << CAP_PCR, &blob));
    assert_status(tpm_unseal(fixture->tpm, bytes_view(&blob), &opened), STATUS_REFUSED);
    swtpm_free(&other);
}

TEST_WITH(what_is_too_large_is_not_sealed, setup, teardown)
{
    struct fixture *fixture = *state;
    OWN(secret) struct secret secret = {0};
    OWN(secret) struct secret largest = {0};
    OWN(secret) struct secret opened = {0};
    OWN(bytes) struct bytes blob = {0};

    assert_ok(secret_new(TPM_SEALED_SECRET_SIZE_MAX + 1, &secret));
    assert_status(seal_now(fixture->tpm, &secret, 1, &blob), STATUS_TOO_LARGE);
    assert_ok(secret_new(TPM_SEALED_SECRET_SIZE_MAX, &largest));
    assert_ok(seal_now(fixture->tpm, &largest, 1, &blob));
    assert_ok(tpm_unseal(fixture->tpm, bytes_view(&blob), &opened));
    assert_int_equal(opened.size, largest.size);
}

TEST_WITH(many_quotes_leak_nothing, setup, teardown)
{
    struct fixture *fixture = *state;

    for (unsigned i = 0; i < (checks_all() ? 10000U : 500U); i++) {
        struct digest nonce = sha256((struct view){(const uint8_t *)&i, sizeof i});
        OWN(bytes) struct bytes attest = {0};
        OWN(bytes) struct bytes signature = {0};

        assert_ok(tpm_quote(fixture->tpm, &nonce, 0x4ff, &attest, &signature));
    }
    assert_no_leak(fixture->tpm);
}

TEST_WITH(what_dead_programs_left_is_flushed, setup, teardown)
{
    struct fixture *fixture = *state;

    tpm_close(fixture->tpm);
    /* The attestation keys of four programs do not fit into three slots. */
    for (unsigned i = 0; i < 4; i++) {
        pid_t pid = fork();
        int status;

        if (pid == 0) {
            struct tpm_slot slot;
            struct tpm *tpm;

            _exit(tpm_open(fixture->swtpm.tcti, &tpm) != STATUS_OK ||
                  saved_key_load(tpm, &tpm->ak, &slot) != STATUS_OK);
        }
        assert_int_equal(waitpid(pid, &status, 0), pid);
        assert_int_equal(status, 0);
    }
    assert_ok(tpm_open(fixture->swtpm.tcti, &fixture->tpm));
    assert_no_leak(fixture->tpm);
}

TEST_WITH(a_tpm_that_was_reset_must_be_opened_again, setup, teardown)
{
    struct fixture *fixture = *state;
    struct digest nonce = {0};
    OWN(bytes) struct bytes attest = {0};
    OWN(bytes) struct bytes signature = {0};

    swtpm_reset(&fixture->swtpm);
    assert_status(tpm_quote(fixture->tpm, &nonce, 1, &attest, &signature), STATUS_TPM);
    tpm_close(fixture->tpm);
    assert_ok(tpm_open(fixture->swtpm.tcti, &fixture->tpm));
    assert_ok(tpm_quote(fixture->tpm, &nonce, 1, &attest, &signature));
}

TEST_WITH(a_tpm_that_vanishes_is_reported, setup, teardown)
{
    struct fixture *fixture = *state;
    struct digest nonce = {0};
    OWN(bytes) struct bytes attest = {0};
    OWN(bytes) struct bytes signature = {0};

    swtpm_kill(&fixture->swtpm);
    assert_status(tpm_quote(fixture->tpm, &nonce, 1, &attest, &signature), STATUS_TPM);
    tpm_close(fixture->tpm);
    swtpm_start(&fixture->swtpm);
    assert_ok(tpm_open(fixture->swtpm.tcti, &fixture->tpm));
    assert_ok(tpm_quote(fixture->tpm, &nonce, 1, &attest, &signature));
}

/* A key under dictionary attack protection counts each power failure as a failed attempt. */
TEST_WITH(power_failures_do_not_lock_the_attestation_key, setup, teardown)
{
    struct fixture *fixture = *state;

    for (unsigned i = 0; i < 6; i++) {
        struct digest nonce = {0};
        OWN(bytes) struct bytes attest = {0};
        OWN(bytes) struct bytes signature = {0};

        assert_ok(tpm_quote(fixture->tpm, &nonce, 1, &attest, &signature));
        tpm_close(fixture->tpm);
        swtpm_kill(&fixture->swtpm);
        swtpm_start(&fixture->swtpm);
        assert_ok(tpm_open(fixture->swtpm.tcti, &fixture->tpm));
    }
}
