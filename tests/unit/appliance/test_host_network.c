/* Which networks a closed host accepts, and the commands that set them up. Real kernels run such
 * commands in tests/system/closed_hosts/host.bats and tests/hosts/closed_hardware.bats. */
#include "appliance/host/nic_survey.h"
#include "tests/support/base/test.h"

#include <stdio.h>
#include <string.h>

#define ADDRESS "addresses 192.0.2.5/24;"
#define NICS "nics nic0=02:00:00:00:00:0a;nics nic1=02-00-00-00-00-0B;"

struct planned {
    enum status status;
    struct setting_fault fault;
    struct host_network network;
    enum status review;
};

/* `text` is "KEY VALUE;KEY VALUE;...". */
static struct planned plan(const char *text)
{
    OWN(writer) struct writer record = writer_new(HOST_SETTINGS_SIZE_MAX);
    struct host_settings settings;
    struct planned planned;
    char copy[1024], *rest = copy;

    (void)snprintf(copy, sizeof copy, "%s", text);
    host_settings_write(&record, SETTING_NAME, view_string("h"));
    host_settings_write(&record, SETTING_OPERATORS, digest_view(&(struct digest){{1}}));
    for (char *value; (value = strsep(&rest, ";")) && *value;) {
        const char *key = strsep(&value, " ");
        enum host_setting setting = 0;

        while (strcmp(setting_rule_of(setting)->name, key) != 0) {
            setting++;
        }
        host_settings_write(&record, setting, view_string(value));
    }
    planned.status = host_settings_parse((struct view){record.data, record.size}, IMAGE_NODE,
                                         &settings, &planned.fault);
    if (planned.status == STATUS_OK) {
        assert_ok(host_network_plan(&settings, &planned.network, &planned.fault));
        planned.review = host_network_review(&settings, &planned.fault);
    }
    return planned;
}

static void assert_text(struct writer *text, const char *part, bool is_wanted)
{
    if (view_contains((struct view){text->data, text->size}, part) != is_wanted) {
        fail_msg("\"%s\" in:\n%.*s", part, (int)text->size, (const char *)text->data);
    }
}

static void assert_renders(const char *configuration, const char *part)
{
    const struct planned planned = plan(configuration);
    OWN(writer) struct writer text = writer_new(1 << 16);

    assert_ok(planned.status);
    host_network_write(&planned.network, &text);
    assert_text(&text, part, true);
}

TEST(a_network_that_cannot_work_is_refused_with_its_cause)
{
    static const char *const cases[][2] = {
        {"addresses bond0=192.0.2.5/24;", "add bond0 to bonds"},
        {"addresses nic0.7=192.0.2.5/24;", "add nic0 to nics"},
        {ADDRESS "networks lan=br0;", "add br0 to bridges"},
        {ADDRESS "bonds bond0=lacp:eth0+eth1;", "bond's member, where an address does not work"},
        {ADDRESS "bridges br0=eth0;", "bridge's port"},
        {ADDRESS "bonds bond0=eth1+eth2;", "is not like bond0=lacp:"},
        {ADDRESS "bonds bond0=lacp:eth1+;", "is not like"},
        {ADDRESS "bonds bond0=lacp:bond0;", "is not like"},
        {ADDRESS "bonds bond0=lacp:eth1+eth1;", "eth1 already belongs to bond0"},
        {ADDRESS "bonds bond0=lacp:eth1;bonds bond1=lacp:eth1;", "eth1 already belongs to bond0"},
        {ADDRESS "bonds bond0=lacp:eth1;bridges br0=eth1;", "eth1 already belongs to bond0"},
        {ADDRESS "bonds bond0=lacp:eth1;bridges br0=eth1.7;", "put that VLAN on bond0"},
        {ADDRESS "bonds bond0=lacp:eth1+eth2+eth3+eth4+eth5+eth6+eth7+eth8+eth9;", "more than 8"},
        {ADDRESS "bridges br0=bond-too-long.1000;", "is not like"},
        {ADDRESS NICS "nics nic2=02:00:00:00:00:0A;", "02:00:00:00:00:0a is given twice"},
        {ADDRESS NICS "nics nic0=02:00:00:00:00:0c;", "nic0 is given twice"},
        {ADDRESS "nics nic0=02:00:00:00:00;", "is not like"},
        {ADDRESS "mtus eth1=9000;", "eth1 is not used"},
        {ADDRESS "bonds bond0=lacp:eth1;mtus eth1=9000;", "gets the MTU of its bond"},
        {ADDRESS "bridges br0=eth0.7;mtus br0=9000;mtus eth0.7=9000;", "add eth0=9000"},
        {ADDRESS "gateway 192.0.3.1;", "write 192.0.3.1%eth0"},
        {ADDRESS "gateway 192.0.3.1%eth1;", "eth1 has none of the addresses"},
        {ADDRESS "gateway 192.0.2.1;routes 0.0.0.0/0=192.0.2.2;", "two routes"},
        {ADDRESS "routes 10.0.0.1/8=192.0.2.1;", "is not like"},
        {ADDRESS "routes 10.0.0.0/8=fe80::1;", "of one family"},
        {"addresses dhcp;addresses eth1=dhcp;", "only one address"},
        {ADDRESS "mirror A;", "two different drives"},
        {ADDRESS "mirror A;mirror a;", "two different drives"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct planned planned = plan(cases[i][0]);

        if (planned.status == STATUS_OK || !strstr(planned.fault.text, cases[i][1])) {
            fail_msg("%s: %s", cases[i][0],
                     planned.status == STATUS_OK ? "accepted" : planned.fault.text);
        }
    }
}

TEST(a_mistyped_address_fails_the_review_but_a_host_that_has_it_still_boots)
{
    static const char *const cases[][2] = {
        {"addresses 192.0.2.0/24;", "192.0.2.0/24 is the network's own"},
        {"addresses 192.0.2.127/25;", "or broadcast address"},
        {ADDRESS "gateway 192.0.2.5;", "192.0.2.5 cannot be the gateway"},
        {ADDRESS "gateway 192.0.2.255;", "192.0.2.255 cannot be the gateway"},
        {ADDRESS "routes 10.0.0.0/8=192.0.2.0;", "192.0.2.0 cannot be the gateway"},
        {"addresses 2001:db8::5/64;gateway6 2001:db8::5;", "cannot be the gateway"},
        {"addresses 192.0.2.255/23;gateway 192.0.3.0;", NULL},
        {"addresses 192.0.2.0/31;gateway 192.0.2.1;", NULL},
        {"addresses 192.0.2.255/32;gateway 192.0.2.0;", NULL},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct planned planned = plan(cases[i][0]);

        assert_ok(planned.status);
        assert_int_equal(planned.review == STATUS_OK, !cases[i][1]);
        assert_true(!cases[i][1] || strstr(planned.fault.text, cases[i][1]));
    }
}

TEST(a_bond_takes_its_nics_while_they_are_down_and_a_vlan_keeps_the_usual_mtu)
{
    assert_renders(NICS "bonds bond0=active-backup:nic0+nic1;nic bond0.7;" ADDRESS
                        "mtus bond0=9000;",
                   "link set dev nic1 addrgenmode none\n"
                   "link add name bond0 address 02:00:00:00:00:0a type bond miimon 100 mode "
                   "active-backup\n"
                   "link set dev nic0 master bond0\n"
                   "link set dev nic1 master bond0\n"
                   "link set dev bond0 addrgenmode none\n"
                   "link set dev bond0 mtu 9000\n"
                   "link set dev bond0 up\n"
                   "link add link bond0 name bond0.7 type vlan id 7\n"
                   "link set dev bond0.7 mtu 1500\n");
}

TEST(a_gateway_is_placed_on_the_link_only_where_that_is_meant)
{
    assert_renders(ADDRESS "gateway 192.0.2.1;", "0.0.0.0/0 via 192.0.2.1\n");
    assert_renders(ADDRESS "gateway 192.0.2.1%eth0;", "via 192.0.2.1 dev eth0\n");
    assert_renders(ADDRESS "gateway 10.0.0.1%eth0;", "via 10.0.0.1 dev eth0 onlink\n");
    assert_renders(ADDRESS "addresses eth1=10.9.9.9/32;gateway 10.0.0.1;", "dev eth1 onlink\n");
    assert_renders("addresses 2001:db8::5/64;gateway6 fe80::1;", "::/0 via fe80::1 dev eth0\n");
}

TEST(the_bridges_of_guests_come_after_the_hosts_own_addresses)
{
    assert_renders(ADDRESS "bridges br0=eth1;gateway 192.0.2.1;",
                   "via 192.0.2.1\nlink set dev eth1 addrgenmode none\n");
}

TEST(a_lease_replaces_the_previous_one_and_yields_to_a_configured_gateway)
{
    const struct dhcp_lease old = {{10, 0, 0, 5}, {10, 0, 0, 1}, .prefix_length = 24};
    const struct dhcp_lease lease = {{10, 0, 0, 6}, {10, 0, 0, 1}, {{0}}, 24, 600};
    const struct planned plain = plan("addresses dhcp;");
    const struct planned routed = plan("addresses dhcp;gateway 10.0.0.2;");
    OWN(writer) struct writer moved = writer_new(1 << 16);
    OWN(writer) struct writer renewed = writer_new(1 << 16);

    host_network_write_lease(&plain.network, &old, &lease, &moved);
    assert_text(&moved,
                "address flush dev eth0 to 10.0.0.5/24 dynamic\n"
                "address replace 10.0.0.6/24 dev eth0 valid_lft 600 preferred_lft 600\n"
                "route replace 0.0.0.0/0 via 10.0.0.1 dev eth0 onlink\n",
                true);
    host_network_write_lease(&routed.network, &lease, &lease, &renewed);
    assert_text(&renewed, "flush", false);
    assert_text(&renewed, "via 10.0.0.1", false);
    assert_text(&renewed, "via 10.0.0.2", true);
}

TEST(a_bond_is_weak_with_one_link_and_down_with_none)
{
    const struct planned planned = plan(NICS "bonds bond0=lacp:nic0+nic1;nic bond0;" ADDRESS);
    struct nic_survey survey = {
        2,
        {{"eth0", {2, 0, 0, 0, 0, 11}, NIC_UP, 0}, {"eth1", {2, 0, 0, 0, 0, 10}, NIC_NO_LACP, 0}}};
    struct nic_findings findings = nic_survey_judge(&survey, &planned.network);

    assert_string_equal(findings.mismatch, "");
    assert_string_equal(findings.outage, "");
    assert_non_null(strstr(findings.weakness, "eth1 (02:00:00:00:00:0a) gets no LACP"));
    survey.nics[0].link = survey.nics[1].link = NIC_NO_LINK;
    findings = nic_survey_judge(&survey, &planned.network);
    assert_non_null(strstr(findings.outage, "has no link"));
}

TEST(a_nic_that_is_missing_or_has_two_names_is_found)
{
    const struct planned twice = plan(NICS ADDRESS "bridges br0=nic0;");
    const struct planned missing = plan(NICS "nic nic1;" ADDRESS);
    const struct nic_survey survey = {1, {{"eth0", {2, 0, 0, 0, 0, 10}, NIC_UP, 0}}};

    assert_string_equal(nic_survey_judge(&survey, &twice.network).mismatch,
                        "eth0 and nic0 are the same NIC");
    assert_non_null(strstr(nic_survey_judge(&survey, &missing.network).mismatch, "MAC of nic1"));
}
