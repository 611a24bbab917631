/* DHCP (RFC 2131) for a card that has one address, and never another. Whole frames. Pure. */
#ifndef TCCP_NODEAGENT_PORT_DHCP_MESSAGE_H
#define TCCP_NODEAGENT_PORT_DHCP_MESSAGE_H

#include "lib/protocol/net/guest_card.h"

enum {
    DHCP_SERVER_PORT = 67,
    DHCP_CLIENT_PORT = 68,
    DHCP_FRAME_SIZE_MAX = 1514,
    DHCP_LEASE_S = 7 * 24 * 3600,
};

/* What gets an answer; the numbers are the protocol's. */
enum dhcp_question { DHCP_DISCOVER = 1, DHCP_REQUEST = 3, DHCP_INFORM = 8 };

struct dhcp_request {
    enum dhcp_question question;
    uint8_t mac[MAC_SIZE]; /* of the frame, and of the client that it names */
    uint32_t transaction;
    bool wants_broadcast;
    uint8_t has[IP4_SIZE], wants[IP4_SIZE]; /* zeros: none */
};

struct dhcp_frame {
    uint8_t data[400];
    size_t size;
};

/* False for all else that a guest may send. */
bool dhcp_request_parse(struct view frame, struct dhcp_request *ret_request);
/* False where the request is not from this card. */
bool dhcp_answer(const struct dhcp_request *request, const struct guest_card *card,
                 struct dhcp_frame *ret_frame);

#endif
