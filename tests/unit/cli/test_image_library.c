#include "lib/client/image/default_user.h"
#include "lib/client/image/wrapped_key.h"
#include "lib/crypto/checksum.h"

#include "tests/support/base/test.h"

#define ONES "1111111111111111111111111111111111111111111111111111111111111111"
#define TWOS "2222222222222222222222222222222222222222222222222222222222222222"

TEST(a_checksum_must_fit_the_algorithm_that_it_names)
{
    static const char *const bad[] = {"",          "sha256:", "sha512:" ONES, "sha256:" ONES ONES,
                                      "md5:" ONES, ONES "1",  ONES " x"};
    struct checksum checksum;

    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        assert_int_equal(checksum_parse(view_string(bad[i]), &checksum), STATUS_MALFORMED);
    }
    assert_int_equal(checksum_parse(view_string("sha512:" ONES TWOS), &checksum), STATUS_OK);
    assert_int_equal(checksum.size, SHA512_SIZE);
    assert_int_equal(checksum.bytes[SHA512_SIZE - 1], 0x22);
}

static enum status find(const char *list, struct checksum *ret_checksum)
{
    return checksum_find(view_string(list), "a.img", ret_checksum);
}

TEST(a_list_gives_the_checksum_of_exactly_that_file)
{
    struct checksum checksum;

    assert_int_equal(find(ONES "  a.img.json\n" ONES " *ba.img\n", &checksum), STATUS_NOT_FOUND);
    assert_int_equal(find(ONES "  a.img\n" TWOS "  a.img\n", &checksum), STATUS_MALFORMED);
    assert_int_equal(find("11  a.img\n", &checksum), STATUS_MALFORMED);
    assert_int_equal(find(ONES "  b.img\r\n\r\n" TWOS " *a.img \r\n", &checksum), STATUS_OK);
    assert_int_equal(checksum.bytes[0], 0x22);
    assert_int_equal(find(ONES ONES "  a.img", &checksum), STATUS_OK);
    assert_int_equal(checksum.size, SHA512_SIZE);
}

TEST(only_a_plain_name_in_the_section_is_the_default_user)
{
    static const char *const cases[][2] = {
        {"default_user:\n  name: -oProxyCommand=x\n", ""},
        {"default_user:\n  name: a;b\n", ""},
        {"default_user:\n  name: a23456789012345678901234567890123\n", ""},
        {"system_info:\n  default_user:\n    shell: sh\n  other:\n    name: wrong\n", ""},
        {"name: wrong\n# default_user:\n  name: wrong\n", ""},
        {"system_info:\n   default_user:\n\n# Why\n     name: debian # so\n", "debian"},
        {"system_info:\r\n  default_user:\r\n    x: y\r\n    name: \"ec2-user\"\r\n", "ec2-user"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct default_user user = default_user_parse(view_string(cases[i][0]));

        assert_string_equal(user.name, cases[i][1]);
    }
}

TEST(a_wrapped_key_opens_only_for_its_identities_and_only_unchanged)
{
    static const uint8_t key[32] = {7};
    OWN(private_key) struct private_key *first = NULL, *second = NULL;
    OWN(bytes) struct bytes one = {0}, both = {0}, again = {0};
    OWN(secret) struct secret opened = {0};

    assert_int_equal(private_key_generate(KEY_ECDSA_P256, &first), STATUS_OK);
    assert_int_equal(private_key_generate(KEY_ED25519, &second), STATUS_OK);
    assert_int_equal(wrapped_key_add((struct view){0}, VIEW_OF_ARRAY(key), first, &one), STATUS_OK);
    assert_int_equal(wrapped_key_open(bytes_view(&one), second, &opened), STATUS_NOT_FOUND);
    for (size_t i = 0; i < one.size; i++) {
        one.data[i] ^= 1;
        assert_int_not_equal(wrapped_key_open(bytes_view(&one), first, &opened), STATUS_OK);
        one.data[i] ^= 1;
    }
    assert_int_equal(wrapped_key_add(bytes_view(&one), VIEW_OF_ARRAY(key), second, &both),
                     STATUS_OK);
    assert_int_equal(wrapped_key_add(bytes_view(&both), VIEW_OF_ARRAY(key), second, &again),
                     STATUS_OK);
    assert_true(view_equal(bytes_view(&again), bytes_view(&both)));
    assert_int_equal(wrapped_key_open(bytes_view(&both), second, &opened), STATUS_OK);
    assert_true(view_equal(secret_view(&opened), VIEW_OF_ARRAY(key)));
    secret_free(&opened);
    assert_int_equal(wrapped_key_open(bytes_view(&both), first, &opened), STATUS_OK);
}
