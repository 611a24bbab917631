/*
 * The addresses that a node fetches images from. A customer names the server, so this is all that
 * keeps a launch from asking what only the operator's own networks can reach. Pure.
 *
 *     public,10.1.0.0/16,!10.1.0.1        public addresses and that network, but not its router
 */
#ifndef TCCP_BASE_REACH_H
#define TCCP_BASE_REACH_H

#include "lib/base/net/ip.h"

enum { REACH_RULE_COUNT_MAX = 64, REACH_TEXT_SIZE = REACH_RULE_COUNT_MAX * 52 };
#define REACH_PUBLIC "public"
#define REACH_LOOPBACK "127.0.0.0/8,::1"

struct reach {
    bool has_public;
    unsigned rule_count;
    struct {
        struct ip_prefix prefix;
        bool is_excluded;
    } rules[REACH_RULE_COUNT_MAX];
};

/* Words between commas; "" reaches nothing. False: a word is none of the three kinds, a prefix has
 * a bit set behind its length, or there are too many. */
bool reach_parse(struct view text, struct reach *ret_reach);

/* What is excluded stays so, whatever else is said. `is_own`: an address of this very host, which
 * is not "public": what comes from the host itself passes its firewall. */
bool reach_allows(const struct reach *reach, const struct ip_address *address, bool is_own);

#endif
