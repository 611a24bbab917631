/*
 * Chains go to each other and return only to the hook, which drops a frame that no rule accepts.
 * A match fails where its field lies beyond the frame's end. Therefore what follows a `drop` never
 * accepts a frame on which that rule could not be tried.
 *
 * Ethernet fields are given by offset: for `ether` nft asks for the device that a frame came from,
 * and the host's own frames have none. Protocols are given by number, since their names are in a
 * file.
 */
#include "nodeagent/helpers/port/card_rules.h"

#include "lib/base/text.h"
#include "lib/protocol/net/private_network.h"

#define ETHER_TO "@ll,0,48"
#define ETHER_FROM "@ll,48,48"
#define IS_IP4 "@ll,96,16 0x0800"
#define IS_ARP "@ll,96,16 0x0806"
#define IS_RARP "@ll,96,16 0x8035"
#define IS_IP6 "@ll,96,16 0x86dd"
#define IS_TCP "meta l4proto 6"
#define IS_UDP "meta l4proto 17"
#define IS_IGMP "meta l4proto 2"
#define IGMP_QUERY "0x11"
#define ARP_SENDER_MAC "@nh,64,48"
#define ARP_SENDER_IP "@nh,112,32"
#define ARP_TARGET_IP "@nh,192,32"
#define DHCP_CLIENT_MAC "@th,288,48"
#define ND_FIRST_OPTION "@th,192"
/* Between the filter and the guard; nothing else ever sees it. */
#define PASSED "0x74636370"

/* A second fragment at offset 8 could rewrite the header that was checked, and so could any
 * fragment where more headers follow that of the fragment. */
#define ODD_FRAGMENTS4 "ip frag-off & 0x1fff == 1 drop\n"
#define ODD_FRAGMENTS6 "frag frag-off 1 drop\nfrag nexthdr { 0, 43, 44, 51, 60 } drop\n"
/* They have no ports, and are of no use without the first. */
#define LATER_FRAGMENTS4 "ip frag-off & 0x1fff != 0 accept\n"
#define LATER_FRAGMENTS6 "frag frag-off != 0 accept\n"

enum {
    UDP_PEER_COUNT_MAX = 16384, /* of a card and a family */
    UDP_PEER_TIMEOUT_S = 180,
    EPHEMERAL_PORT_FIRST = 32768,
    IP4_SOURCE_AT = 96,       /* bits */
    IP4_DESTINATION_AT = 128, /* bits */
    IP6_SOURCE_AT = 64,       /* bits */
    ND_TARGET_AT = 64,        /* bits */
    INTERFACE_ID_SIZE = 8,
};

struct family {
    size_t address_size;
    int version;
    const char *header, *address_type, *icmp;
};
static const struct family ip4 = {IP4_SIZE, 4, "ip", "ipv4_addr", "1"};
static const struct family ip6 = {IP6_SIZE, 6, "ip6", "ipv6_addr", "58"};

struct rules {
    struct writer *text;
    const struct guest_card *card;
    const struct firewall *firewall;
    struct card_name tap;
    char mac[HEX_SIZE(MAC_SIZE)];
    char own4[HEX_SIZE(IP4_SIZE)]; /* "": the coordinator gave none */
};

#define ADD(rules, ...) writer_format((rules)->text, __VA_ARGS__)

static void add_hook(const struct rules *rules, const char *name, const char *hook, int priority,
                     const char *policy)
{
    ADD(rules, "chain %s {\ntype filter hook %s device \"%s\" priority %d; policy %s;\n", name,
        hook, rules->tap.text, priority, policy);
}

/* These packets may travel only inside the tunnel. If a route or a missing module sends them to a
 * NIC, they get no further. */
static void add_private_range(const struct rules *rules)
{
    const struct ip_prefix range = PRIVATE_RANGE;
    char prefix[HEX_SIZE(PRIVATE_PREFIX_LENGTH / 8)];

    hex_encode((struct view){range.address.bytes, PRIVATE_PREFIX_LENGTH / 8}, prefix);
    ADD(rules, IS_IP4 " @nh,%d,%d 0x%s drop\n", IP4_SOURCE_AT, range.length, prefix);
    ADD(rules, IS_IP4 " @nh,%d,%d 0x%s drop\n", IP4_DESTINATION_AT, range.length, prefix);
}

/* The policy alone would not do: when the kernel creates a chain, its rules take effect before its
 * policy does. In between, frames that no rule accepts would get the mark and pass. */
static void add_filter_hook(const struct rules *rules, const char *name, const char *hook,
                            const char *first_chain)
{
    add_hook(rules, name, hook, -502, "drop");
    if (rules->card->drops_private_range) {
        add_private_range(rules);
    }
    ADD(rules, "meta mark set " PASSED "\njump %s\ndrop\n}\n", first_chain);
}

/* The rule `before`, "this field is an IPv6 address of the card's", `verdict`. Where the
 * coordinator gave only IPv4, those are its addresses that end as no other card's can; where it
 * gave nothing, all are. */
static void add_if_own6(const struct rules *rules, const char *before, const char *base,
                        unsigned offset, const char *verdict)
{
    const struct guest_card *card = rules->card;
    const uint8_t *mac = card->mac;
    const uint8_t eui64[INTERFACE_ID_SIZE] = {mac[0] ^ 2, mac[1], mac[2], 0xff,
                                              0xfe,       mac[3], mac[4], mac[5]};
    char id[HEX_SIZE(INTERFACE_ID_SIZE)], own[HEX_SIZE(IP6_SIZE)];

    hex_encode(VIEW_OF_ARRAY(eui64), id);
    hex_encode(ip_address_view(&card->ip6.own.address), own);
    if (own[0]) {
        ADD(rules, "%s %s,%u,128 0x%s %s\n", before, base, offset, own, verdict);
        ADD(rules, "%s %s,%u,128 0xfe80000000000000%s %s\n", before, base, offset, id, verdict);
    } else if (rules->own4[0]) {
        ADD(rules, "%s %s,%u,64 0x%s %s\n", before, base, offset + 64, id, verdict);
    } else {
        ADD(rules, "%s %s\n", before, verdict);
    }
}

static bool rule_is_for(const struct firewall_rule *rule, const struct family *family)
{
    return rule->source.address.size == 0 || rule->source.address.size == family->address_size;
}

/* `own` and `peer` are the letters of the guest's and the other side's fields: 's' or 'd'. */
static void add_firewall_rule(const struct rules *rules, const struct firewall_rule *rule,
                              const struct family *family, char own, char peer)
{
    if (rule->source.address.size > 0) {
        ADD(rules, "%s %caddr %s ", family->header, peer, ip_prefix_show(&rule->source).text);
    }
    switch (rule->protocol) {
    case FIREWALL_TCP:
    case FIREWALL_UDP:
        ADD(rules, "%s %cport %u", rule->protocol == FIREWALL_TCP ? "tcp" : "udp", own,
            rule->port_first);
        if (rule->port_last != rule->port_first) {
            ADD(rules, "-%u", rule->port_last);
        }
        break;
    case FIREWALL_ICMP:
        ADD(rules, "meta l4proto %s", family->icmp);
        break;
    case FIREWALL_ALL:
        break;
    }
    ADD(rules, " accept\n");
}

/* --- from the guest; TCP is accepted early only because most frames are TCP --- */

/* The end of a chain for UDP. What a server answers is not remembered: its clients would fill the
 * set, and stay in after their rule is gone. */
static void add_udp_memory(const struct rules *rules, const struct family *family)
{
    for (unsigned i = 0; i < rules->firewall->rule_count; i++) {
        const struct firewall_rule *rule = &rules->firewall->rules[i];

        if (rule->protocol == FIREWALL_UDP && rule->port_last < EPHEMERAL_PORT_FIRST &&
            rule_is_for(rule, family)) {
            add_firewall_rule(rules, rule, family, 's', 'd');
        }
    }
    ADD(rules, "update @peers%d { %s daddr . udp dport . udp sport }\n", family->version,
        family->header);
    ADD(rules, "udp dport != 0 accept\n}\n");
}

static void add_from_ip4(const struct rules *rules)
{
    ADD(rules, "chain from_udp4 {\n");
    if (!rules->own4[0]) {
        ADD(rules,
            "udp sport 68 udp dport 67 ip frag-off & 0x3fff == 0 " DHCP_CLIENT_MAC " 0x%s accept\n",
            rules->mac);
    }
    ADD(rules, "udp sport 67 drop\nudp dport 67-68 drop\n");
    add_udp_memory(rules, &ip4);

    ADD(rules, "chain from_ip4 {\n" ODD_FRAGMENTS4 LATER_FRAGMENTS4);
    ADD(rules, IS_TCP " accept\n" IS_UDP " goto from_udp4\n");
    ADD(rules, "icmp type != { redirect, router-advertisement } accept\n");
    ADD(rules, IS_IGMP " @th,0,8 != " IGMP_QUERY " accept\n");
    ADD(rules, "meta l4proto != { 1, 2 } accept\n}\n");

    ADD(rules, "chain from_arp {\n");
    if (rules->own4[0]) {
        ADD(rules, ARP_SENDER_IP " 0x%s accept\n", rules->own4);
        ADD(rules, ARP_SENDER_IP " 0 " ARP_TARGET_IP " 0x%s accept\n}\n", rules->own4);
    } else {
        ADD(rules, "accept\n}\n");
    }
}

static void add_from_ip6(const struct rules *rules)
{
    ADD(rules, "chain from_udp6 {\nudp sport 547 drop\nudp dport 546 drop\n");
    add_udp_memory(rules, &ip6);

    /* No option, or one: its own MAC, or a nonce. */
    ADD(rules, "chain from_nd {\nip6 nexthdr != 58 drop\nip6 length 24 accept\n");
    ADD(rules, "ip6 length 32 " ND_FIRST_OPTION ",64 0x0101%s accept\n", rules->mac);
    ADD(rules, "ip6 length 32 " ND_FIRST_OPTION ",64 0x0201%s accept\n", rules->mac);
    ADD(rules, "ip6 length 32 " ND_FIRST_OPTION ",16 0x0e01 accept\n}\n");

    /* 130: a query for listeners; 133 to 137: neighbour discovery; 151: "I route multicast". */
    ADD(rules, "chain from_own6 {\n" LATER_FRAGMENTS6);
    ADD(rules, IS_TCP " accept\n" IS_UDP " goto from_udp6\n");
    ADD(rules, "icmpv6 type != { 130, 133, 134, 135, 136, 137, 151 } accept\n");
    ADD(rules, "icmpv6 type nd-neighbor-solicit goto from_nd\n");
    add_if_own6(rules, "icmpv6 type nd-neighbor-advert", "@th", ND_TARGET_AT, "goto from_nd");
    ADD(rules, "icmpv6 type nd-router-solicit ip6 length 8 accept\n");
    ADD(rules, "icmpv6 type nd-router-solicit ip6 length 16 @th,64,64 0x0101%s accept\n",
        rules->mac);
    /* Behind an authentication header (51) the kernel does not look. */
    ADD(rules, "meta l4proto != { 51, 58 } accept\n}\n");

    ADD(rules, "chain from_ip6 {\n" ODD_FRAGMENTS6);
    add_if_own6(rules, "", "@nh", IP6_SOURCE_AT, "goto from_own6");
    if (!rules->own4[0] && rules->card->ip6.own.address.size == 0) {
        ADD(rules, "}\n");
        return;
    }
    /* Before it has an address: the test for a duplicate, and what it listens to. */
    ADD(rules, "exthdr frag exists drop\n");
    add_if_own6(rules, "ip6 saddr :: icmpv6 type nd-neighbor-solicit", "@th", ND_TARGET_AT,
                "goto from_nd");
    ADD(rules, "ip6 saddr :: icmpv6 type nd-router-solicit ip6 length 8 accept\n");
    ADD(rules, "ip6 saddr { ::, fe80::/10 } icmpv6 type { 131, 132, 143 } accept\n}\n");
}

static void add_from_guest(const struct rules *rules)
{
    add_from_ip4(rules);
    add_from_ip6(rules);
    ADD(rules, "chain from_any {\n" ETHER_FROM " != 0x%s drop\n", rules->mac);
    /* Addresses at which bridges and switches themselves listen. */
    ADD(rules, "@ll,0,40 0x0180c20000 drop\n");
    ADD(rules, IS_IP4 " %s%s goto from_ip4\n", rules->own4[0] ? "@nh,96,32 0x" : "", rules->own4);
    ADD(rules, IS_IP6 " goto from_ip6\n");
    ADD(rules, IS_ARP " @nh,0,48 0x000108000604 " ARP_SENDER_MAC " 0x%s goto from_arp\n",
        rules->mac);
    /* How QEMU tells the switches where a guest has moved to. */
    ADD(rules, IS_RARP " @nh,0,64 0x0001080006040003 " ARP_SENDER_MAC " 0x%s accept\n}\n",
        rules->mac);
    add_filter_hook(rules, "from_guest", "ingress", "from_any");
}

/* --- to the guest --- */

static void add_if_open(const struct rules *rules)
{
    if (rules->card->is_open) {
        ADD(rules, "@ll,48,%d 0x%.*s accept\n", 8 * CARD_MAC_NETWORK_SIZE,
            2 * CARD_MAC_NETWORK_SIZE, rules->mac);
    }
}

/* The end of a chain for what is sent to the card's own MAC. */
static void add_firewall(const struct rules *rules, const struct family *family)
{
    ADD(rules, "%s saddr . udp sport . udp dport @peers%d accept\n", family->header,
        family->version);
    for (unsigned i = 0; i < rules->firewall->rule_count; i++) {
        if (rule_is_for(&rules->firewall->rules[i], family)) {
            add_firewall_rule(rules, &rules->firewall->rules[i], family, 'd', 's');
        }
    }
    ADD(rules, "}\n");
}

/* What a guest needs whatever its firewall says, sent to it alone or to a group. */
static void add_needs(const struct rules *rules)
{
    ADD(rules, "chain needs4 {\n");
    ADD(rules, "udp sport 67 udp dport 68 " DHCP_CLIENT_MAC " 0x%s accept\n", rules->mac);
    ADD(rules, IS_IGMP " @th,0,8 " IGMP_QUERY " accept\n}\n");

    ADD(rules, "chain needs6 {\n");
    add_if_own6(rules, "icmpv6 type nd-neighbor-solicit", "@th", ND_TARGET_AT, "accept");
    ADD(rules, "icmpv6 type { mld-listener-query, nd-neighbor-advert } accept\n");
    /* With a gateway from the coordinator it would only make addresses that it may not use. */
    ADD(rules, "icmpv6 type nd-router-advert %s\n",
        rules->card->ip6.gateway.size ? "drop" : "accept");
    ADD(rules, "ip6 daddr fe80::/10 udp sport 547 udp dport 546 accept\n}\n");
}

static void add_to_card(const struct rules *rules)
{
    /* No TCP connection begins without a segment that has SYN alone. */
    const char *const begun = "tcp flags & (syn | ack) != syn accept\n";

    ADD(rules, "chain to_ip4 {\n");
    add_if_open(rules);
    ADD(rules, ODD_FRAGMENTS4 LATER_FRAGMENTS4 "%sjump needs4\n", begun);
    ADD(rules, "icmp type { echo-reply, destination-unreachable, time-exceeded, "
               "parameter-problem } accept\n");
    if (rules->card->admits_tunnel) {
        ADD(rules, "udp dport %d accept\n", PRIVATE_UDP_PORT);
    }
    add_firewall(rules, &ip4);

    ADD(rules, "chain to_ip6 {\n");
    add_if_open(rules);
    ADD(rules, ODD_FRAGMENTS6 LATER_FRAGMENTS6 "%sjump needs6\n", begun);
    ADD(rules, "icmpv6 type { echo-reply, destination-unreachable, packet-too-big, time-exceeded, "
               "parameter-problem } accept\n");
    add_firewall(rules, &ip6);

    ADD(rules, "chain to_card {\n" IS_IP4 " goto to_ip4\n" IS_IP6 " goto to_ip6\n");
    ADD(rules, IS_ARP " accept\n}\n");
}

static void add_to_group(const struct rules *rules)
{
    char gateway[HEX_SIZE(IP4_SIZE)];

    ADD(rules, "chain to_group {\n@ll,96,16 != { 0x0800, 0x0806, 0x86dd } drop\n");
    add_if_open(rules);
    ADD(rules, IS_ARP " %s%s accept\n", rules->own4[0] ? ARP_TARGET_IP " 0x" : "", rules->own4);
    /* A router that takes over announces itself so. */
    hex_encode(ip_address_view(&rules->card->ip4.gateway), gateway);
    if (gateway[0]) {
        ADD(rules, IS_ARP " " ARP_SENDER_IP " 0x%s " ARP_TARGET_IP " 0x%s accept\n", gateway,
            gateway);
    }
    ADD(rules, IS_IP4 " ip frag-off & 0x3fff == 0 goto needs4\n");
    ADD(rules, IS_IP6 " exthdr frag missing goto needs6\n}\n");
}

static void add_to_guest(const struct rules *rules)
{
    add_needs(rules);
    add_to_card(rules);
    add_to_group(rules);
    ADD(rules, "chain to_any {\n" ETHER_TO " 0x%s goto to_card\n", rules->mac);
    ADD(rules, "@ll,0,8 & 1 == 1 goto to_group\n}\n");
    add_filter_hook(rules, "to_guest", "egress", "to_any");
}

/* --- the tables --- */

static void add_peers(const struct rules *rules, const struct family *family)
{
    ADD(rules,
        "set peers%d {\ntype %s . inet_service . inet_service; flags dynamic, timeout; "
        "timeout %ds; size %d;\n}\n",
        family->version, family->address_type, UDP_PEER_TIMEOUT_S, UDP_PEER_COUNT_MAX);
}

/* `nft flush ruleset` spares a table that has an owner. While the filter is gone, this one lets
 * nothing pass. */
static void add_guard(const struct rules *rules, const char *table)
{
    ADD(rules, "table netdev %s {\nflags owner;\n}\nflush table netdev %s\n", table, table);
    ADD(rules, "table netdev %s {\nflags owner;\n", table);
    add_hook(rules, "from_guest", "ingress", -501, "drop");
    ADD(rules, "meta mark " PASSED " accept\n}\n");
    add_hook(rules, "to_guest", "egress", -501, "drop");
    ADD(rules, "meta mark " PASSED " accept\n}\n}\n");
}

void card_rules_write(struct writer *text, const struct card_id *id, const struct guest_card *card,
                      const struct firewall *firewall)
{
    const struct card_name table = card_name(id, CARD_FILTER);
    struct rules rules = {text, card, firewall, card_name(id, CARD_TAP), "", ""};

    hex_encode(VIEW_OF_ARRAY(card->mac), rules.mac);
    hex_encode(ip_address_view(&card->ip4.own.address), rules.own4);

    ADD(&rules, "add table netdev %s\nflush table netdev %s\n", table.text, table.text);
    ADD(&rules, "table netdev %s {\n", table.text);
    add_peers(&rules, &ip4);
    add_peers(&rules, &ip6);
    add_from_guest(&rules);
    add_to_guest(&rules);
    add_hook(&rules, "passed", "ingress", -500, "accept");
    ADD(&rules, "meta mark set 0\n");
    /* Not by tc's mirred, whose frames would never come to the filter. */
    if (card->rate > 0) {
        ADD(&rules, "fwd to \"%s\"\n", card_name(id, CARD_IFB).text);
    }
    ADD(&rules, "}\n}\n");
    add_guard(&rules, card_name(id, CARD_GUARD).text);
}
