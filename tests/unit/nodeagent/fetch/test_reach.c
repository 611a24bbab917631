/* Which addresses a node fetches from. Nothing here connects anywhere. */
#include "tests/support/base/test.h"

#include "lib/base/net/reach.h"

#include <string.h>

static bool allows(const char *rules, const char *text, bool is_own)
{
    struct ip_address address;
    struct reach reach;

    assert_true(reach_parse(view_string(rules), &reach));
    assert_true(ip_address_parse(view_string(text), &address));
    return reach_allows(&reach, &address, is_own);
}

TEST(no_private_local_or_wrapped_address_is_public)
{
    static const char *const addresses[] = {
        "0.0.0.0",
        "0.255.255.255",
        "10.0.0.1",
        "10.255.255.255",
        "100.64.0.0",
        "100.127.255.255",
        "127.0.0.1",
        "127.255.0.1",
        "169.254.0.1",
        "169.254.255.254",
        "172.16.0.0",
        "172.31.255.255",
        "192.0.0.8",
        "192.0.2.1",
        "192.88.99.1",
        "192.168.1.1",
        "198.18.0.1",
        "198.19.255.255",
        "198.51.100.1",
        "203.0.113.1",
        "224.0.0.1",
        "240.0.0.1",
        "255.255.255.255",
        "::",
        "::1",
        "::10.0.0.1",
        "::ffff:10.0.0.1",
        "::ffff:11.0.0.1",
        "64:ff9b::10.0.0.1",
        "2001::1",
        "2001:db8::1",
        "2002:a00:1::1",
        "3fff::1",
        "fc00::1",
        "fd12::1",
        "fe80::1",
        "fec0::1",
        "ff02::1",
    };

    for (size_t i = 0; i < ARRAY_SIZE(addresses); i++) {
        if (allows("public", addresses[i], false)) {
            fail_msg("%s", addresses[i]);
        }
    }
}

TEST(their_neighbours_are_public_unless_they_are_the_hosts_own)
{
    static const char *const addresses[] = {
        "1.0.0.0",         "9.255.255.255",  "11.0.0.0",   "100.63.255.255", "100.128.0.0",
        "128.0.0.0",       "172.15.255.255", "172.32.0.0", "192.169.0.0",    "198.20.0.0",
        "223.255.255.255", "2001:200::1",    "2003::1",    "2a00::1",
    };

    for (size_t i = 0; i < ARRAY_SIZE(addresses); i++) {
        assert_true(allows("public", addresses[i], false));
        assert_false(allows("public", addresses[i], true));
        assert_false(allows("", addresses[i], false));
    }
}

TEST(what_is_excluded_stays_so_wherever_it_stands)
{
    assert_false(allows("public,!11.0.0.0/8", "11.1.2.3", false));
    assert_false(allows("!10.1.0.1,10.1.0.0/16", "10.1.0.1", false));
    assert_false(allows("10.1.0.1,!10.1.0.0/16", "10.1.0.1", false));
    assert_false(allows("::/0,!10.0.0.0/8", "::ffff:10.0.0.1", false));
    assert_true(allows("!10.1.0.1,10.1.0.0/16", "10.1.0.2", false));
}

TEST(an_operator_widens_and_narrows)
{
    assert_true(allows("public,10.1.0.0/16", "10.1.255.255", true));
    assert_false(allows("public,10.1.0.0/16", "10.2.0.0", false));
    assert_false(allows("10.1.0.0/16", "11.0.0.1", false));
    assert_false(allows("0.0.0.0/0", "fd12::1", false));
    assert_true(allows(REACH_LOOPBACK, "::1", true));
    assert_true(allows(REACH_LOOPBACK, "127.0.0.2", true));
}

TEST(a_list_with_a_mistake_is_refused)
{
    static const char *const lists[] = {",",       "public,",     ",public",     "Public",
                                        "!public", "10.0.0.1/8",  "10.0.0.0/33", "!",
                                        "host",    "10.0.0.0/8 ", "!!10.0.0.0/8"};
    char many[REACH_TEXT_SIZE] = "::1";
    struct reach reach;

    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        assert_false(reach_parse(view_string(lists[i]), &reach));
    }
    for (unsigned i = 0; i < REACH_RULE_COUNT_MAX; i++) {
        assert_true(reach_parse(view_string(many), &reach));
        strcpy(many + strlen(many), ",::1");
    }
    assert_false(reach_parse(view_string(many), &reach));
}
