/*
 * A closed host's interfaces, addresses and routes, as its configuration describes them. Pure.
 *
 * Invariants of a plan:
 * - Each interface comes after those beneath it, and those that the host's own addresses need come
 *   first. A mistake in a bridge for guests thus leaves the host reachable.
 * - An interface belongs to at most one bond or bridge, and then has no address.
 * - No interface has a larger MTU than the one beneath it.
 */
#ifndef TCCP_APPLIANCE_HOST_NETWORK_H
#define TCCP_APPLIANCE_HOST_NETWORK_H

#include "lib/appliance/dhcp_lease.h"
#include "lib/appliance/host_settings.h"

enum {
    INTERFACE_NAME_SIZE = 16,
    INTERFACE_NONE = -1,
    HOST_BOND_MEMBER_COUNT_MAX = 8,
    /* An address or a bridge can need a VLAN and a NIC. */
    HOST_INTERFACE_COUNT_MAX = 2 * HOST_ADDRESS_COUNT_MAX + 3 * HOST_BRIDGE_COUNT_MAX +
                               (1 + HOST_BOND_MEMBER_COUNT_MAX) * HOST_BOND_COUNT_MAX,
};

enum interface_kind { INTERFACE_NIC, INTERFACE_BOND, INTERFACE_VLAN, INTERFACE_BRIDGE };

/* Interfaces refer to each other by their index in the plan. */
struct host_interface {
    char name[INTERFACE_NAME_SIZE];
    enum interface_kind kind;
    int lower;    /* A VLAN's parent, or a bridge's port. */
    int master;   /* The bond or bridge to which it belongs. */
    unsigned mtu; /* 0 leaves the kernel's default. */
    bool has_address, uses_lacp, is_named;
    uint8_t mac[MAC_SIZE]; /* It selects a NIC that is named in `nics`. A bond has its first's. */
};

struct host_address {
    struct ip_prefix prefix;
    int interface;
};

struct host_route {
    struct ip_prefix destination;
    struct ip_address gateway;
    int interface;   /* INTERFACE_NONE lets the kernel find it by the gateway's address. */
    bool is_on_link; /* The gateway is outside the networks of the interface. */
};

struct host_network {
    size_t interface_count, address_count, route_count;
    size_t access_count; /* How many interfaces the host's own addresses need. */
    int dhcp_interface;
    struct host_interface interfaces[HOST_INTERFACE_COUNT_MAX];
    struct host_address addresses[HOST_ADDRESS_COUNT_MAX];
    struct host_route routes[HOST_ROUTE_COUNT_MAX + 2];
};

/* Checks that the network's keys fit each other. It succeeds for the result of
 * host_settings_parse(), which calls it. */
WARN_UNUSED enum status host_network_plan(const struct host_settings *settings,
                                          struct host_network *ret_network,
                                          struct setting_fault *ret_fault);

/* Finds addresses that are typing mistakes. It is for new settings only, because a host has to boot
 * with whatever it has once accepted. */
WARN_UNUSED enum status host_network_review(const struct host_settings *settings,
                                            struct setting_fault *ret_fault);

/* Writes the lines for `ip -batch` that set the network up, once its NICs have their names. */
void host_network_write(const struct host_network *network, struct writer *text);
/* Writes the lines that replace one lease by another. Either may be without an address. */
void host_network_write_lease(const struct host_network *network, const struct dhcp_lease *old,
                              const struct dhcp_lease *lease, struct writer *text);

#endif
