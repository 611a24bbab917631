/* The network of this boot. A changed configuration does not affect it before the next one. */
#ifndef TCCP_APPLIANCE_NETWORK_H
#define TCCP_APPLIANCE_NETWORK_H

#include "appliance/init/panel.h"
#include "lib/appliance/host_network.h"

struct booted_network {
    struct panel *panel;
    struct host_network plan;
    struct dhcp_lease lease;
};

/* Names the NICs and runs the rendered commands. Returns false if any of them has failed. */
bool booted_network_start(struct booted_network *network, struct panel *panel,
                          const struct host_settings *settings);

/* The interface that takes its address from DHCP, or an empty text. */
const char *booted_network_dhcp_interface(const struct booted_network *network);
/* Replaces the leased address and its routes. There must be such an interface. */
WARN_UNUSED enum status booted_network_lease(struct booted_network *network,
                                             const struct dhcp_lease *lease);

#endif
