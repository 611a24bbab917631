#include "tests/support/base/test.h"

#include "lib/crypto/curve25519.h"
#include "lib/crypto/hpke.h"

[[gnu::nonstring]] static const uint8_t entropy[HPKE_ENTROPY_SIZE] =
    "not random; enough for a test...";

TEST(a_point_of_small_order_agrees_on_nothing)
{
    static const uint8_t zero[CURVE25519_SIZE], one[CURVE25519_SIZE] = {1};
    struct secret shared = {0};

    assert_status(x25519_agree(VIEW_OF_ARRAY(entropy), zero, &shared), STATUS_MALFORMED);
    assert_status(x25519_agree(VIEW_OF_ARRAY(entropy), one, &shared), STATUS_MALFORMED);
}

/* Often enough for both signs of x. */
TEST(both_halves_of_an_ed25519_key_lead_to_the_same_x25519_key)
{
    for (unsigned i = 0; i < 32; i++) {
        OWN(private_key) struct private_key *key = NULL;
        OWN(public_key) struct public_key *public_key = NULL;
        OWN(secret) struct secret scalar = {0};
        uint8_t of_private[CURVE25519_SIZE], of_public[CURVE25519_SIZE];

        assert_ok(private_key_generate(KEY_ED25519, &key));
        assert_ok(private_key_public(key, &public_key));
        assert_ok(x25519_scalar_of_ed25519(key, &scalar));
        assert_ok(x25519_public(secret_view(&scalar), of_private));
        assert_ok(x25519_public_of_ed25519(public_key, of_public));
        assert_memory_equal(of_private, of_public, sizeof of_public);
    }
}

TEST(what_is_sealed_to_an_identity_of_either_kind_opens_for_it_alone)
{
    const struct view info = view_string("info"), aad = view_string("aad");

    for (enum key_algorithm algorithm = KEY_ECDSA_P256; algorithm <= KEY_ED25519; algorithm++) {
        OWN(private_key) struct private_key *key = NULL, *other = NULL;
        OWN(public_key) struct public_key *public_key = NULL;
        OWN(secret) struct secret opened = {0};
        OWN(bytes) struct bytes sealed = {0};

        assert_ok(private_key_generate(algorithm, &key));
        assert_ok(private_key_generate(algorithm, &other));
        assert_ok(private_key_public(key, &public_key));
        assert_ok(
            hpke_seal_to_identity(public_key, info, aad, view_string("text"), entropy, &sealed));
        assert_status(hpke_open_by_identity(other, info, aad, bytes_view(&sealed), &opened),
                      STATUS_UNTRUSTED);
        assert_status(hpke_open_by_identity(key, aad, aad, bytes_view(&sealed), &opened),
                      STATUS_UNTRUSTED);
        assert_status(hpke_open_by_identity(key, info, info, bytes_view(&sealed), &opened),
                      STATUS_UNTRUSTED);
        assert_ok(hpke_open_by_identity(key, info, aad, bytes_view(&sealed), &opened));
        assert_true(view_equal(secret_view(&opened), view_string("text")));
    }
}
