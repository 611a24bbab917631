#include "tests/support/base/test.h"

#include "lib/base/net/firewall.h"

#include <stdio.h>
#include <string.h>

static struct firewall firewall_of(const char *text)
{
    struct firewall firewall;

    assert_ok(firewall_parse(text, &firewall, NULL));
    return firewall;
}

TEST(a_wrong_rule_is_refused_and_named)
{
    static const char *const cases[][2] = {
        {"", "no rule"},
        {",", "no rule"},
        {"22", "22: a rule is"},
        {"tcp/22,ssh", "ssh: a rule is"},
        {"tcp/22,none", "none: a rule is"},
        {"tcp", "needs a port"},
        {"tcp/0", "needs a port"},
        {"tcp/65536", "needs a port"},
        {"tcp/4294967318", "needs a port"},
        {"udp/9-8", "needs a port"},
        {"tcp/22x", "only @"},
        {"icmp/8", "only @"},
        {"tcp/22@", "behind @"},
        {"all@example.org", "behind @"},
        {"tcp/22\nudp/1", "character"},
    };
    struct firewall firewall;
    struct refusal refusal;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_refused(firewall_parse(cases[i][0], &firewall, &refusal), refusal,
                       REFUSAL_MALFORMED);
        assert_non_null(strstr(refusal.detail, cases[i][1]));
    }
}

TEST(the_longest_rules_fit_and_one_more_is_refused)
{
    char text[FIREWALL_TEXT_LENGTH_MAX + 1] = "";
    struct firewall firewall;
    struct refusal refusal;

    for (unsigned i = 0; i < FIREWALL_RULE_COUNT_MAX; i++) {
        (void)snprintf(text + strlen(text), sizeof text - strlen(text),
                       "%stcp/%u-65535@ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff/128", i ? "," : "",
                       60000 + i);
    }
    firewall = firewall_of(text);
    assert_string_equal(firewall_show(&firewall).text, text);
    strcat(text, ",icmp");
    assert_refused(firewall_parse(text, &firewall, &refusal), refusal, REFUSAL_MALFORMED);
}

TEST(rules_have_one_text_however_they_are_typed)
{
    const struct firewall rules =
        firewall_of("TCP/22, udp/53-53;tcp/22 ICMP,tcp/80-81@10.1.2.3/8,all@2001:DB8::1,");
    const struct firewall none = firewall_of("None");

    assert_string_equal(firewall_show(&rules).text,
                        "tcp/22,udp/53,icmp,tcp/80-81@10.0.0.0/8,all@2001:db8::1/128");
    assert_string_equal(firewall_show(&none).text, "none");
}

TEST(a_port_is_open_by_its_range_or_by_all)
{
    const struct firewall range = firewall_of("udp/23,tcp/20-22"), all = firewall_of("all");

    assert_true(firewall_opens_tcp(&range, 22));
    assert_false(firewall_opens_tcp(&range, 23));
    assert_true(firewall_opens_tcp(&all, 23));
}
