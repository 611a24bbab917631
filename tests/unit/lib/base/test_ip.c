#include "tests/support/base/test.h"

#include "lib/base/net/ip.h"

#include <stdio.h>

static struct ip_prefix prefix_of(const char *text)
{
    struct ip_prefix prefix;

    assert_true(ip_prefix_parse(view_string(text), &prefix));
    return prefix;
}

TEST(what_is_no_address_or_prefix_is_refused)
{
    static const char *const texts[] = {
        "",           "10.0.0",       "10.0.0.256",  "010.0.0.1",
        " 10.0.0.1",  "10.0.0.1/",    "10.0.0.1/33", "10.0.0.1/-1",
        "10.0.0.1/x", "10.0.0.1/8/8", "/8",          "::1/129",
        "fe80::1%lo", "[::1]",        "example.org", "10.0.0.1/4294967304",
    };
    struct ip_prefix prefix;

    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        assert_false(ip_prefix_parse(view_string(texts[i]), &prefix));
    }
    assert_false(ip_address_parse(VIEW_OF_ARRAY("10.0.0.1"), &prefix.address));
    assert_false(ip_address_of_view(view_string("12345"), &prefix.address));
}

TEST(an_address_has_one_text)
{
    const struct ip_prefix six = prefix_of("2001:DB8:0::1"), four = prefix_of("192.0.2.7/24");

    assert_string_equal(ip_prefix_show(&six).text, "2001:db8::1/128");
    assert_string_equal(ip_prefix_show(&four).text, "192.0.2.7/24");
    assert_string_equal(ip_prefix_show(&(struct ip_prefix){0}).text, "");
    assert_string_equal(mac_show((uint8_t[]){2, 0, 0xab, 0, 0, 1}).text, "02:00:ab:00:00:01");
}

TEST(a_prefix_contains_addresses_of_its_family_up_to_the_last_bit)
{
    const struct ip_prefix network = prefix_of("192.0.2.130/25"), all = prefix_of("0.0.0.0/0");
    const struct ip_prefix first = prefix_of("192.0.2.128"), before = prefix_of("192.0.2.127");
    const struct ip_prefix six = prefix_of("::");

    assert_true(ip_prefix_contains(&network, &first.address));
    assert_false(ip_prefix_contains(&network, &before.address));
    assert_true(ip_prefix_contains(&all, &before.address));
    assert_false(ip_prefix_contains(&all, &six.address));
}

TEST(every_byte_of_an_ipv4_address_is_shown_in_decimal)
{
    for (unsigned byte = 0; byte <= UINT8_MAX; byte++) {
        char text[32];
        struct ip_prefix prefix;

        (void)snprintf(text, sizeof text, "%u.0.%u.%u", byte, UINT8_MAX - byte, byte);
        prefix = prefix_of(text);
        assert_string_equal(ip_address_show(&prefix.address).text, text);
    }
}
