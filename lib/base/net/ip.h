/* Addresses of IPv4, IPv6 and Ethernet, as values and as text. Pure. */
#ifndef TCCP_BASE_IP_H
#define TCCP_BASE_IP_H

#include "lib/base/bytes.h"

enum { IP4_SIZE = 4, IP6_SIZE = 16, MAC_SIZE = 6 };

/* Bytes beyond its size are zero. */
struct ip_address {
    uint8_t size; /* IP4_SIZE, IP6_SIZE; 0: there is none */
    uint8_t bytes[IP6_SIZE];
};

/* An address, and how many of its first bits name its network. */
struct ip_prefix {
    struct ip_address address;
    uint8_t length;
};

struct ip_text {
    char text[50];
};

/* "192.0.2.1" or "2001:db8::1", and nothing around it. */
bool ip_address_parse(struct view text, struct ip_address *ret_address);
/* The same with "/LENGTH"; without it, all bits. */
bool ip_prefix_parse(struct view text, struct ip_prefix *ret_prefix);

/* Of its bytes; no bytes are no address. False for any other size. */
bool ip_address_of_view(struct view bytes, struct ip_address *ret_address);
static inline struct view ip_address_view(const struct ip_address *address)
{
    return (struct view){address->bytes, address->size};
}

/* The address with all bits behind the prefix cleared. */
struct ip_address ip_prefix_base(const struct ip_prefix *prefix);
bool ip_prefix_contains(const struct ip_prefix *prefix, const struct ip_address *address);

/* "" where there is none. A prefix always has its "/LENGTH". */
struct ip_text ip_address_show(const struct ip_address *address);
struct ip_text ip_prefix_show(const struct ip_prefix *prefix);
struct ip_text mac_show(const uint8_t mac[MAC_SIZE]);

#endif
