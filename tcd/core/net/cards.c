/* The cards of VMs. See networks.h. */
#include "tcd/core/net/networks.h"

#include "tcd/core/codec/digest.h"

#include <stdlib.h>
#include <string.h>

static struct network *network_of(const struct registry *registry, const struct core_name *name)
{
    struct network *network = table_find(&registry->networks, name);

    ASSERT(network);
    return network;
}

enum status cards_check(const struct registry *registry, const struct guest_launch *launch,
                        const struct digest *customer, struct refusal *ret_refusal)
{
    for (unsigned i = 0; i < launch->network_count; i++) {
        const char *name = launch->networks[i].text;
        const struct network *network = registry_network(registry, name);
        unsigned wanted = 0;

        /* That of another customer is as unknown as one that does not exist. */
        if (!network || !network_is_for(network, customer)) {
            return refuse(ret_refusal, REFUSAL_NETWORK_UNKNOWN, "%s", name);
        }
        for (unsigned k = 0; k <= i; k++) {
            wanted += strcmp(launch->networks[k].text, name) == 0;
        }
        if (network->card_count + wanted > network_capacity(&network->settings)) {
            return refuse(ret_refusal, REFUSAL_NETWORK_FULL, "%s", name);
        }
    }
    return STATUS_OK;
}

unsigned cards_address_count(const struct registry *registry, const struct guest_launch *launch)
{
    unsigned count = 0;

    for (unsigned i = 0; i < launch->network_count; i++) {
        const struct network *network = registry_network(registry, launch->networks[i].text);

        for (unsigned family = 0; family < FAMILY_COUNT; family++) {
            count += network->settings.subnets[family].range.first.size > 0;
        }
    }
    return count;
}

static void card_insert(struct registry *registry, struct network *network, struct vm_card *card)
{
    network->card_count++;
    table_insert(&registry->cards_by_mac, card);
    for (unsigned family = 0; family < FAMILY_COUNT; family++) {
        if (card->addresses[family].size > 0) {
            table_insert(&registry->cards_by_address[family], card);
        }
    }
}

static bool is_free(const struct registry *registry, const struct network *network, unsigned family,
                    const struct ip_address *address)
{
    return !network_reserves(&network->settings, address) &&
           !table_find(&registry->cards_by_address[family], address);
}

/* The loops end: the network has room. */
static void card_give_out(struct registry *registry, struct network *network, struct vm_card *card)
{
    card->network = network->settings.name;
    do {
        network->last_card = network->last_card % NETWORK_CARD_COUNT_MAX + 1;
        network_mac(network, network->last_card, card->mac);
    } while (table_find(&registry->cards_by_mac, card->mac));
    for (unsigned family = 0; family < FAMILY_COUNT; family++) {
        const struct ip_range *range = &network->settings.subnets[family].range;
        struct ip_address *last = &network->last_addresses[family];

        if (range->first.size == 0) {
            continue;
        }
        do {
            *last = ip_range_following(range, last);
        } while (!is_free(registry, network, family, last));
        card->addresses[family] = *last;
    }
    card_insert(registry, network, card);
    digest_touch_network(registry, network);
}

void cards_give_out(struct registry *registry, const struct guest_launch *launch,
                    struct vm_guest *guest)
{
    guest->card_count = launch->network_count;
    guest->cards = guest->card_count ? state_alloc(guest->card_count, sizeof *guest->cards) : NULL;
    for (unsigned i = 0; i < guest->card_count; i++) {
        card_give_out(registry, network_of(registry, &launch->networks[i]), &guest->cards[i]);
    }
}

void cards_take_back(struct registry *registry, struct vm_guest *guest)
{
    for (struct vm_card *card = guest->cards; guest->card_count > 0; guest->card_count--, card++) {
        network_of(registry, &card->network)->card_count--;
        ASSERT(table_remove(&registry->cards_by_mac, card->mac) == card);
        for (unsigned family = 0; family < FAMILY_COUNT; family++) {
            ASSERT(card->addresses[family].size == 0 ||
                   table_remove(&registry->cards_by_address[family], &card->addresses[family]) ==
                       card);
        }
    }
    free(TAKE(guest->cards));
}

static bool plan_keep(struct card_plan *plan, const struct vm_card *card)
{
    for (unsigned i = 0; i < plan->count; i++) {
        if (!plan->is_kept[i] && strcmp(plan->cards[i].network.text, card->network.text) == 0) {
            plan->cards[i] = *card;
            plan->is_kept[i] = true;
            return true;
        }
    }
    return false;
}

struct card_plan cards_plan(const struct vm_guest *guest, const struct core_name *networks,
                            unsigned count)
{
    struct card_plan plan = {.count = count};

    for (unsigned i = 0; i < count; i++) {
        plan.cards[i].network = networks[i];
    }
    for (unsigned i = 0; i < guest->card_count; i++) {
        if (!plan_keep(&plan, &guest->cards[i])) {
            plan.removed.networks[plan.removed.network_count++] = guest->cards[i].network;
        }
    }
    for (unsigned i = 0; i < count; i++) {
        if (!plan.is_kept[i]) {
            plan.added.networks[plan.added.network_count++] = networks[i];
        }
    }
    return plan;
}

/* On each network the kept NICs come first, so a new one never gets the address of a kept one. */
void cards_replace(struct registry *registry, const struct card_plan *plan, struct vm_guest *guest)
{
    cards_take_back(registry, guest);
    guest->card_count = plan->count;
    guest->cards = plan->count ? state_alloc(plan->count, sizeof *guest->cards) : NULL;
    for (unsigned i = 0; i < plan->count; i++) {
        struct network *network = network_of(registry, &plan->cards[i].network);

        if (plan->is_kept[i]) {
            guest->cards[i] = plan->cards[i];
            card_insert(registry, network, &guest->cards[i]);
        } else {
            card_give_out(registry, network, &guest->cards[i]);
        }
    }
}

static bool could_be_given(const struct registry *registry, const struct network *network,
                           const struct vm_card *card)
{
    uint8_t zeroth[MAC_SIZE];

    for (unsigned family = 0; family < FAMILY_COUNT; family++) {
        const struct ip_range *range = &network->settings.subnets[family].range;
        const struct ip_address *address = &card->addresses[family];

        if ((range->first.size > 0 || address->size > 0) &&
            (!ip_range_contains(range, address) || !is_free(registry, network, family, address))) {
            return false;
        }
    }
    network_mac(network, 0, zeroth);
    return memcmp(card->mac, zeroth, CARD_MAC_NETWORK_SIZE) == 0 &&
           memcmp(card->mac, zeroth, MAC_SIZE) != 0 &&
           !table_find(&registry->cards_by_mac, card->mac);
}

bool cards_restore(struct registry *registry, struct vm_guest *guest)
{
    for (unsigned i = 0; i < guest->card_count; i++) {
        struct network *network = table_find(&registry->networks, &guest->cards[i].network);

        if (!network || !could_be_given(registry, network, &guest->cards[i])) {
            return false;
        }
        card_insert(registry, network, &guest->cards[i]);
    }
    return true;
}

static struct card_address card_address_of(const struct network_settings *settings,
                                           const struct vm_card *card, enum ip_family family)
{
    const struct subnet *subnet = &settings->subnets[family];

    return (struct card_address){{card->addresses[family], (uint8_t)subnet->range.prefix_length},
                                 subnet->gateway};
}

struct guest_card registry_card(const struct registry *registry, const struct vm_card *card)
{
    const struct network_settings *settings = &network_of(registry, &card->network)->settings;
    struct guest_card made = {.ip4 = card_address_of(settings, card, FAMILY_IP4),
                              .ip6 = card_address_of(settings, card, FAMILY_IP6),
                              .dns_count = settings->dns_count,
                              .rate = settings->rate,
                              .is_open = settings->is_open,
                              .mtu = (uint16_t)settings->mtu};

    state_text(made.network, sizeof made.network, card->network.text);
    memcpy(made.mac, card->mac, sizeof made.mac);
    memcpy(made.dns, settings->dns, sizeof made.dns);
    return made;
}
