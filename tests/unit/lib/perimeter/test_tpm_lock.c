#include "lib/perimeter/tpm_lock.h"

#include "tests/support/base/test.h"
#include "tests/support/tpm/soft_tpm.h"

#include <string.h>

#define CONTENT "a key holder's signature"

static struct member_tpm tpm_of(const struct soft_key *ek)
{
    OWN(soft_key) struct soft_key ak = soft_ak_new(SOFT_P256);
    struct tpm_public ak_public;
    struct member_tpm tpm;

    assert_ok(tpm_public_parse(soft_key_public(ek), &tpm.ek));
    assert_ok(tpm_public_parse(soft_key_public(&ak), &ak_public));
    tpm.ak_name = ak_public.name;
    return tpm;
}

static struct bytes lock_of(const struct member_tpm *tpm, uint8_t random, struct tpm_lock *ret_lock)
{
    uint8_t entropy[TPM_LOCK_ENTROPY_SIZE];
    struct bytes bytes;

    memset(entropy, random, sizeof entropy);
    assert_ok(tpm_lock_make(tpm, view_string(CONTENT), entropy, &bytes));
    assert_ok(tpm_lock_parse(bytes_view(&bytes), ret_lock));
    return bytes;
}

static enum status open_in(const struct soft_key *ek, const struct tpm_name *ak_name,
                           const struct tpm_lock *lock)
{
    OWN(bytes) struct bytes activated = {0}, content = {0};

    TRY(soft_activate(ek, ak_name, lock->credential_blob, lock->credential_secret, &activated));
    TRY(tpm_lock_open(lock, bytes_view(&activated), &content));
    assert_true(view_equal(bytes_view(&content), view_string(CONTENT)));
    return STATUS_OK;
}

TEST(a_lock_opens_only_with_both_its_ek_and_its_ak)
{
    static const enum soft_kind kinds[] = {SOFT_RSA, SOFT_P256, SOFT_P384};

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        OWN(soft_key) struct soft_key ek = soft_ek_new(kinds[i]), other_ek = soft_ek_new(kinds[i]);
        const struct member_tpm tpm = tpm_of(&ek), other = tpm_of(&other_ek);
        struct tpm_lock lock;
        OWN(bytes) struct bytes bytes = lock_of(&tpm, 1, &lock);

        assert_null(memmem(bytes.data, bytes.size, CONTENT, strlen(CONTENT)));
        assert_status(open_in(&other_ek, &tpm.ak_name, &lock), STATUS_UNTRUSTED);
        assert_status(open_in(&ek, &other.ak_name, &lock), STATUS_UNTRUSTED);
        assert_ok(open_in(&ek, &tpm.ak_name, &lock));
    }
}

TEST(a_credential_for_a_genuine_ak_does_not_open_the_content_for_another)
{
    OWN(soft_key) struct soft_key ek = soft_ek_new(SOFT_P256);
    const struct member_tpm genuine = tpm_of(&ek), mixed = tpm_of(&ek);
    struct tpm_lock own, foreign;
    OWN(bytes) struct bytes first = lock_of(&genuine, 1, &own);
    OWN(bytes) struct bytes second = lock_of(&mixed, 2, &foreign);

    assert_int_equal(first.size, second.size);
    own.sealed = foreign.sealed;
    assert_status(open_in(&ek, &genuine.ak_name, &own), STATUS_UNTRUSTED);
}
