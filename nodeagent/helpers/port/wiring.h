/* The cards of one VM on the host: made, and brought back to what they should be. */
#ifndef TCCP_NODEAGENT_PORT_WIRING_H
#define TCCP_NODEAGENT_PORT_WIRING_H

#include "nodeagent/helpers/port/device.h"
#include "nodeagent/helpers/port/ruleset.h"
#include "nodeagent/net/card_name.h"
#include "nodeagent/net/port_message.h"

struct port_network {
    char name[NAME_LENGTH_MAX + 1];
    char bridge[NET_DEVICE_NAME_SIZE];
};

struct port_host {
    uint32_t instance;
    const struct port_network *networks;
    size_t network_count;
    int responder_fd; /* dhcp_responder.h */
    struct netlink *route;
    struct ruleset *ruleset;
};

/* Zeros, and a request, are one of which nothing is known yet. */
struct wiring {
    struct port_request wanted;
    bool is_filtered; /* all its taps have a whole filter, if perhaps with an older firewall */
    bool is_current;  /* ... and it has the firewall that is wanted */
    bool is_gone;     /* none of its taps is left */
    struct port_status status;
    struct wired_card {
        uint32_t ifb;   /* the device to which its filter hands frames */
        bool is_served; /* by the DHCP responder */
    } cards[GUEST_CARD_COUNT_MAX];
};

struct card_id wiring_card_id(const struct wiring *wiring, const struct port_host *host,
                              unsigned card);

/* New taps, filtered and up, which are the caller's; older ones of these MACs are deleted. False,
 * with the problem in its status. */
bool wiring_make(struct wiring *wiring, const struct port_host *host, int *ret_taps);
/* Mends what is not as wanted, and sets their status. A tap without its filter or bridge is down.
 * Several at once, because libnftables reads all tables of the host for each transaction. */
enum { WIRINGS_AT_ONCE = 16 };
void wiring_tend(struct wiring *const *wirings, unsigned count, const struct port_host *host);

#endif
