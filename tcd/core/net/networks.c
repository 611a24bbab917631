#include "tcd/core/net/networks.h"

#include "tcd/core/audit.h"
#include "tcd/core/codec/digest.h"

#include <stdlib.h>

enum { SERVER_COUNT_MAX = FAMILY_COUNT + CARD_DNS_COUNT_MAX };

static bool addresses_have(const struct ip_address *addresses, unsigned count,
                           const struct ip_address *address)
{
    for (unsigned i = 0; i < count; i++) {
        if (view_equal(ip_address_view(&addresses[i]), ip_address_view(address))) {
            return true;
        }
    }
    return false;
}

/* Gateways and name servers, each once. */
static unsigned servers_of(const struct network_settings *settings,
                           struct ip_address ret_servers[SERVER_COUNT_MAX])
{
    unsigned count = 0;

    for (unsigned i = 0; i < FAMILY_COUNT + settings->dns_count; i++) {
        const struct ip_address *server =
            i < FAMILY_COUNT ? &settings->subnets[i].gateway : &settings->dns[i - FAMILY_COUNT];

        if (server->size > 0 && !addresses_have(ret_servers, count, server)) {
            ret_servers[count++] = *server;
        }
    }
    return count;
}

bool network_reserves(const struct network_settings *settings, const struct ip_address *address)
{
    struct ip_address servers[SERVER_COUNT_MAX];

    return addresses_have(servers, servers_of(settings, servers), address);
}

uint32_t network_capacity(const struct network_settings *settings)
{
    struct ip_address servers[SERVER_COUNT_MAX];
    const unsigned server_count = servers_of(settings, servers);
    uint32_t capacity = NETWORK_CARD_COUNT_MAX;

    for (unsigned family = 0; family < FAMILY_COUNT; family++) {
        const struct ip_range *range = &settings->subnets[family].range;
        uint32_t count = ip_range_count(range);

        for (unsigned i = 0; i < server_count; i++) {
            count -= ip_range_contains(range, &servers[i]);
        }
        if (range->first.size > 0 && count < capacity) {
            capacity = count;
        }
    }
    return capacity;
}

bool network_is_for(const struct network *network, const struct digest *customer)
{
    for (unsigned i = 0; i < network->settings.customer_count; i++) {
        if (digest_equal(&network->settings.customers[i], customer)) {
            return true;
        }
    }
    return network->settings.customer_count == 0;
}

void network_mac(const struct network *network, uint32_t card, uint8_t ret_mac[MAC_SIZE])
{
    ret_mac[0] = 0x02;
    ret_mac[1] = (uint8_t)(network->number >> 8);
    ret_mac[2] = (uint8_t)network->number;
    ret_mac[3] = (uint8_t)(card >> 16);
    ret_mac[4] = (uint8_t)(card >> 8);
    ret_mac[5] = (uint8_t)card;
}

/* --- checks --- */

static enum status subnet_check(const struct subnet *subnet, size_t size,
                                struct refusal *ret_refusal)
{
    const struct ip_range *range = &subnet->range;
    const char *fault;

    if ((range->first.size > 0 || range->last.size > 0 || range->prefix_length > 0) &&
        (fault = ip_range_fault(range, size))) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the range %s: %s", ip_range_show(range).text,
                      fault);
    }
    if (subnet->gateway.size > 0 && (fault = ip_range_gateway_fault(range, &subnet->gateway))) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the gateway %s: %s",
                      ip_address_show(&subnet->gateway).text, fault);
    }
    return STATUS_OK;
}

enum status network_settings_check(const struct network_settings *settings,
                                   struct refusal *ret_refusal)
{
    TRY(subnet_check(&settings->subnets[FAMILY_IP4], IP4_SIZE, ret_refusal));
    TRY(subnet_check(&settings->subnets[FAMILY_IP6], IP6_SIZE, ret_refusal));
    for (unsigned i = 0; i < settings->dns_count; i++) {
        if (settings->dns[i].size == 0) {
            return refuse(ret_refusal, REFUSAL_MALFORMED, "a name server has no address");
        }
    }
    if (settings->rate != 0 && (settings->rate < CARD_RATE_MIN || settings->rate > CARD_RATE_MAX)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "a rate is from 100k to 1000G bits a second");
    }
    if (settings->mtu != 0 && (settings->mtu < CARD_MTU_MIN || settings->mtu > CARD_MTU_MAX)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "an MTU is from %d to %d", CARD_MTU_MIN,
                      CARD_MTU_MAX);
    }
    if (network_capacity(settings) == 0) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "gateway and name servers leave no address of the range for a VM");
    }
    return STATUS_OK;
}

/* A VM of the one network must not become the router of the other, which may be on the same wire.
 */
static enum status check_gateway(const struct network_settings *giver,
                                 const struct network_settings *routed, unsigned family,
                                 struct refusal *ret_refusal)
{
    const struct ip_address *gateway = &routed->subnets[family].gateway;

    if (ip_range_contains(&giver->subnets[family].range, gateway) &&
        !network_reserves(giver, gateway)) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS,
                      "%s, the gateway of network %s, lies in the range of network %s",
                      ip_address_show(gateway).text, routed->name.text, giver->name.text);
    }
    return STATUS_OK;
}

enum status network_check_beside_others(const struct registry *registry,
                                        const struct network_settings *settings,
                                        struct refusal *ret_refusal)
{
    const struct network *other;
    size_t cursor = 0;

    if (table_find(&registry->networks, &settings->name)) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS, "a network %s", settings->name.text);
    }
    if (registry->networks.count >= CORE_NETWORK_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_LIMIT, "%d networks", CORE_NETWORK_COUNT_MAX);
    }
    while ((other = table_next(&registry->networks, &cursor))) {
        for (unsigned family = 0; family < FAMILY_COUNT; family++) {
            const struct ip_range *theirs = &other->settings.subnets[family].range;

            if (ip_range_overlaps(&settings->subnets[family].range, theirs)) {
                return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS,
                              "the range overlaps %s of network %s", ip_range_show(theirs).text,
                              other->settings.name.text);
            }
            TRY(check_gateway(settings, &other->settings, family, ret_refusal));
            TRY(check_gateway(&other->settings, settings, family, ret_refusal));
        }
    }
    return STATUS_OK;
}

/* --- commands --- */

void network_insert(struct registry *registry, struct network *network)
{
    table_insert(&registry->networks, network);
    table_insert(&registry->networks_by_number, network);
}

/* Counted from a place that the perimeter's id gives: two perimeters on one wire differ. */
static uint32_t next_number(struct registry *registry)
{
    const uint8_t *id = registry->perimeter.id.bytes;
    uint32_t number;

    do {
        number = (id[0] * 256U + id[1] + registry->network_turn++) & UINT16_MAX;
    } while (table_find(&registry->networks_by_number, &number));
    return number;
}

static void network_audit(struct registry *registry, const struct network_settings *settings)
{
    audit_begin(registry);
    audit_text(registry, "network", settings->name.text);
    audit_text(registry, "range", ip_range_show(&settings->subnets[FAMILY_IP4].range).text);
    audit_text(registry, "range6", ip_range_show(&settings->subnets[FAMILY_IP6].range).text);
    audit_text(registry, "open", settings->is_open ? "yes" : "no");
    for (unsigned i = 0; i < settings->customer_count; i++) {
        audit_digest(registry, "for", &settings->customers[i]);
    }
}

enum refusal_code network_add(struct registry *registry, const struct command *command)
{
    const struct network_settings *settings = &command->network_added;
    struct network *network;
    struct refusal refusal;

    if (network_check_beside_others(registry, settings, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    for (unsigned i = 0; i < settings->customer_count; i++) {
        const struct user *user = registry_user_by_key(registry, &settings->customers[i]);

        if (!user || user->role != USER_CUSTOMER) {
            return state_refuse(registry, REFUSAL_NOT_FOUND,
                                "it is for somebody who is no customer");
        }
    }
    network = state_alloc(1, sizeof *network);
    network->settings = *settings;
    network->number = next_number(registry);
    network_insert(registry, network);
    network_audit(registry, settings);
    digest_touch_network(registry, network);
    return REFUSAL_NONE;
}

enum refusal_code network_remove(struct registry *registry, const struct command *command)
{
    struct network *network = table_find(&registry->networks, &command->network_removed.name);

    if (!network) {
        return state_refuse(registry, REFUSAL_NETWORK_UNKNOWN, "%s",
                            command->network_removed.name.text);
    }
    if (network->card_count > 0) {
        return state_refuse(registry, REFUSAL_NETWORK_IN_USE, "%s has %u card%s",
                            network->settings.name.text, (unsigned)network->card_count,
                            network->card_count == 1 ? "" : "s");
    }
    network_audit(registry, &network->settings);
    ASSERT(table_remove(&registry->networks, &network->settings.name) == network);
    ASSERT(table_remove(&registry->networks_by_number, &network->number) == network);
    free(network);
    return REFUSAL_NONE;
}

const struct network *registry_network_next(const struct registry *registry, size_t *cursor)
{
    return table_next(&registry->networks, cursor);
}

const struct network *registry_network(const struct registry *registry, const char *name)
{
    struct core_name key;

    return state_name(name, &key) ? table_find(&registry->networks, &key) : NULL;
}
