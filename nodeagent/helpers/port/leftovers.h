/* What cards leave behind when their taps go. */
#ifndef TCCP_NODEAGENT_PORT_LEFTOVERS_H
#define TCCP_NODEAGENT_PORT_LEFTOVERS_H

#include "nodeagent/helpers/port/wiring.h"

/*
 * Deletes every table and ifb that has a card's name and no tap, of any instance: a launcher that
 * was killed has no successor under its process id. A tap of this instance that has no filter is
 * switched off, until the agent says what it is for. False: try again later.
 */
bool leftovers_sweep(const struct port_host *host);

#endif
