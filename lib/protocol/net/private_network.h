/*
 * What all ends of a private network agree on (docs/internals/health-protocol.md, "Private
 * networks"). PURE. A member asks for its key and its peers on the token port:
 *
 *     guest: ID +peers1 [VERSION]
 *     agent: ID ok VERSION                                     the guest has the current list
 *            ID ok VERSION PRIVATE-KEY OWN-ADDRESS MEMBER...   it replaces the guest's list
 *            ID refused REASON                                 the guest keeps its list
 *
 * VERSION is 32 hexadecimal digits. MEMBER is NAME,ADDRESS,PUBLIC-KEY. The list includes the VM
 * that asks, and has "-" as the key of a member that peers must not talk to now. Keys are in
 * base64. Addresses are those of the first NICs, and private_address_of() maps them.
 */
#ifndef TCCP_PROTOCOL_PRIVATE_NETWORK_H
#define TCCP_PROTOCOL_PRIVATE_NETWORK_H

#include "lib/base/net/ip.h"
#include "lib/base/typed.h"

#include <string.h>

/* No token can have this audience. The digit is the version of the exchange. */
#define PRIVATE_PEERS_REQUEST "+peers1"
/* A member's full name is NAME.NETWORK followed by this. */
#define PRIVATE_DOMAIN_SUFFIX ".internal"

#define PRIVATE_RANGE_TEXT "198.18.0.0/16"
#define PRIVATE_RANGE ((struct ip_prefix){{IP4_SIZE, {198, 18}}, PRIVATE_PREFIX_LENGTH})

enum {
    PRIVATE_PREFIX_LENGTH = 16,
    PRIVATE_UDP_PORT = 51820,
    PRIVATE_MEMBER_COUNT_MAX = 250,
    PRIVATE_LEVEL = 9, /* the command level that private networks need */
};

/* Maps the IPv4 address of a member's first NIC to its private address. */
static inline struct ip_address private_address_of(const struct ip_address *nic)
{
    struct ip_address address = PRIVATE_RANGE.address;

    address.bytes[2] = nic->bytes[2];
    address.bytes[3] = nic->bytes[3];
    return address;
}

/* The name of a network is a DNS label in lower case. */
static inline bool private_network_name_is_valid(const char *name)
{
    const size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-");

    return length > 0 && length <= NAME_LENGTH_MAX && name[length] == '\0' && name[0] != '-' &&
           name[length - 1] != '-';
}

struct private_name {
    char text[NAME_LENGTH_MAX + 1];
};

/* A member's name is the VM's default host name in lower case: "My_DB" becomes "my-db". It is empty
 * if the VM's name has no letter or digit. The coordinator cannot read --hostname. */
static inline struct private_name private_name_of(const char *vm_name)
{
    struct private_name name = {{0}};
    size_t length = 0, end = 0;

    for (const char *at = vm_name; *at && length < NAME_LENGTH_MAX; at++) {
        const char lower = (char)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at);

        if ((lower >= 'a' && lower <= 'z') || (lower >= '0' && lower <= '9')) {
            name.text[length++] = lower;
            end = length;
        } else if (length > 0) {
            name.text[length++] = '-';
        }
    }
    memset(name.text + end, 0, sizeof name.text - end);
    return name;
}

#endif
