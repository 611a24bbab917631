/* What passes a card's filter, frame by frame, in the kernel of this machine. */
#include "tests/support/net/port_frames.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

TESTS_HAVE(.before_each = port_world_open, .after_each = port_world_close, .needs_root = true);

/* The cards: with both addresses; with IPv4 only, on an open network; with no address. */
enum { NEVER = 0, BOTH = 1, OPEN4 = 2, BARE = 4, ALWAYS = BOTH | OPEN4 | BARE };
#define ALLOW                                                                                      \
    "tcp/22,tcp/8000-8099@10.9.0.0/24,udp/53,icmp@10.7.0.0/16,icmp@fd07::/16,all@fd09::/16"

#define OWN4 "0a09000a"
#define OTHER4 "0a09000b"
#define GATEWAY4 "0a090001"
#define OWN6 "fd00000000000000000000000000000a"
#define OTHER6 "fd00000000000000000000000000000b"
#define LINK_LOCAL "fe80000000000000000001fffe00000a"
#define LINK_LOCAL_TEXT "fe80::1ff:fe00:a"
#define GROUP_MAC "333300000001"
#define ARP(mac, from, to) "08060001080006040001" mac from "000000000000" to
#define RARP(mac) "80350001080006040003" mac "00000000" mac "00000000"
#define DHCP(from, to, mac)                                                                        \
    from to "002a0000"                                                                             \
            "01010600000000010000000000000000000000000000000000000000" mac
#define ICMP(type) type "00000000000000"
#define SOLICIT(target) ICMP("87") target
#define ADVERT(target) ICMP("88") target
#define OPTIONS(next) next "00010400000000"
#define FIRST_FRAGMENT(next) next "00000100000001"
#define FRAGMENT_AT(offset) "0600" offset "00000001"

#define OUT4(number, hex, ...)                                                                     \
    {                                                                                              \
        FROM_GUEST, .protocol = number, .body = hex, __VA_ARGS__                                   \
    }
#define IN4(number, hex, ...)                                                                      \
    {                                                                                              \
        TO_GUEST, .protocol = number, .body = hex, __VA_ARGS__                                     \
    }
#define OUT6(number, hex, ...) OUT4(number, hex, .is_ip6 = true, __VA_ARGS__)
#define IN6(number, hex, ...) IN4(number, hex, .is_ip6 = true, __VA_ARGS__)
#define OUT_LINK(number, hex) OUT6(number, hex, .from = LINK_LOCAL_TEXT)
#define OUT_RAW(hex, ...)                                                                          \
    {                                                                                              \
        FROM_GUEST, .raw = hex, __VA_ARGS__                                                        \
    }
#define IN_RAW(hex, ...)                                                                           \
    {                                                                                              \
        TO_GUEST, .raw = hex, __VA_ARGS__                                                          \
    }

/* In order: some answer what stands before them. */
static const struct claim {
    const char *what;
    unsigned passes; /* on which cards */
    struct frame_shape shape;
} claims[] = {
    {"out: TCP", ALWAYS, OUT4(6, TCP_SYN("0050"))},
    {"out: another's MAC", NEVER, OUT4(6, TCP_SYN("0050"), .from_mac = NEIGHBOUR_MAC)},
    {"out: a VLAN tag", NEVER, OUT4(6, TCP_SYN("0050"), .has_vlan_tag = true)},
    {"out: a BPDU", NEVER, OUT_RAW("0026424203000000000080", .to_mac = "0180c2000000")},
    {"out: IP to switches", NEVER, OUT4(6, TCP_SYN("0050"), .to_mac = "0180c2000000")},
    {"out: PPPoE", NEVER, OUT_RAW("8863110900000000", .to_mac = EVERY_MAC)},
    {"out: QEMU's announcement", ALWAYS, OUT_RAW(RARP(OWN_MAC), .to_mac = EVERY_MAC)},
    {"out: another's announcement", NEVER, OUT_RAW(RARP(NEIGHBOUR_MAC), .to_mac = EVERY_MAC)},
    {"out: ARP", ALWAYS, OUT_RAW(ARP(OWN_MAC, OWN4, GATEWAY4))},
    {"out: ARP for another's MAC", NEVER, OUT_RAW(ARP(NEIGHBOUR_MAC, OWN4, GATEWAY4))},
    {"out: ARP for another's address", BARE, OUT_RAW(ARP(OWN_MAC, GATEWAY4, OTHER4))},
    {"out: ARP of other sizes", NEVER, OUT_RAW("08060001080002040001" OWN_MAC OWN4 OWN_MAC OWN4)},
    {"out: a probe for its address", ALWAYS, OUT_RAW(ARP(OWN_MAC, "00000000", OWN4))},
    {"out: a probe for another's", BARE, OUT_RAW(ARP(OWN_MAC, "00000000", OTHER4))},
    {"out: another's address", BARE, OUT4(6, TCP_SYN("0050"), .from = "10.9.0.11")},
    {"out: half a header", NEVER, OUT_RAW("0800450000140000000040060000")},
    {"out: a later fragment", ALWAYS, OUT4(17, UDP("0043", "0044"), .fragment = 2)},
    {"out: a fragment into the header", NEVER, OUT4(6, ICMP("00"), .fragment = 1)},
    {"out: UDP", ALWAYS, OUT4(17, UDP("9c41", "007b"))},
    {"out: half of UDP's ports", NEVER, OUT4(17, "9c41")},
    {"out: from a DHCP server", NEVER, OUT4(17, UDP("0043", "9c41"))},
    {"out: to a DHCP client", NEVER, OUT4(17, UDP("9c41", "0044"))},
    {"out: a DHCP request", BARE, OUT4(17, DHCP("0044", "0043", OWN_MAC), .from = "0.0.0.0")},
    {"out: a DHCP renewal", BARE, OUT4(17, DHCP("0044", "0043", OWN_MAC))},
    {"out: DHCP for another", NEVER, OUT4(17, DHCP("0044", "0043", NEIGHBOUR_MAC))},
    {"out: DHCP in fragments", NEVER, OUT4(17, DHCP("0044", "0043", OWN_MAC), .fragment = 0x2000)},
    {"out: ping", ALWAYS, OUT4(1, ICMP("08"))},
    {"out: a redirect", NEVER, OUT4(1, ICMP("05"))},
    {"out: a router's advertisement", NEVER, OUT4(1, ICMP("09"))},
    {"out: an IGMP report", ALWAYS, OUT4(2, ICMP("16"))},
    {"out: an IGMP query", NEVER, OUT4(2, ICMP("11"))},
    {"out: GRE", ALWAYS, OUT4(47, ICMP("00"))},

    {"out6: its address", BOTH | BARE, OUT6(6, TCP_SYN("0050"))},
    {"out6: another's", BARE, OUT6(6, TCP_SYN("0050"), .from = "fd00::b")},
    {"out6: its link-local address", ALWAYS, OUT_LINK(6, TCP_SYN("0050"))},
    {"out6: another link-local one", BARE, OUT6(6, TCP_SYN("0050"), .from = "fe80::1")},
    {"out6: made of its MAC", OPEN4 | BARE, OUT6(6, TCP_SYN("0050"), .from = "fd05::1ff:fe00:a")},
    {"out6: UDP", ALWAYS, OUT_LINK(17, UDP("9c41", "007b"))},
    {"out6: a DHCP request", ALWAYS, OUT_LINK(17, UDP("0222", "0223"))},
    {"out6: from a DHCP server", NEVER, OUT_LINK(17, UDP("0223", "9c41"))},
    {"out6: to a DHCP client", NEVER, OUT_LINK(17, UDP("9c41", "0222"))},
    {"out6: ping", ALWAYS, OUT_LINK(58, ICMP("80"))},
    {"out6: GRE", ALWAYS, OUT_LINK(47, ICMP("00"))},
    {"out6: a router's advertisement", NEVER, OUT_LINK(58, ICMP("86"))},
    {"out6: one behind options", NEVER, OUT_LINK(0, OPTIONS("3c") OPTIONS("3a") ICMP("86"))},
    {"out6: one in a fragment", NEVER, OUT_LINK(44, FIRST_FRAGMENT("3a") ICMP("86"))},
    {"out6: one behind AH", NEVER,
     OUT_LINK(51, "3a01000000000001"
                  "00000001" ICMP("86"))},
    {"out6: a fragment without its type", NEVER, OUT_LINK(44, FIRST_FRAGMENT("3a"))},
    {"out6: options in a fragment", NEVER,
     OUT_LINK(44, FIRST_FRAGMENT("3c") OPTIONS("3a") ICMP("80"))},
    {"out6: a first fragment", ALWAYS, OUT_LINK(44, FIRST_FRAGMENT("3a") ICMP("80"))},
    {"out6: a later fragment", ALWAYS, OUT_LINK(44, "3a00001000000001" ICMP("86"))},
    {"out6: a fragment into the header", NEVER, OUT_LINK(44, FRAGMENT_AT("0008") ICMP("00"))},
    {"out6: a redirect", NEVER, OUT_LINK(58, ICMP("89"))},
    {"out6: a query for listeners", NEVER, OUT_LINK(58, ICMP("82"))},
    {"out6: a multicast router's word", NEVER, OUT_LINK(58, ICMP("97"))},
    {"out6: a listener's report", ALWAYS, OUT6(0, OPTIONS("3a") ICMP("8f"), .from = "::")},
    {"out6: that in a fragment", BARE, OUT6(44, FIRST_FRAGMENT("3a") ICMP("8f"), .from = "::")},
    {"out6: asks for routers", ALWAYS, OUT_LINK(58, ICMP("85"))},
    {"out6: so without an address", ALWAYS, OUT6(58, ICMP("85"), .from = "::")},
    {"out6: so with its MAC", ALWAYS, OUT_LINK(58, ICMP("85") "0101" OWN_MAC)},
    {"out6: so with another's", NEVER, OUT_LINK(58, ICMP("85") "0101" NEIGHBOUR_MAC)},
    {"out6: asks for a neighbour", ALWAYS, OUT_LINK(58, SOLICIT(OTHER6) "0101" OWN_MAC)},
    {"out6: so with another's MAC", NEVER, OUT_LINK(58, SOLICIT(OTHER6) "0101" NEIGHBOUR_MAC)},
    {"out6: so behind options", NEVER, OUT_LINK(60, OPTIONS("3a") ICMP("87") ICMP("00"))},
    {"out6: tests its address", BOTH | BARE, OUT6(58, SOLICIT(OWN6), .from = "::")},
    {"out6: with a nonce", ALWAYS, OUT6(58, SOLICIT(LINK_LOCAL) "0e01" OUTSIDE_MAC, .from = "::")},
    {"out6: tests another's", BARE, OUT6(58, SOLICIT(OTHER6), .from = "::")},
    {"out6: claims its address", BOTH | BARE, OUT_LINK(58, ADVERT(OWN6))},
    {"out6: and its link-local one", ALWAYS, OUT_LINK(58, ADVERT(LINK_LOCAL) "0201" OWN_MAC)},
    {"out6: claims another's", BARE, OUT_LINK(58, ADVERT(OTHER6) "0201" OWN_MAC)},
    {"out6: for another's MAC", NEVER, OUT_LINK(58, ADVERT(LINK_LOCAL) "0201" NEIGHBOUR_MAC)},
    {"out6: for two MACs", NEVER,
     OUT_LINK(58, ADVERT(LINK_LOCAL) "0201" OWN_MAC "0201" OUTSIDE_MAC)},

    {"in: an open port", ALWAYS, IN4(6, TCP_SYN("0016"))},
    {"in: a closed port", NEVER, IN4(6, TCP_SYN("0017"))},
    {"in: a connection that runs", ALWAYS, IN4(6, TCP_ACK("0017"))},
    {"in: the end of a range", ALWAYS, IN4(6, TCP_SYN("1fa3"))},
    {"in: behind the range", NEVER, IN4(6, TCP_SYN("1fa4"))},
    {"in: the range from elsewhere", NEVER, IN4(6, TCP_SYN("1f40"), .from = "10.8.0.1")},
    {"in: a neighbour", OPEN4, IN4(6, TCP_SYN("0017"), .from_mac = NEIGHBOUR_MAC)},
    {"in: a card of another network", NEVER, IN4(6, TCP_SYN("0017"), .from_mac = "02000200000b")},
    {"in: flooded, for another", NEVER, IN4(6, TCP_ACK("0016"), .to_mac = "02000100000c")},
    {"in: flooded ARP", NEVER, IN_RAW(ARP(OUTSIDE_MAC, GATEWAY4, OWN4), .to_mac = "02000100000c")},
    {"in: a VLAN tag", NEVER, IN4(6, TCP_SYN("0016"), .has_vlan_tag = true)},
    {"in: PPPoE", NEVER, IN_RAW("8863110900000000")},
    {"in: a neighbour's announcement", NEVER,
     IN_RAW(RARP(NEIGHBOUR_MAC), .from_mac = NEIGHBOUR_MAC, .to_mac = EVERY_MAC)},
    {"in: broadcast", NEVER, IN4(17, UDP("9c41", "0035"), .to_mac = EVERY_MAC)},
    {"in: a neighbour's broadcast", OPEN4,
     IN4(17, UDP("9c41", "0036"), .from_mac = NEIGHBOUR_MAC, .to_mac = EVERY_MAC)},
    {"in: ARP to it", ALWAYS, IN_RAW(ARP(OUTSIDE_MAC, GATEWAY4, OWN4))},
    {"in: ARP about it", ALWAYS, IN_RAW(ARP(OUTSIDE_MAC, GATEWAY4, OWN4), .to_mac = EVERY_MAC)},
    {"in: ARP about another", BARE,
     IN_RAW(ARP(OUTSIDE_MAC, GATEWAY4, OTHER4), .to_mac = EVERY_MAC)},
    {"in: the gateway moves", ALWAYS,
     IN_RAW(ARP(OUTSIDE_MAC, GATEWAY4, GATEWAY4), .to_mac = EVERY_MAC)},
    {"in: a SYN without its flags", NEVER, IN4(6, "9c40001700000001", .fragment = 0x2000)},
    {"in: the fragment with them", NEVER, IN4(6, ICMP("00"), .fragment = 1)},
    {"in: a later fragment", ALWAYS, IN4(17, ICMP("00"), .fragment = 2)},
    {"in: UDP's answer", ALWAYS, IN4(17, UDP("007b", "9c41"))},
    {"in: that from another port", NEVER, IN4(17, UDP("007c", "9c41"))},
    {"in: that from another host", NEVER, IN4(17, UDP("007b", "9c41"), .from = "10.9.0.2")},
    {"in: an open UDP port", ALWAYS, IN4(17, UDP("9c41", "0035"))},
    {"in: a DHCP answer", ALWAYS, IN4(17, DHCP("0043", "0044", OWN_MAC))},
    {"in: that as broadcast", ALWAYS, IN4(17, DHCP("0043", "0044", OWN_MAC), .to_mac = EVERY_MAC)},
    {"in: that for another", NEVER,
     IN4(17, DHCP("0043", "0044", NEIGHBOUR_MAC), .to_mac = EVERY_MAC)},
    {"in: an IGMP query", ALWAYS, IN4(2, ICMP("11"), .to_mac = "01005e000001")},
    {"in: ping", NEVER, IN4(1, ICMP("08"))},
    {"in: ping that is allowed", ALWAYS, IN4(1, ICMP("08"), .from = "10.7.0.1")},
    {"in: ping's answer", ALWAYS, IN4(1, ICMP("00"))},
    {"in: too big", ALWAYS, IN4(1, ICMP("03"))},
    {"in: a redirect", NEVER, IN4(1, ICMP("05"))},
    {"in: GRE", NEVER, IN4(47, ICMP("00"))},

    {"in6: an open port", ALWAYS, IN6(6, TCP_SYN("0016"))},
    {"in6: a closed port", NEVER, IN6(6, TCP_SYN("0017"))},
    {"in6: that behind options", NEVER, IN6(60, OPTIONS("06") TCP_SYN("0017"))},
    {"in6: a connection that runs", ALWAYS, IN6(6, TCP_ACK("0017"))},
    {"in6: a range for IPv4", NEVER, IN6(6, TCP_SYN("1f40"))},
    {"in6: all is allowed", ALWAYS, IN6(47, ICMP("00"), .from = "fd09::1")},
    {"in6: a neighbour", OPEN4, IN6(6, TCP_SYN("0017"), .from_mac = NEIGHBOUR_MAC)},
    {"in6: options in a fragment", NEVER,
     IN6(44, FIRST_FRAGMENT("3c") OPTIONS("06") TCP_ACK("0017"))},
    {"in6: a fragment into the header", NEVER, IN6(44, FRAGMENT_AT("0008") ICMP("00"))},
    {"in6: a later fragment", ALWAYS, IN6(44, FRAGMENT_AT("0010") ICMP("00"))},
    {"in6: UDP's answer", ALWAYS, IN6(17, UDP("007b", "9c41"))},
    {"in6: that from another port", NEVER, IN6(17, UDP("007c", "9c41"))},
    {"in6: an open UDP port", ALWAYS, IN6(17, UDP("9c41", "0035"))},
    {"in6: a DHCP answer", ALWAYS,
     IN6(17, UDP("0223", "0222"), .from = "fe80::1", .to = LINK_LOCAL_TEXT)},
    {"in6: that from afar", NEVER, IN6(17, UDP("0223", "0222"), .from = "fd08::1")},
    {"in6: ping", NEVER, IN6(58, ICMP("80"))},
    {"in6: ping that is allowed", ALWAYS, IN6(58, ICMP("80"), .from = "fd07::1")},
    {"in6: too big", ALWAYS, IN6(58, ICMP("02"))},
    {"in6: is asked for", BOTH | BARE, IN6(58, SOLICIT(OWN6), .to_mac = GROUP_MAC)},
    {"in6: by its link-local address", ALWAYS, IN6(58, SOLICIT(LINK_LOCAL))},
    {"in6: another is asked for", BARE, IN6(58, SOLICIT(OTHER6), .to_mac = GROUP_MAC)},
    {"in6: a neighbour answers", ALWAYS, IN6(58, ADVERT(OTHER6))},
    {"in6: a router's advertisement", OPEN4 | BARE, IN6(58, ICMP("86"), .to_mac = GROUP_MAC)},
    {"in6: that though ICMP is allowed", OPEN4 | BARE, IN6(58, ICMP("86"), .from = "fd07::1")},
    {"in6: a query for listeners", ALWAYS, IN6(0, OPTIONS("3a") ICMP("82"), .to_mac = GROUP_MAC)},
    {"in6: other multicast", NEVER, IN6(17, UDP("9c41", "0035"), .to_mac = GROUP_MAC)},
};

static struct test_vm *vm_make(struct port_world *world, unsigned kind)
{
    struct guest_card card = kind == BOTH ? test_card_with_ip6(10) : test_card(10);
    struct test_vm *vm;

    card.is_open = kind == OPEN4;
    if (kind == BARE) {
        card.ip4 = (struct card_address){0};
    }
    vm = test_vm_make(&world->nodes[0], card, ALLOW);
    frames_remove_queue(world, test_vm_name(vm, CARD_TAP).text);
    return vm;
}

static unsigned claims_broken(const struct test_vm *vm, int wire, unsigned kind, bool is_told)
{
    unsigned count = 0;

    for (const struct claim *claim = claims; claim < claims + ARRAY_SIZE(claims); claim++) {
        const bool has_passed = frame_passes(vm, wire, &claim->shape);

        if (has_passed != ((claim->passes & kind) != 0)) {
            count++;
            if (is_told) {
                print_error("%s: %s\n", claim->what, has_passed ? "passed" : "did not pass");
            }
        }
    }
    return count;
}

static void claims_hold(struct port_world *world, unsigned kind)
{
    const int wire = frames_wire(world);

    assert_int_equal(claims_broken(vm_make(world, kind), wire, kind, true), 0);
}

TEST(a_card_with_both_addresses_passes_what_it_should)
{
    claims_hold(*state, BOTH);
}

TEST(a_card_with_ip4_on_an_open_network_passes_what_it_should)
{
    claims_hold(*state, OPEN4);
}

TEST(a_card_without_addresses_passes_what_it_should)
{
    claims_hold(*state, BARE);
}

TEST(a_client_of_a_udp_server_is_shut_out_with_its_rule)
{
    const int wire = frames_wire(*state);
    struct test_vm *vm = vm_make(*state, BOTH);

    for (unsigned is_ip6 = 0; is_ip6 < 2; is_ip6++) {
        assert_true(frame_passes(
            vm, wire, &(struct frame_shape)OUT4(17, UDP("0035", "9c41"), .is_ip6 = is_ip6)));
    }
    assert_true(frame_passes(vm, wire, &(struct frame_shape)OUT4(17, UDP("9c41", "007b"))));
    test_vm_allow(vm, "none", 1);
    test_vm_wait_for_allow(vm, 1);
    assert_false(frame_passes(vm, wire, &(struct frame_shape)IN4(17, UDP("9c41", "0035"))));
    assert_false(frame_passes(vm, wire, &(struct frame_shape)IN6(17, UDP("9c41", "0035"))));
    assert_true(frame_passes(vm, wire, &(struct frame_shape)IN4(17, UDP("007b", "9c41"))));
}

/* Returns how many of four frames from and to the private range pass. */
static unsigned private_frames_passed(const struct test_vm *vm, int wire)
{
    static const struct frame_shape shapes[] = {
        OUT4(6, TCP_SYN("0016"), .to = "198.18.0.11"),
        OUT4(6, TCP_SYN("0016"), .from = "198.18.255.10"),
        IN4(6, TCP_SYN("0016"), .to = "198.18.255.10"),
        IN4(6, TCP_SYN("0016"), .from = "198.18.0.11"),
    };
    unsigned count = 0;

    for (size_t i = 0; i < ARRAY_SIZE(shapes); i++) {
        count += frame_passes(vm, wire, &shapes[i]);
    }
    return count;
}

/* A NIC without an address may use any, as after a lease from the operator inside the range. */
static struct test_vm *member_make(struct port_world *world, bool admits_tunnel)
{
    struct guest_card card = test_card(10);
    struct test_vm *vm;

    card.ip4 = (struct card_address){0};
    card.drops_private_range = true;
    card.admits_tunnel = admits_tunnel;
    vm = test_vm_make(&world->nodes[0], card, ALLOW);
    frames_remove_queue(world, test_vm_name(vm, CARD_TAP).text);
    return vm;
}

#define TO_WIREGUARD (&(struct frame_shape)IN4(17, UDP("ca6c", "ca6c")))

TEST(the_private_range_is_nothing_special_for_other_vms)
{
    const int wire = frames_wire(*state);
    const struct test_vm *vm = vm_make(*state, BARE);

    assert_int_equal(private_frames_passed(vm, wire), 4);
    assert_false(frame_passes(vm, wire, TO_WIREGUARD));
}

TEST(the_first_nic_of_a_member_drops_the_private_range_and_admits_wireguard)
{
    const int wire = frames_wire(*state);
    const struct test_vm *vm = member_make(*state, true);

    assert_int_equal(private_frames_passed(vm, wire), 0);
    assert_true(frame_passes(vm, wire, TO_WIREGUARD));
    assert_int_equal(claims_broken(vm, wire, BARE, true), 0);
}

TEST(its_other_nics_drop_both)
{
    const int wire = frames_wire(*state);
    const struct test_vm *vm = member_make(*state, false);

    assert_int_equal(private_frames_passed(vm, wire), 0);
    assert_false(frame_passes(vm, wire, TO_WIREGUARD));
    assert_true(
        frame_passes(vm, wire, &(struct frame_shape)OUT4(6, TCP_SYN("0016"), .to = "198.19.0.1")));
}

TEST(a_guest_with_too_many_udp_peers_still_sends)
{
    const int wire = frames_wire(*state);
    struct test_vm *vm = vm_make(*state, BOTH);
    char body[32];

    for (unsigned port = 1000; port <= 0x4fff; port++) {
        (void)snprintf(body, sizeof body, UDP("9c41", "%04x"), port);
        PORT_WAIT(*state, frame_passes(vm, wire, &(struct frame_shape)OUT4(17, body)));
    }
    assert_true(frame_passes(vm, wire, &(struct frame_shape)IN4(17, UDP("03e8", "9c41"))));
    assert_false(frame_passes(vm, wire, &(struct frame_shape)IN4(17, UDP("4fff", "9c41"))));
}

TEST(the_longest_firewall_is_loaded)
{
    struct port_world *world = *state;
    struct test_vm *vm = test_vm_add(&world->nodes[0], test_card_with_ip6(10));
    char allow[FIREWALL_TEXT_LENGTH_MAX + 1] = "";

    for (unsigned i = 0; i < FIREWALL_RULE_COUNT_MAX; i++) {
        (void)snprintf(allow + strlen(allow), sizeof allow - strlen(allow),
                       "udp/10000-200%02u@fd00:1111:2222:3333:4444:5555:6666:7777/128,", i);
    }
    vm->cards[0].rate = CARD_RATE_MAX;
    test_vm_ask(vm, allow, 0, false);
    test_vm_wait_for_taps(vm);
}

/* Deletes the filter's rule of this number, and says which it was. Those for the mark, for a
 * server's UDP and for the time before a hook has its policy have tests of their own. Those that
 * accept all TCP are shortcuts. */
static bool rule_take_out(const struct test_vm *vm, unsigned number, char *ret_rule, int size)
{
    char command[1024];
    FILE *printed;
    bool is_there;

    (void)snprintf(
        command, sizeof command,
        "table='netdev %s'; nft -a list table $table | awk '$1 == \"chain\" { chain = $2; "
        "next } chain ~ /^(from|to)_guest$/ && $1 == \"drop\" { next } "
        "chain && /# handle/ && !/mark set 0x0|sport 53|tcp accept/ && n++ == %u { "
        "print $NF, chain, $0 }' | while read -r handle chain rule; do "
        "nft \"flush set $table peers4; flush set $table peers6; "
        "delete rule $table $chain handle $handle\" && echo \"$chain ${rule%%#*}\"; done",
        test_vm_name(vm, CARD_FILTER).text, number);
    printed = popen(command, "r");
    assert_non_null(printed);
    is_there = fgets(ret_rule, size, printed);
    assert_int_equal(pclose(printed), 0);
    return is_there;
}

/* ... on at least one kind of card. */
LONG_TEST(without_any_one_rule_a_claim_fails)
{
    struct port_world *world = *state;
    static char needed[1 << 17], spare[1 << 17];
    unsigned spare_count = 0;
    char rule[256];
    int wire;

    wire = frames_wire(world);
    for (unsigned kind = BOTH; kind <= BARE; kind *= 2) {
        struct test_vm *vm = vm_make(world, kind);
        bool is_there = true;

        for (unsigned number = 0; is_there; number++) {
            test_node_freeze_port(vm->node);
            is_there = rule_take_out(vm, number, rule, sizeof rule);
            if (is_there) {
                char *list = claims_broken(vm, wire, kind, false) > 0 ? needed : spare;

                (void)snprintf(list + strlen(list), sizeof needed - strlen(list), "%s", rule);
            }
            assert_int_equal(kill(vm->node->port, SIGCONT), 0);
            test_vm_allow(vm, ALLOW, number + 1);
            test_vm_wait_for_allow(vm, number + 1);
        }
        assert_int_equal(claims_broken(vm, wire, kind, true), 0);
        test_vm_end(vm);
    }
    assert_non_null(strstr(needed, "to_guest"));
    for (char *rest = spare, *line; (line = strsep(&rest, "\n"));) {
        if (!strstr(needed, line)) {
            print_error("no claim needs %s\n", line);
            spare_count++;
        }
    }
    assert_int_equal(spare_count, 0);
}
