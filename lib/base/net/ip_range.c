#include "lib/base/net/ip_range.h"

#include <stdio.h>
#include <string.h>

enum { PREFIX_LENGTH_MIN = 8, HOST_BIT_COUNT_MIN = 2 };

static int compare(const struct ip_address *one, const struct ip_address *other)
{
    return memcmp(one->bytes, other->bytes, sizeof one->bytes);
}

static struct ip_address incremented(struct ip_address address)
{
    for (unsigned i = address.size; i > 0 && ++address.bytes[i - 1] == 0; i--) {
    }
    return address;
}

static struct ip_prefix prefix_of(const struct ip_range *range)
{
    return (struct ip_prefix){range->first, (uint8_t)range->prefix_length};
}

/* The highest address of a host: IPv4 keeps the very last one for broadcasts. */
static struct ip_address last_host(const struct ip_prefix *prefix)
{
    struct ip_address last = prefix->address;

    for (unsigned bit = prefix->length; bit < 8U * last.size; bit++) {
        last.bytes[bit / 8] |= (uint8_t)(0x80U >> bit % 8);
    }
    if (last.size == IP4_SIZE) {
        last.bytes[IP4_SIZE - 1] &= 0xfe;
    }
    return last;
}

static struct ip_range hosts_of(const struct ip_prefix *prefix)
{
    return (struct ip_range){incremented(ip_prefix_base(prefix)), last_host(prefix),
                             prefix->length};
}

static bool is_link_local(const struct ip_address *address)
{
    return address->size == IP4_SIZE
               ? address->bytes[0] == 169 && address->bytes[1] == 254
               : address->bytes[0] == 0xfe && (address->bytes[1] & 0xc0) == 0x80;
}

static bool is_ordinary(const struct ip_address *address)
{
    const uint8_t first = address->bytes[0];

    return first != 0 && !is_link_local(address) &&
           (address->size == IP4_SIZE ? first != 127 && first < 224 : first != 0xff);
}

static const char *form_of(size_t size)
{
    return size == IP4_SIZE
               ? "write a range of IPv4 as 10.9.0.10-10.9.0.250/24, or as 10.9.0.0/24"
               : "write a range of IPv6 as 2001:db8::10-2001:db8::ffff/64, or as 2001:db8::/64";
}

const char *ip_range_fault(const struct ip_range *range, size_t size)
{
    const struct ip_prefix prefix = prefix_of(range);
    struct ip_range hosts;

    if (range->first.size != size || range->last.size != size) {
        return form_of(size);
    }
    if (range->prefix_length < PREFIX_LENGTH_MIN ||
        range->prefix_length > 8 * size - HOST_BIT_COUNT_MIN) {
        return size == IP4_SIZE ? "the length of its prefix is from /8 to /30"
                                : "the length of its prefix is from /8 to /126";
    }
    if (!is_ordinary(&range->first) || !is_ordinary(&range->last)) {
        return "a host cannot have loopback, link-local, multicast or reserved addresses";
    }
    if (compare(&range->first, &range->last) > 0) {
        return "its first address is higher than its last";
    }
    if (!ip_prefix_contains(&prefix, &range->last)) {
        return "its two ends are not in one network of that prefix";
    }
    hosts = hosts_of(&prefix);
    if (!ip_range_contains(&hosts, &range->first) || !ip_range_contains(&hosts, &range->last)) {
        return "it includes the address of the network itself, or that of its broadcasts";
    }
    return NULL;
}

const char *ip_range_parse(struct view text, size_t size, struct ip_range *ret_range)
{
    const uint8_t *dash = text.size ? memchr(text.data, '-', text.size) : NULL;
    const size_t skipped = dash ? (size_t)(dash - text.data) + 1 : 0;
    struct ip_prefix prefix;
    struct ip_range range;
    const char *fault;

    if (text.size == 0 || !memchr(text.data, '/', text.size) ||
        !ip_prefix_parse((struct view){text.data + skipped, text.size - skipped}, &prefix)) {
        return form_of(size);
    }
    range = hosts_of(&prefix);
    if (dash) {
        range.last = prefix.address;
        if (!ip_address_parse((struct view){text.data, skipped - 1}, &range.first)) {
            return form_of(size);
        }
    }
    if ((fault = ip_range_fault(&range, size))) {
        return fault;
    }
    if (!dash && compare(&range.first, &prefix.address) <= 0) {
        return "that is a host's address: give its network, or FIRST-LAST/LENGTH";
    }
    *ret_range = range;
    return NULL;
}

const char *ip_range_gateway_fault(const struct ip_range *range, const struct ip_address *gateway)
{
    const struct ip_prefix prefix = prefix_of(range);
    const struct ip_range hosts = hosts_of(&prefix);

    if (range->first.size == 0) {
        return "it needs a range: without one, the operator's own DHCP or router names it";
    }
    if (gateway->size != range->first.size) {
        return "it is not of the range's family";
    }
    /* Routers of IPv6 are commonly known by such an address. */
    if (gateway->size == IP6_SIZE && is_link_local(gateway)) {
        return NULL;
    }
    return ip_range_contains(&hosts, gateway) ? NULL : "it is no host of the range's network";
}

bool ip_range_contains(const struct ip_range *range, const struct ip_address *address)
{
    return address->size > 0 && address->size == range->first.size &&
           compare(&range->first, address) <= 0 && compare(address, &range->last) <= 0;
}

bool ip_range_overlaps(const struct ip_range *range, const struct ip_range *other)
{
    return ip_range_contains(range, &other->first) || ip_range_contains(other, &range->first);
}

uint32_t ip_range_count(const struct ip_range *range)
{
    int64_t distance = 0;

    /* Once it is 1 or more, no later byte brings it down. */
    for (unsigned i = 0; i < range->first.size && distance < UINT32_MAX; i++) {
        distance = distance * 256 + range->last.bytes[i] - range->first.bytes[i];
    }
    if (range->first.size == 0) {
        return 0;
    }
    return distance < UINT32_MAX ? (uint32_t)distance + 1 : UINT32_MAX;
}

struct ip_address ip_range_following(const struct ip_range *range, const struct ip_address *address)
{
    return ip_range_contains(range, address) && compare(address, &range->last) < 0
               ? incremented(*address)
               : range->first;
}

struct ip_range_text ip_range_show(const struct ip_range *range)
{
    const struct ip_prefix prefix = prefix_of(range);
    const struct ip_address base = ip_prefix_base(&prefix);
    const struct ip_range hosts = hosts_of(&prefix);
    const bool is_whole =
        compare(&range->first, &hosts.first) == 0 && compare(&range->last, &hosts.last) == 0;
    struct ip_range_text shown = {""};

    if (range->first.size > 0) {
        (void)snprintf(shown.text, sizeof shown.text, "%s%s%s/%u",
                       ip_address_show(is_whole ? &base : &range->first).text, is_whole ? "" : "-",
                       is_whole ? "" : ip_address_show(&range->last).text,
                       (unsigned)range->prefix_length);
    }
    return shown;
}
