/* What agent and tccp-port say to each other (proto/port.proto). Pure. */
#ifndef TCCP_NODEAGENT_PORT_PORT_MESSAGE_H
#define TCCP_NODEAGENT_PORT_PORT_MESSAGE_H

#include "lib/base/net/firewall.h"
#include "lib/protocol/net/guest_card.h"

enum port_request_kind { PORT_ASK_HELLO = 1, PORT_MAKE, PORT_KEEP };

struct port_request {
    enum port_request_kind kind;
    /* The rest is not of PORT_ASK_HELLO. */
    uint64_t life, tag;
    unsigned card_count; /* at least 1; no MAC stands twice */
    struct guest_card cards[GUEST_CARD_COUNT_MAX];
    struct firewall firewall;
    uint64_t allow_number;
};

enum port_answer_kind { PORT_HELLO = 1, PORT_TAPS, PORT_REFUSED, PORT_STATUS };

struct port_status {
    uint64_t allow_number;
    char problem[REFUSAL_DETAIL_SIZE]; /* a TYPED_ASCII */
};

struct port_answer {
    enum port_answer_kind kind;
    uint64_t life; /* not 0 */
    uint64_t tag;
    struct port_status status;
};

bool port_status_equal(const struct port_status *left, const struct port_status *right);

WARN_UNUSED enum status port_request_build(const struct port_request *request,
                                           struct bytes *ret_bytes);
WARN_UNUSED enum status port_request_parse(struct view bytes, struct port_request *ret_request);
WARN_UNUSED enum status port_answer_build(const struct port_answer *answer,
                                          struct bytes *ret_bytes);
WARN_UNUSED enum status port_answer_parse(struct view bytes, struct port_answer *ret_answer);

#endif
