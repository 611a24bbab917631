/*
 * Networks (networks.c) and the cards that VMs have on them (cards.c). No MAC and no address is
 * that of two cards: ranges do not overlap, and a card is taken back only when no copy of its VM
 * can run any more.
 */
#ifndef TCCP_CORE_NETWORKS_H
#define TCCP_CORE_NETWORKS_H

#include "tcd/core/registry.h"

const struct network *registry_network_next(const struct registry *registry, size_t *cursor);
const struct network *registry_network(const struct registry *registry, const char *name);

/* By themselves. REFUSAL_MALFORMED, with a sentence for the operator. */
WARN_UNUSED enum status network_settings_check(const struct network_settings *settings,
                                               struct refusal *ret_refusal);
bool network_is_for(const struct network *network, const struct digest *customer);
/* The address of its gateway or of one of its name servers is no card's. */
bool network_reserves(const struct network_settings *settings, const struct ip_address *address);
/* How many cards it can have in all. */
uint32_t network_capacity(const struct network_settings *settings);
/* The first CARD_MAC_NETWORK_SIZE bytes are the network's. */
void network_mac(const struct network *network, uint32_t card, uint8_t ret_mac[MAC_SIZE]);

/* As a node makes it. */
struct guest_card registry_card(const struct registry *registry, const struct vm_card *card);

/* --- internal to the core --- */

enum refusal_code network_add(struct registry *registry, const struct command *command);
enum refusal_code network_remove(struct registry *registry, const struct command *command);
WARN_UNUSED enum status network_check_beside_others(const struct registry *registry,
                                                    const struct network_settings *settings,
                                                    struct refusal *ret_refusal);
void network_insert(struct registry *registry, struct network *network);

/* The networks exist, are for this customer, and have room. */
WARN_UNUSED enum status cards_check(const struct registry *registry,
                                    const struct guest_launch *launch,
                                    const struct digest *customer, struct refusal *ret_refusal);
/* These two after that check: how many addresses it takes, and the cards. */
unsigned cards_address_count(const struct registry *registry, const struct guest_launch *launch);
void cards_give_out(struct registry *registry, const struct guest_launch *launch,
                    struct vm_guest *guest);
void cards_take_back(struct registry *registry, struct vm_guest *guest);

/* The way from a VM's NICs to one on each of these networks. */
struct card_plan {
    unsigned count;
    struct vm_card cards[GUEST_CARD_COUNT_MAX]; /* a new one has only its network */
    bool is_kept[GUEST_CARD_COUNT_MAX];
    struct guest_launch added, removed; /* only their networks */
};
struct card_plan cards_plan(const struct vm_guest *guest, const struct core_name *networks,
                            unsigned count);
/* After cards_check() of the added ones. */
void cards_replace(struct registry *registry, const struct card_plan *plan, struct vm_guest *guest);

/* Of a snapshot. False: they cannot have been given out, and the registry is of no use any more. */
bool cards_restore(struct registry *registry, struct vm_guest *guest);

#endif
