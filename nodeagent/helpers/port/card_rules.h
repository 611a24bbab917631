/*
 * A card's filter, in the language of nft(8). Its chains hang on the tap itself: they see no other
 * VM's frames, and all of this one's, whatever sent them. docs/reference/network-filter.md says
 * what they let pass, and ADR 95 why there are two tables. Pure.
 */
#ifndef TCCP_NODEAGENT_PORT_CARD_RULES_H
#define TCCP_NODEAGENT_PORT_CARD_RULES_H

#include "nodeagent/net/card_name.h"

#include "lib/base/net/firewall.h"
#include "lib/protocol/net/guest_card.h"

enum { CARD_RULES_SIZE_MAX = 32 * 1024 }; /* of one card's text */

/* Commands that replace all rules of the card, whether or not it has any, and keep what it
 * remembers of the guest's UDP. Its tap has to exist, and its ifb if it has a rate. */
void card_rules_write(struct writer *text, const struct card_id *id, const struct guest_card *card,
                      const struct firewall *firewall);

#endif
