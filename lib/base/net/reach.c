#include "lib/base/net/reach.h"

#include <string.h>

/* What is not reachable from everywhere (RFC 6890 and its successors), and what carries another
 * address inside. Of IPv6 only 2000::/3 is given out at all. */
static const struct ip_prefix global_ip6 = {{IP6_SIZE, {0x20}}, 3};
static const struct ip_prefix special[] = {
    {{IP4_SIZE, {0}}, 8}, /* "this host": Linux connects to itself */
    {{IP4_SIZE, {10}}, 8},
    {{IP4_SIZE, {100, 64}}, 10},
    {{IP4_SIZE, {127}}, 8},
    {{IP4_SIZE, {169, 254}}, 16},
    {{IP4_SIZE, {172, 16}}, 12},
    {{IP4_SIZE, {192, 0, 0}}, 24},
    {{IP4_SIZE, {192, 0, 2}}, 24},
    {{IP4_SIZE, {192, 88, 99}}, 24},
    {{IP4_SIZE, {192, 168}}, 16},
    {{IP4_SIZE, {198, 18}}, 15},
    {{IP4_SIZE, {198, 51, 100}}, 24},
    {{IP4_SIZE, {203, 0, 113}}, 24},
    {{IP4_SIZE, {224}}, 3},         /* multicast, reserved, broadcast */
    {{IP6_SIZE, {0x20, 0x01}}, 23}, /* with Teredo */
    {{IP6_SIZE, {0x20, 0x01, 0x0d, 0xb8}}, 32},
    {{IP6_SIZE, {0x20, 0x02}}, 16}, /* 6to4 */
    {{IP6_SIZE, {0x3f, 0xff}}, 20},
};
static const struct ip_prefix mapped_ip4 = {{IP6_SIZE, {[10] = 0xff, 0xff}}, 96};

static bool word_add(struct reach *reach, struct view word)
{
    const bool is_excluded = view_begins_with(word, "!");
    struct ip_prefix prefix;
    struct ip_address base;

    if (view_equal(word, view_string(REACH_PUBLIC))) {
        reach->has_public = true;
        return true;
    }
    if (reach->rule_count == REACH_RULE_COUNT_MAX ||
        !ip_prefix_parse((struct view){word.data + is_excluded, word.size - is_excluded},
                         &prefix)) {
        return false;
    }
    base = ip_prefix_base(&prefix);
    reach->rules[reach->rule_count].prefix = prefix;
    reach->rules[reach->rule_count++].is_excluded = is_excluded;
    return view_equal(ip_address_view(&base), ip_address_view(&prefix.address));
}

bool reach_parse(struct view text, struct reach *ret_reach)
{
    struct reader reader = reader_of(text);

    *ret_reach = (struct reach){.has_public = false};
    while (text.size > 0 && !reader.bad) {
        const uint8_t *comma = memchr(reader.at, ',', reader.left);

        if (!word_add(ret_reach,
                      reader_view(&reader, comma ? (size_t)(comma - reader.at) : reader.left))) {
            return false;
        }
        (void)reader_u8(&reader);
    }
    return true;
}

static bool is_public(const struct ip_address *address)
{
    for (size_t i = 0; i < ARRAY_SIZE(special); i++) {
        if (ip_prefix_contains(&special[i], address)) {
            return false;
        }
    }
    return address->size == IP4_SIZE || ip_prefix_contains(&global_ip6, address);
}

bool reach_allows(const struct reach *reach, const struct ip_address *address, bool is_own)
{
    bool is_allowed = reach->has_public && !is_own && is_public(address);

    /* It would lead to an address of IPv4 past the rules about those. */
    if (ip_prefix_contains(&mapped_ip4, address)) {
        return false;
    }
    for (unsigned i = 0; i < reach->rule_count; i++) {
        if (ip_prefix_contains(&reach->rules[i].prefix, address)) {
            if (reach->rules[i].is_excluded) {
                return false;
            }
            is_allowed = true;
        }
    }
    return is_allowed;
}
