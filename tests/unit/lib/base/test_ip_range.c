#include "lib/base/net/ip_range.h"

#include "tests/support/base/test.h"

#include <string.h>

static size_t size_of(const char *text)
{
    return strchr(text, ':') ? IP6_SIZE : IP4_SIZE;
}

static struct ip_range range_of(const char *text)
{
    struct ip_range range;

    assert_null(ip_range_parse(view_string(text), size_of(text), &range));
    return range;
}

static struct ip_address address_of(const char *text)
{
    struct ip_address address;

    assert_true(ip_address_parse(view_string(text), &address));
    return address;
}

TEST(what_is_no_range_of_hosts_is_refused_with_its_reason)
{
    static const char *const cases[][2] = {
        {"", "write a range"},
        {"10.9.0.1", "write a range"},
        {"10.9.0.1-10.9.0.9", "write a range"},
        {"-10.9.0.9/24", "write a range"},
        {"10.9.0.1-/24", "write a range"},
        {"10.9.0.1-2001:db8::9/64", "write a range"},
        {"10.9.0.0/31", "from /8 to /30"},
        {"10.0.0.0/7", "from /8 to /30"},
        {"2001:db8::/127", "from /8 to /126"},
        {"127.0.0.0/8", "loopback"},
        {"0.1.0.0/16", "reserved"},
        {"169.254.0.0/16", "link-local"},
        {"169.253.0.1-169.254.0.1/8", "link-local"},
        {"224.0.0.0/24", "multicast"},
        {"fe80::/64", "link-local"},
        {"ff02::/64", "multicast"},
        {"10.9.0.9-10.9.0.8/24", "higher than its last"},
        {"10.9.0.9-10.9.1.9/24", "not in one network"},
        {"10.9.0.0-10.9.0.9/24", "the network itself"},
        {"10.9.0.9-10.9.0.255/24", "broadcasts"},
        {"10.9.0.1/24", "a host's address"},
    };
    struct ip_range range;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const char *fault = ip_range_parse(view_string(cases[i][0]), size_of(cases[i][0]), &range);

        if (!fault || !strstr(fault, cases[i][1])) {
            fail_msg("%s: %s", cases[i][0], fault ? fault : "taken");
        }
    }
    assert_non_null(ip_range_parse(view_string("10.9.0.0/24"), IP6_SIZE, &range));
}

TEST(a_network_stands_for_its_hosts)
{
    static const struct {
        const char *text, *shown;
        uint32_t count;
    } cases[] = {
        {"10.9.0.0/24", "10.9.0.0/24", 254},
        {"10.9.0.5-10.9.0.6/30", "10.9.0.4/30", 2},
        {"10.9.0.255-10.9.1.0/16", "10.9.0.255-10.9.1.0/16", 2},
        {"10.9.0.7-10.9.0.7/24", "10.9.0.7-10.9.0.7/24", 1},
        {"2001:db8::/120", "2001:db8::/120", 255},
        {"2001:db8::/64", "2001:db8::/64", UINT32_MAX},
        {"2001:db8::ffff:ffff:ffff-2001:db8::1:0:0:1/64",
         "2001:db8::ffff:ffff:ffff-2001:db8::1:0:0:1/64", 3},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct ip_range range = range_of(cases[i].text);

        assert_string_equal(ip_range_show(&range).text, cases[i].shown);
        assert_int_equal(ip_range_count(&range), cases[i].count);
    }
    assert_int_equal(ip_range_count(&(struct ip_range){.prefix_length = 0}), 0);
}

TEST(addresses_follow_each_other_round_the_range)
{
    const struct ip_range range = range_of("10.9.0.255-10.9.1.0/16");
    struct ip_address address = {0};

    for (unsigned i = 0; i < 3; i++) {
        address = ip_range_following(&range, &address);
        assert_string_equal(ip_address_show(&address).text, i == 1 ? "10.9.1.0" : "10.9.0.255");
    }
}

TEST(ranges_overlap_where_they_share_an_address)
{
    const struct ip_range low = range_of("10.9.0.1-10.9.0.9/24"), all = range_of("10.0.0.0/8");
    const struct ip_range touching = range_of("10.9.0.9-10.9.0.20/24");
    const struct ip_range beside = range_of("10.9.0.10-10.9.0.20/24"), six = range_of("a09::/16");
    const struct ip_range none = {.prefix_length = 0};

    assert_true(ip_range_overlaps(&low, &all) && ip_range_overlaps(&all, &low));
    assert_true(ip_range_overlaps(&low, &touching));
    assert_false(ip_range_overlaps(&low, &beside));
    assert_false(ip_range_overlaps(&all, &six));
    assert_false(ip_range_overlaps(&none, &none));
}

TEST(a_gateway_is_a_host_of_the_network_or_link_local)
{
    static const struct {
        const char *range, *gateway;
        bool is_good;
    } cases[] = {
        {"10.9.0.10-10.9.0.20/24", "10.9.0.1", true}, {"10.9.0.0/24", "10.9.1.1", false},
        {"10.9.0.0/24", "10.9.0.255", false},         {"10.9.0.0/24", "fe80::1", false},
        {"10.9.0.0/24", "169.254.0.1", false},        {"2001:db8::/64", "fe80::1", true},
        {"2001:db8::/64", "2001:db9::1", false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct ip_range range = range_of(cases[i].range);
        const struct ip_address gateway = address_of(cases[i].gateway);

        assert_int_equal(ip_range_gateway_fault(&range, &gateway) == NULL, cases[i].is_good);
    }
}
