/* The relay of consoles in a member: who may have which console by the state, and on which node's
 * connection it is. */
#ifndef TCCP_TCD_CONSOLE_ROUTES_H
#define TCCP_TCD_CONSOLE_ROUTES_H

#include "tcd/nodes/console_relay.h"
#include "tcd/nodes/node_link.h"
#include "tcd/state/consensus.h"

struct console_routes {
    const struct consensus *consensus;
    struct node_link nodes;
};

/* `routes` has to outlive the relay. */
WARN_UNUSED enum status console_routes_open(struct console_routes *routes,
                                            struct console_relay **ret_relay);

#endif
