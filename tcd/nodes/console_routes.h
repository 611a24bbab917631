/* The relay of consoles in a member: who may have which console by the state, and on which node's
 * connection it is. */
#ifndef TCCP_TCD_CONSOLE_ROUTES_H
#define TCCP_TCD_CONSOLE_ROUTES_H

#include "tcd/nodes/console_relay.h"
#include "tcd/server/tcd.h"

WARN_UNUSED enum status console_routes_open(struct tcd *tcd, struct console_relay **ret_relay);

#endif
