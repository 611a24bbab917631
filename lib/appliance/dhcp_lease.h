/* What a closed host takes from a DHCP server. It holds only numbers, so nothing that the server
 * says can become a word in a rendered file. */
#ifndef TCCP_APPLIANCE_DHCP_LEASE_H
#define TCCP_APPLIANCE_DHCP_LEASE_H

#include "lib/base/net/ip.h"

enum { DHCP_NAME_SERVER_COUNT = 3 };

/* An address of four zeroes is absent. Every bit pattern is safe to use. */
struct dhcp_lease {
    uint8_t address[IP4_SIZE], router[IP4_SIZE], name_servers[DHCP_NAME_SERVER_COUNT][IP4_SIZE];
    uint32_t prefix_length, lifetime_s;
};

/* Converts one of a lease's addresses. An absent one has the size 0. */
static inline struct ip_address dhcp_address_of(const uint8_t bytes[IP4_SIZE])
{
    return (struct ip_address){view_is_zero((struct view){bytes, IP4_SIZE}) ? 0 : IP4_SIZE,
                               {bytes[0], bytes[1], bytes[2], bytes[3]}};
}

static inline struct ip_text dhcp_lease_show(const struct dhcp_lease *lease)
{
    return ip_prefix_show(
        &(struct ip_prefix){dhcp_address_of(lease->address), (uint8_t)lease->prefix_length});
}

static inline bool dhcp_lease_exists(const struct dhcp_lease *lease)
{
    return dhcp_address_of(lease->address).size != 0;
}

#endif
