/*
 * The agent's side of tccp-port(8): it says which cards a VM has and who may reach them, and the
 * client sees to it that this holds, over restarts of tccp-port. No call blocks, and none calls
 * back before it returns. A callback may free its own handle, or any other, but not the client.
 */
#ifndef TCCP_NODEAGENT_PORT_PORT_CLIENT_H
#define TCCP_NODEAGENT_PORT_PORT_CLIENT_H

#include "nodeagent/net/port_message.h"

enum { PORT_PATIENCE_MS = 20 * 1000 }; /* how long tccp-port may be silent */

struct uv_loop_s;
struct port_client;
struct port_cards; /* of one VM */

/* The descriptor stays the caller's. */
WARN_UNUSED enum status port_client_new(struct uv_loop_s *loop, int fd,
                                        struct port_client **ret_client);
/* After all its handles. The memory is freed by the loop's next turn. */
void port_client_free(struct port_client *client);

/* All of it is copied. */
struct port_plan {
    const struct guest_card *cards;
    unsigned card_count; /* 1 to GUEST_CARD_COUNT_MAX */
    const struct firewall *firewall;
    uint64_t allow_number;
    bool has_taps; /* a QEMU holds them already: an earlier agent started it */
};

struct port_events {
    /* Once, and never with has_taps. Either `taps`, one for each card, in order, which are now the
     * callee's to close (IFF_VNET_HDR, non-blocking, close-on-exec; up and filtered), or `refusal`
     * (REFUSAL_CARD, fit for the customer), after which the handle does nothing more. */
    void (*on_taps)(void *argument, const int *taps, const struct refusal *refusal);
    /* After the taps, and from then on whenever one of the two changes: the firewall that is in
     * force (0 also while none is known to be), and why the cards are not as they should be ("":
     * they are; fit for the customer, and shorter than REFUSAL_DETAIL_SIZE). */
    void (*on_status)(void *argument, uint64_t allow_number, const char *problem);
    void *argument;
};

WARN_UNUSED enum status port_cards_new(struct port_client *client, const struct port_plan *plan,
                                       const struct port_events *events,
                                       struct port_cards **ret_cards);
/* Replaces all rules, on all its cards at once. A number that is not higher than the handle's is
 * ignored. */
void port_cards_allow(struct port_cards *cards, const struct firewall *firewall,
                      uint64_t allow_number);
/* Leaves the cards as they are: a card ends when the last descriptor of its tap is closed. */
void port_cards_free(struct port_cards *cards);

#endif
