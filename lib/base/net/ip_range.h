/*
 * The addresses of one family that a network gives out. Pure.
 *
 *     10.9.0.10-10.9.0.250/24        10.9.0.0/24        2001:db8:9::/64
 */
#ifndef TCCP_BASE_IP_RANGE_H
#define TCCP_BASE_IP_RANGE_H

#include "lib/base/net/ip.h"

struct ip_range {
    struct ip_address first, last; /* both belong to it; without them there is no range */
    uint32_t prefix_length;
};

/*
 * "FIRST-LAST/LENGTH", or a network, which stands for all of its hosts' addresses. size: IP4_SIZE
 * or IP6_SIZE. NULL, or what is wrong with it, for who typed it.
 */
WARN_UNUSED const char *ip_range_parse(struct view text, size_t size, struct ip_range *ret_range);
/* The same of one that was not parsed here. */
WARN_UNUSED const char *ip_range_fault(const struct ip_range *range, size_t size);
/* NULL, or why the range's hosts cannot have this router. */
WARN_UNUSED const char *ip_range_gateway_fault(const struct ip_range *range,
                                               const struct ip_address *gateway);

/* False where either is none, or of the other family. */
bool ip_range_contains(const struct ip_range *range, const struct ip_address *address);
bool ip_range_overlaps(const struct ip_range *range, const struct ip_range *other);

/* How many addresses it has, or UINT32_MAX where they are more. */
uint32_t ip_range_count(const struct ip_range *range);
/* The one after this one; the first after the last, and after any that is not in the range. */
struct ip_address ip_range_following(const struct ip_range *range,
                                     const struct ip_address *address);

/* The network where it has all hosts of it, else "FIRST-LAST/LENGTH"; "" where there is none.
 * Leaves of the audit log have this text: it changes only with a command level. */
struct ip_range_text {
    char text[2 * sizeof(struct ip_text) + 12];
};
struct ip_range_text ip_range_show(const struct ip_range *range);

#endif
