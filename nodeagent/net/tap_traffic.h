/* How many bytes have passed a VM's NICs, as the host's kernel counts them on their taps. */
#ifndef TCCP_NODEAGENT_TAP_TRAFFIC_H
#define TCCP_NODEAGENT_TAP_TRAFFIC_H

#include "lib/protocol/net/guest_card.h"

/* From the guest's side: it receives what the tap transmits. */
struct tap_traffic {
    uint64_t received, sent;
};

/* Finds a tap in the text of /proc/net/dev. STATUS_NOT_FOUND, STATUS_MALFORMED. Pure. */
WARN_UNUSED enum status tap_traffic_parse(struct view devices, const char *tap,
                                          struct tap_traffic *ret_traffic);

/* The sum of these NICs. It fails if one of them is missing. */
WARN_UNUSED enum status tap_traffic_read(const struct guest_card *cards, unsigned card_count,
                                         struct tap_traffic *ret_traffic);

#endif
