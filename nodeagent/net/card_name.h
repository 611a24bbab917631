/*
 * The names of what a card has on its host. They follow from the launcher's process id and the MAC,
 * so a new tccp-port finds them again, and two nodes in one network namespace never meet. Pure.
 */
#ifndef TCCP_NODEAGENT_PORT_CARD_NAME_H
#define TCCP_NODEAGENT_PORT_CARD_NAME_H

#include "lib/base/net/ip.h"

enum { CARD_INSTANCE_MAX = (1 << 24) - 1 };

enum card_part {
    CARD_TAP,    /* "tg" and 13 letters and digits */
    CARD_IFB,    /* where the guest's frames wait for their rate */
    CARD_FILTER, /* a table of nftables */
    CARD_GUARD,  /* another */
};

struct card_id {
    uint32_t instance;
    uint8_t mac[MAC_SIZE];
};

struct card_name {
    char text[32];
};

struct card_name card_name(const struct card_id *id, enum card_part part);
/* False for any name that card_name() does not give to this part. */
bool card_name_parse(const char *name, enum card_part part, struct card_id *ret_id);

#endif
