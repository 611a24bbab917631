/* Checks of the addresses that a daemon listens on and connects to. They block. */
#ifndef TCCP_CHECKUP_NETWORK_H
#define TCCP_CHECKUP_NETWORK_H

#include "lib/checkup/checkup.h"

/* Checks that a member accepts TCP connections. `source` says where its address is set. */
void checkup_member_address(struct checkup *checkup, const char *address, const char *source);

/* Checks that this host has the address and, unless the daemon runs, that its port is free. */
void checkup_own_address(struct checkup *checkup, const char *address, const char *source,
                         bool is_running);

#endif
