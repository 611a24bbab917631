#include "lib/appliance/host_network.h"

#include "lib/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ETHERNET_MTU = 1500 };

struct planning {
    const struct host_settings *settings;
    struct host_network *network;
    struct setting_fault *fault;
};

/* Finds the word of a list that has this text before its '='. */
static bool entry_find(const struct host_settings *settings, enum host_setting setting,
                       const char *name, struct setting_word *ret_word)
{
    for (unsigned i = 0; i < settings->counts[setting]; i++) {
        *ret_word = host_settings_word(settings, setting, i);
        if (strcmp(ret_word->left, name) == 0) {
            return true;
        }
    }
    return false;
}

static enum status names_check(const struct planning *planning, enum host_setting setting)
{
    for (unsigned i = 0; i < planning->settings->counts[setting]; i++) {
        const struct setting_word word = host_settings_word(planning->settings, setting, i);

        for (unsigned k = 0; k < i; k++) {
            if (strcmp(host_settings_word(planning->settings, setting, k).left, word.left) == 0) {
                return setting_fault_set(planning->fault, setting, "%s is given twice", word.left);
            }
        }
    }
    return STATUS_OK;
}

static enum status macs_check(const struct planning *planning)
{
    uint8_t macs[HOST_NIC_COUNT_MAX][MAC_SIZE];

    for (unsigned i = 0; i < planning->settings->counts[SETTING_NICS]; i++) {
        (void)setting_mac_read(host_settings_word(planning->settings, SETTING_NICS, i).right,
                               macs[i]);
        for (unsigned k = 0; k < i; k++) {
            if (memcmp(macs[i], macs[k], MAC_SIZE) == 0) {
                return setting_fault_set(planning->fault, SETTING_NICS, "%s is given twice",
                                         mac_show(macs[i]).text);
            }
        }
    }
    return STATUS_OK;
}

/* --- interfaces --- */

static int interface_find(const struct host_network *network, const char *name)
{
    for (size_t i = 0; i < network->interface_count; i++) {
        if (strcmp(network->interfaces[i].name, name) == 0) {
            return (int)i;
        }
    }
    return INTERFACE_NONE;
}

static int interface_append(struct host_network *network, const char *name,
                            enum interface_kind kind, int lower)
{
    struct host_interface *interface = &network->interfaces[network->interface_count];

    ASSERT(network->interface_count < HOST_INTERFACE_COUNT_MAX);
    *interface = (struct host_interface){.kind = kind, .lower = lower, .master = INTERFACE_NONE};
    (void)snprintf(interface->name, sizeof interface->name, "%.15s", name);
    return (int)network->interface_count++;
}

/* Each of the following functions finds an interface, or adds it with all that is beneath it.
 * `user` is the key that has named it. */
static enum status nic_add(const struct planning *planning, enum host_setting user,
                           const char *name, int *ret_index)
{
    struct host_interface *nic;
    struct setting_word entry;

    *ret_index = interface_find(planning->network, name);
    if (*ret_index != INTERFACE_NONE) {
        return STATUS_OK;
    }
    *ret_index = interface_append(planning->network, name, INTERFACE_NIC, INTERFACE_NONE);
    nic = &planning->network->interfaces[*ret_index];
    nic->is_named = entry_find(planning->settings, SETTING_NICS, name, &entry) &&
                    setting_mac_read(entry.right, nic->mac);
    return nic->is_named || name[0] == 'e'
               ? STATUS_OK
               : setting_fault_set(planning->fault, user, "add %s to nics", name);
}

static enum status master_set(const struct planning *planning, enum host_setting setting, int index,
                              int master)
{
    struct host_interface *interfaces = planning->network->interfaces;

    if (interfaces[index].master != INTERFACE_NONE) {
        return setting_fault_set(planning->fault, setting, "%s already belongs to %s",
                                 interfaces[index].name, interfaces[interfaces[index].master].name);
    }
    interfaces[index].master = master;
    return STATUS_OK;
}

static enum status link_add(const struct planning *planning, enum host_setting user,
                            const char *name, int *ret_index)
{
    int members[HOST_BOND_MEMBER_COUNT_MAX] = {0};
    struct host_interface *bond;
    struct setting_word entry;
    size_t count = 0;

    if (strncmp(name, "bond", 4) != 0) {
        return nic_add(planning, user, name, ret_index);
    }
    *ret_index = interface_find(planning->network, name);
    if (*ret_index != INTERFACE_NONE) {
        return STATUS_OK;
    }
    if (!entry_find(planning->settings, SETTING_BONDS, name, &entry)) {
        return setting_fault_set(planning->fault, user, "add %s to bonds", name);
    }
    for (char *rest = strchr(entry.right, ':') + 1; rest; count++) {
        if (count == HOST_BOND_MEMBER_COUNT_MAX) {
            return setting_fault_set(planning->fault, SETTING_BONDS, "%s has more than %d NICs",
                                     name, HOST_BOND_MEMBER_COUNT_MAX);
        }
        TRY(nic_add(planning, SETTING_BONDS, strsep(&rest, "+"), &members[count]));
    }
    *ret_index = interface_append(planning->network, name, INTERFACE_BOND, INTERFACE_NONE);
    bond = &planning->network->interfaces[*ret_index];
    bond->uses_lacp = strncmp(entry.right, "lacp:", 5) == 0;
    bond->is_named = planning->network->interfaces[members[0]].is_named;
    memcpy(bond->mac, planning->network->interfaces[members[0]].mac, MAC_SIZE);
    for (size_t i = 0; i < count; i++) {
        TRY(master_set(planning, SETTING_BONDS, members[i], *ret_index));
    }
    return STATUS_OK;
}

/* A VLAN exists because its name is used: eth0.7 is VLAN 7 on eth0. */
static enum status port_add(const struct planning *planning, enum host_setting user,
                            const char *name, int *ret_index)
{
    const struct setting_word parts = setting_word_split(view_string(name), ".");
    int parent;

    TRY(link_add(planning, user, parts.left, &parent));
    *ret_index = interface_find(planning->network, name);
    if (*ret_index == INTERFACE_NONE) {
        *ret_index = interface_append(planning->network, name, INTERFACE_VLAN, parent);
    }
    return STATUS_OK;
}

static enum status interface_add(const struct planning *planning, enum host_setting user,
                                 const char *name, int *ret_index)
{
    struct setting_word entry;
    int port = INTERFACE_NONE;

    if (strncmp(name, "br", 2) != 0) {
        return port_add(planning, user, name, ret_index);
    }
    *ret_index = interface_find(planning->network, name);
    if (*ret_index != INTERFACE_NONE) {
        return STATUS_OK;
    }
    if (!entry_find(planning->settings, SETTING_BRIDGES, name, &entry)) {
        return setting_fault_set(planning->fault, user, "add %s to bridges", name);
    }
    if (*entry.right) {
        TRY(port_add(planning, SETTING_BRIDGES, entry.right, &port));
    }
    *ret_index = interface_append(planning->network, name, INTERFACE_BRIDGE, port);
    return port == INTERFACE_NONE ? STATUS_OK
                                  : master_set(planning, SETTING_BRIDGES, port, *ret_index);
}

static enum status interfaces_add(const struct planning *planning, enum host_setting setting)
{
    for (unsigned i = 0; i < planning->settings->counts[setting]; i++) {
        const struct setting_word word = host_settings_word(planning->settings, setting, i);
        int index;

        TRY(interface_add(planning, setting, setting == SETTING_NETWORKS ? word.right : word.left,
                          &index));
    }
    return STATUS_OK;
}

static bool is_bond_member(const struct host_network *network, int index)
{
    const int master = index == INTERFACE_NONE ? index : network->interfaces[index].master;

    return master != INTERFACE_NONE && network->interfaces[master].kind == INTERFACE_BOND;
}

static enum status stacking_check(const struct planning *planning)
{
    const struct host_interface *interfaces = planning->network->interfaces;

    for (size_t i = 0; i < planning->network->interface_count; i++) {
        const struct host_interface *interface = &interfaces[i];

        if (interface->has_address && interface->master != INTERFACE_NONE) {
            return setting_fault_set(
                planning->fault, SETTING_ADDRESSES,
                "%s is a %s, where an address does not work; set nic to %s", interface->name,
                is_bond_member(planning->network, (int)i) ? "bond's member" : "bridge's port",
                interfaces[interface->master].name);
        }
        if (is_bond_member(planning->network, interface->lower)) {
            return setting_fault_set(
                planning->fault, SETTING_BONDS, "%s would get no traffic; put that VLAN on %s",
                interface->name, interfaces[interfaces[interface->lower].master].name);
        }
    }
    return STATUS_OK;
}

static enum status mtus_set(const struct planning *planning)
{
    const struct host_settings *settings = planning->settings;
    struct host_network *network = planning->network;
    unsigned common =
        (unsigned)strtoul(host_settings_word(settings, SETTING_MTU, 0).text, NULL, 10);

    /* A VLAN would otherwise inherit the larger MTU of its parent. */
    if (common == 0 && settings->counts[SETTING_MTUS] > 0) {
        common = ETHERNET_MTU;
    }
    for (size_t i = 0; i < network->interface_count; i++) {
        network->interfaces[i].mtu = common;
    }
    for (unsigned i = 0; i < settings->counts[SETTING_MTUS]; i++) {
        const struct setting_word entry = host_settings_word(settings, SETTING_MTUS, i);
        const int index = interface_find(network, entry.left);

        if (index == INTERFACE_NONE || is_bond_member(network, index)) {
            return setting_fault_set(planning->fault, SETTING_MTUS, "%s %s", entry.left,
                                     index == INTERFACE_NONE
                                         ? "is not used by any address, bond or bridge"
                                         : "gets the MTU of its bond; set that instead");
        }
        network->interfaces[index].mtu = (unsigned)strtoul(entry.right, NULL, 10);
    }
    for (size_t i = 0; i < network->interface_count; i++) {
        const struct host_interface *upper = &network->interfaces[i];

        if (upper->lower != INTERFACE_NONE && upper->mtu > network->interfaces[upper->lower].mtu) {
            return setting_fault_set(planning->fault, SETTING_MTUS,
                                     "%s has a larger MTU than the interface beneath it; add %s=%u",
                                     upper->name, network->interfaces[upper->lower].name,
                                     upper->mtu);
        }
    }
    return STATUS_OK;
}

/* --- addresses and routes --- */

static enum status addresses_add(const struct planning *planning)
{
    struct host_network *network = planning->network;

    for (unsigned i = 0; i < planning->settings->counts[SETTING_ADDRESSES]; i++) {
        const struct setting_word word = host_settings_address(planning->settings, i);
        struct host_address address;

        TRY(interface_add(planning, SETTING_ADDRESSES, word.left, &address.interface));
        network->interfaces[address.interface].has_address = true;
        if (ip_prefix_parse(view_string(word.right), &address.prefix)) {
            network->addresses[network->address_count++] = address;
        } else if (network->dhcp_interface == INTERFACE_NONE) {
            network->dhcp_interface = address.interface;
        } else {
            return setting_fault_set(planning->fault, SETTING_ADDRESSES,
                                     "only one address can come from DHCP");
        }
    }
    network->access_count = network->interface_count;
    return STATUS_OK;
}

static bool is_link_local(const struct ip_address *address)
{
    return address->size == IP6_SIZE && address->bytes[0] == 0xfe && address->bytes[1] == 0x80;
}

/* Without an interface, a gateway outside every network is more likely a typing mistake, unless the
 * host has an address without a network, or one that is not known yet. */
static bool route_place(const struct planning *planning, struct host_route *route)
{
    const struct host_network *network = planning->network;
    int candidate = route->gateway.size == IP4_SIZE ? network->dhcp_interface : INTERFACE_NONE;

    if (is_link_local(&route->gateway)) {
        if (route->interface == INTERFACE_NONE) {
            route->interface =
                interface_find(network, host_settings_address(planning->settings, 0).left);
        }
        return true;
    }
    for (size_t i = network->address_count; i-- > 0;) {
        const struct host_address *own = &network->addresses[i];

        if (route->interface != INTERFACE_NONE && route->interface != own->interface) {
            continue;
        }
        if (ip_prefix_contains(&own->prefix, &route->gateway)) {
            return true;
        }
        if (own->prefix.length == 8 * route->gateway.size &&
            own->prefix.address.size == route->gateway.size) {
            candidate = own->interface;
        }
    }
    route->is_on_link = true;
    route->interface = route->interface == INTERFACE_NONE ? candidate : route->interface;
    return route->interface != INTERFACE_NONE;
}

static bool has_route(const struct host_network *network, const struct ip_prefix *destination)
{
    for (size_t i = 0; i < network->route_count; i++) {
        const struct ip_prefix *other = &network->routes[i].destination;

        if (other->length == destination->length &&
            view_equal(ip_address_view(&other->address), ip_address_view(&destination->address))) {
            return true;
        }
    }
    return false;
}

static enum status route_add(const struct planning *planning, enum host_setting setting,
                             const char *destination, const char *gateway)
{
    const struct setting_word parts = setting_word_split(view_string(gateway), "%");
    struct host_network *network = planning->network;
    struct host_route route = {.interface = interface_find(network, parts.right)};

    if (!ip_prefix_parse(view_string(destination), &route.destination) ||
        !ip_address_parse(view_string(parts.left), &route.gateway)) {
        return STATUS_OK; /* The key is not set. */
    }
    if (*parts.right &&
        (route.interface == INTERFACE_NONE || !network->interfaces[route.interface].has_address)) {
        return setting_fault_set(planning->fault, setting, "%s has none of the addresses",
                                 parts.right);
    }
    if (!route_place(planning, &route)) {
        return setting_fault_set(planning->fault, setting,
                                 "%s is not in the network of any of the addresses; if it is on "
                                 "the same link anyway, write %s%%%s",
                                 parts.left, parts.left,
                                 host_settings_address(planning->settings, 0).left);
    }
    if (has_route(network, &route.destination)) {
        return setting_fault_set(planning->fault, setting, "%s has two routes", destination);
    }
    network->routes[network->route_count++] = route;
    return STATUS_OK;
}

static enum status routes_add(const struct planning *planning)
{
    const struct host_settings *settings = planning->settings;

    TRY(route_add(planning, SETTING_GATEWAY, "0.0.0.0/0",
                  host_settings_word(settings, SETTING_GATEWAY, 0).text));
    TRY(route_add(planning, SETTING_GATEWAY6, "::/0",
                  host_settings_word(settings, SETTING_GATEWAY6, 0).text));
    for (unsigned i = 0; i < settings->counts[SETTING_ROUTES]; i++) {
        const struct setting_word route = host_settings_word(settings, SETTING_ROUTES, i);

        TRY(route_add(planning, SETTING_ROUTES, route.left, route.right));
    }
    return STATUS_OK;
}

enum status host_network_plan(const struct host_settings *settings,
                              struct host_network *ret_network, struct setting_fault *ret_fault)
{
    static const enum host_setting named[] = {SETTING_NICS, SETTING_BONDS, SETTING_BRIDGES,
                                              SETTING_NETWORKS, SETTING_MTUS};
    const struct planning planning = {settings, ret_network, ret_fault};

    *ret_network = (struct host_network){.dhcp_interface = INTERFACE_NONE};
    for (size_t i = 0; i < ARRAY_SIZE(named); i++) {
        TRY(names_check(&planning, named[i]));
    }
    TRY(macs_check(&planning));
    TRY(addresses_add(&planning));
    TRY(interfaces_add(&planning, SETTING_BONDS));
    TRY(interfaces_add(&planning, SETTING_BRIDGES));
    TRY(interfaces_add(&planning, SETTING_NETWORKS));
    TRY(stacking_check(&planning));
    TRY(mtus_set(&planning));
    return routes_add(&planning);
}

/* Whether it is the first or last address of that IPv4 network. A /31 or /32 reserves neither. */
static bool is_reserved(const struct ip_prefix *prefix, const struct ip_address *address)
{
    struct reader reader = reader_of(ip_address_view(address));
    uint32_t mask, host;

    if (address->size != IP4_SIZE || prefix->length > 30 || !ip_prefix_contains(prefix, address)) {
        return false;
    }
    mask = UINT32_MAX >> prefix->length;
    host = reader_u32(&reader) & mask;
    return host == 0 || host == mask;
}

enum status host_network_review(const struct host_settings *settings,
                                struct setting_fault *ret_fault)
{
    struct host_network network;

    TRY(host_network_plan(settings, &network, ret_fault));
    for (size_t i = 0; i < network.address_count; i++) {
        const struct ip_prefix *own = &network.addresses[i].prefix;

        if (is_reserved(own, &own->address)) {
            return setting_fault_set(ret_fault, SETTING_ADDRESSES,
                                     "%s is the network's own or broadcast address, not a host's",
                                     ip_prefix_show(own).text);
        }
        for (size_t k = 0; k < network.route_count; k++) {
            const struct ip_address *gateway = &network.routes[k].gateway;

            if (is_reserved(own, gateway) ||
                view_equal(ip_address_view(gateway), ip_address_view(&own->address))) {
                return setting_fault_set(ret_fault, SETTING_ADDRESSES,
                                         "%s cannot be the gateway of %s: it has to be another "
                                         "host of that network",
                                         ip_address_show(gateway).text, ip_prefix_show(own).text);
            }
        }
    }
    return STATUS_OK;
}

/* --- commands --- */

static void interface_create(const struct host_network *network, size_t index, struct writer *text)
{
    const struct host_interface *interface = &network->interfaces[index];
    const char *name = interface->name;

    switch (interface->kind) {
    case INTERFACE_NIC:
        return;
    case INTERFACE_BOND:
        writer_format(text, "link add name %s", name);
        /* A DHCP reservation must still match when the first NIC is missing. */
        if (interface->is_named) {
            writer_format(text, " address %s", mac_show(interface->mac).text);
        }
        writer_format(text, " type bond miimon 100 mode %s\n",
                      interface->uses_lacp ? "802.3ad lacp_rate fast xmit_hash_policy layer3+4"
                                           : "active-backup");
        break;
    case INTERFACE_VLAN:
        writer_format(text, "link add link %s name %s type vlan id %s\n",
                      network->interfaces[interface->lower].name, name, strchr(name, '.') + 1);
        break;
    case INTERFACE_BRIDGE:
        writer_format(text, "link add name %s type bridge forward_delay 0\n", name);
        break;
    }
    for (size_t i = 0; i < index; i++) {
        if (network->interfaces[i].master == (int)index) {
            writer_format(text, "link set dev %s master %s\n", network->interfaces[i].name, name);
        }
    }
}

static void interfaces_write(const struct host_network *network, size_t begin, size_t end,
                             struct writer *text)
{
    for (size_t i = begin; i < end; i++) {
        const struct host_interface *interface = &network->interfaces[i];

        interface_create(network, i, text);
        /* Guests could otherwise reach the host at a link-local IPv6 address. */
        if (!interface->has_address) {
            writer_format(text, "link set dev %s addrgenmode none\n", interface->name);
        }
        /* A bond accepts only NICs that are down, and then manages them itself. */
        if (is_bond_member(network, (int)i)) {
            continue;
        }
        if (interface->mtu != 0) {
            writer_format(text, "link set dev %s mtu %u\n", interface->name, interface->mtu);
        }
        writer_format(text, "link set dev %s up\n", interface->name);
    }
}

static void route_write(const struct host_network *network, const struct host_route *route,
                        struct writer *text)
{
    writer_format(text, "route replace %s via %s", ip_prefix_show(&route->destination).text,
                  ip_address_show(&route->gateway).text);
    if (route->interface != INTERFACE_NONE) {
        writer_format(text, " dev %s", network->interfaces[route->interface].name);
    }
    writer_format(text, "%s\n", route->is_on_link ? " onlink" : "");
}

static void routes_write(const struct host_network *network, struct writer *text)
{
    for (size_t i = 0; i < network->route_count; i++) {
        route_write(network, &network->routes[i], text);
    }
}

void host_network_write(const struct host_network *network, struct writer *text)
{
    writer_format(text, "link set dev lo up\n");
    interfaces_write(network, 0, network->access_count, text);
    for (size_t i = 0; i < network->address_count; i++) {
        const struct host_address *address = &network->addresses[i];

        /* The services cannot bind an IPv6 address while it is checked for duplicates. */
        writer_format(text, "address replace %s dev %s%s\n", ip_prefix_show(&address->prefix).text,
                      network->interfaces[address->interface].name,
                      address->prefix.address.size == IP6_SIZE ? " nodad" : "");
    }
    routes_write(network, text);
    interfaces_write(network, network->access_count, network->interface_count, text);
}

void host_network_write_lease(const struct host_network *network, const struct dhcp_lease *old,
                              const struct dhcp_lease *lease, struct writer *text)
{
    const struct host_route router = {.destination.address.size = IP4_SIZE,
                                      .gateway = dhcp_address_of(lease->router),
                                      .interface = network->dhcp_interface,
                                      .is_on_link = true};
    const char *interface;

    ASSERT(network->dhcp_interface != INTERFACE_NONE);
    interface = network->interfaces[network->dhcp_interface].name;
    if (dhcp_lease_exists(old) &&
        strcmp(dhcp_lease_show(old).text, dhcp_lease_show(lease).text) != 0) {
        writer_format(text, "address flush dev %s to %s dynamic\n", interface,
                      dhcp_lease_show(old).text);
    }
    if (dhcp_lease_exists(lease)) {
        /* The kernel removes the address in time even if nobody renews it. */
        writer_format(text,
                      "address replace %s dev %s valid_lft %" PRIu32 " preferred_lft %" PRIu32 "\n",
                      dhcp_lease_show(lease).text, interface, lease->lifetime_s, lease->lifetime_s);
        if (router.gateway.size != 0 && !has_route(network, &router.destination)) {
            route_write(network, &router, text);
        }
    }
    /* An interface loses its routes together with its last address. */
    routes_write(network, text);
}
