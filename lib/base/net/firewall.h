/*
 * Who reaches a VM from outside. What no rule lets in stays out; answers to what the guest began
 * always come in. Messages and the replicated state carry the text. Pure.
 *
 *     tcp/22,tcp/8000-8099@10.0.0.0/8,udp/53,icmp,all@2001:db8::/32        none
 */
#ifndef TCCP_BASE_FIREWALL_H
#define TCCP_BASE_FIREWALL_H

#include "lib/base/net/ip.h"
#include "lib/base/refusal.h"

enum { FIREWALL_RULE_COUNT_MAX = 32, FIREWALL_TEXT_LENGTH_MAX = 2047 };
/* Unless the owner says otherwise. */
#define FIREWALL_DEFAULT "tcp/22"

enum firewall_protocol { FIREWALL_TCP, FIREWALL_UDP, FIREWALL_ICMP, FIREWALL_ALL };

struct firewall_rule {
    enum firewall_protocol protocol;
    uint16_t port_first, port_last; /* TCP and UDP: from 1; else 0 */
    struct ip_prefix source;        /* no bit set behind its length; without an address: anybody */
};

struct firewall {
    unsigned rule_count;
    struct firewall_rule rules[FIREWALL_RULE_COUNT_MAX];
};

/* Takes either case, and commas, semicolons or spaces between rules. A rule that stands twice
 * counts once. REFUSAL_MALFORMED, with a sentence for who typed it. */
WARN_UNUSED enum status firewall_parse(const char *text, struct firewall *ret_firewall,
                                       struct refusal *ret_refusal);

/* The one text of these rules, in their order; "none" where there are none. */
struct firewall_text {
    char text[FIREWALL_TEXT_LENGTH_MAX + 1];
};
struct firewall_text firewall_show(const struct firewall *firewall);

/* Whether they have the same rules, in any order. */
bool firewall_equal(const struct firewall *one, const struct firewall *other);
/* Allows nothing that either of the two forbids. Rules that overlap only in part are left out. */
struct firewall firewall_common(const struct firewall *one, const struct firewall *other);

/* Whether some rule lets anybody in on this TCP port. */
bool firewall_opens_tcp(const struct firewall *firewall, uint16_t port);

#endif
