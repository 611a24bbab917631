/* A VM's network card, as the coordinator gives it out and a node makes it. */
#ifndef TCCP_PROTOCOL_GUEST_CARD_H
#define TCCP_PROTOCOL_GUEST_CARD_H

#include "lib/base/net/ip.h"
#include "lib/base/typed.h"

enum {
    GUEST_CARD_COUNT_MAX = 8, /* of one VM */
    CARD_DNS_COUNT_MAX = 4,
    CARD_MAC_NETWORK_SIZE = 3, /* the first bytes of a MAC, which name the card's network */
    CARD_MTU_MIN = 1280,
    CARD_MTU_DEFAULT = 1500,
    CARD_MTU_MAX = 9000,
};
#define CARD_RATE_MIN UINT64_C(100000)        /* bits a second */
#define CARD_RATE_MAX UINT64_C(1000000000000) /* bits a second */

struct card_address {
    struct ip_prefix own;      /* without an address: the coordinator gives none of this family */
    struct ip_address gateway; /* there may be none */
};

struct guest_card {
    char network[NAME_LENGTH_MAX + 1]; /* a TYPED_NAME */
    uint8_t mac[MAC_SIZE];             /* 02:..., so local and of one station */
    struct card_address ip4, ip6;
    unsigned dns_count;
    struct ip_address dns[CARD_DNS_COUNT_MAX];
    uint64_t rate; /* bits a second, each way; 0: no limit */
    bool is_open;  /* the network's other cards reach it whatever the firewall says */
    uint16_t mtu;  /* 0: CARD_MTU_DEFAULT */
    /* The agent sets these for a member of a private network, whatever the coordinator has sent. */
    bool drops_private_range, admits_tunnel;
};

/* A Card of proto/vm.proto. STATUS_MALFORMED for whatever is outside the limits above. */
WARN_UNUSED enum status guest_card_build(const struct guest_card *card, struct bytes *ret_bytes);
WARN_UNUSED enum status guest_card_parse(struct view bytes, struct guest_card *ret_card);

#endif
