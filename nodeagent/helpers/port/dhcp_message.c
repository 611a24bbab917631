#include "nodeagent/helpers/port/dhcp_message.h"

#include "lib/base/arithmetic.h"
#include "nodeagent/helpers/port/device.h"

#include <string.h>

enum {
    ETHER_SIZE = 14,
    ETHER_TYPE_IP4 = 0x0800,
    IP_SIZE = 20,
    IP_PLAIN = 0x45, /* version 4, no options */
    IP_FRAGMENT_BITS = 0x3fff,
    IP_PROTOCOL_UDP = 17,
    UDP_SIZE = 8,
    BOOTP_REQUEST = 0x01010600, /* operation, Ethernet, size of a MAC, no hops */
    BOOTP_REPLY = 0x02010600,
    BOOTP_BROADCAST = 0x8000,
    BOOTP_UNUSED_SIZE = 10 + 64 + 128, /* behind the MAC: its padding, and two names */
    BOOTP_SIZE_MIN = 300,
    COOKIE = 0x63825363,
};
enum { OFFER = 2, ACK = 5, NAK = 6 };
enum {
    OPTION_PAD = 0,
    OPTION_MASK = 1,
    OPTION_ROUTER = 3,
    OPTION_DNS = 6,
    OPTION_MTU = 26,
    OPTION_WANTED = 50,
    OPTION_LEASE = 51,
    OPTION_TYPE = 53,
    OPTION_SERVER = 54,
    OPTION_END = 255,
};

/* Checksums are not looked at: a guest leaves them to its card. */
static struct view udp_body(struct view frame, uint8_t ret_mac[MAC_SIZE])
{
    struct reader reader = reader_of(frame);
    uint16_t size;

    (void)reader_view(&reader, MAC_SIZE);
    reader_copy(&reader, ret_mac, MAC_SIZE);
    reader_require(&reader, reader_u16(&reader) == ETHER_TYPE_IP4);
    reader_require(&reader, reader_u8(&reader) == IP_PLAIN);
    (void)reader_view(&reader, 5); /* service, size, id */
    reader_require(&reader, (reader_u16(&reader) & IP_FRAGMENT_BITS) == 0);
    (void)reader_u8(&reader); /* hops */
    reader_require(&reader, reader_u8(&reader) == IP_PROTOCOL_UDP);
    (void)reader_view(&reader, 2 + 2 * IP4_SIZE + 2); /* checksum, addresses, its port */
    reader_require(&reader, reader_u16(&reader) == DHCP_SERVER_PORT);
    size = reader_u16(&reader);
    (void)reader_u16(&reader); /* checksum */
    reader_require(&reader, size >= UDP_SIZE);
    return reader_view(&reader, (size_t)size - UDP_SIZE);
}

bool dhcp_request_parse(struct view frame, struct dhcp_request *ret_request)
{
    struct dhcp_request request = {0};
    struct reader reader = reader_of(udp_body(frame, request.mac));
    uint8_t option, type = 0;

    reader_require(&reader, reader_u32(&reader) == BOOTP_REQUEST);
    request.transaction = reader_u32(&reader);
    (void)reader_u16(&reader); /* seconds */
    request.wants_broadcast = reader_u16(&reader) & BOOTP_BROADCAST;
    reader_copy(&reader, request.has, IP4_SIZE);
    (void)reader_view(&reader, (size_t)3 * IP4_SIZE); /* for servers and relays */
    reader_require(&reader, view_equal(reader_view(&reader, MAC_SIZE), VIEW_OF_ARRAY(request.mac)));
    (void)reader_view(&reader, BOOTP_UNUSED_SIZE);
    reader_require(&reader, reader_u32(&reader) == COOKIE);
    while (!reader.bad && reader.left > 0 && (option = reader_u8(&reader)) != OPTION_END) {
        const struct view value =
            reader_view(&reader, option == OPTION_PAD ? 0 : reader_u8(&reader));

        if (option == OPTION_TYPE && value.size == 1) {
            type = value.data[0];
        } else if (option == OPTION_WANTED && value.size == IP4_SIZE) {
            memcpy(request.wants, value.data, IP4_SIZE);
        }
    }
    if (reader.bad || (type != DHCP_DISCOVER && type != DHCP_REQUEST && type != DHCP_INFORM)) {
        return false;
    }
    request.question = (enum dhcp_question)type;
    *ret_request = request;
    return true;
}

/* Not a struct writer: the responder cannot allocate. NULL leaves zeros. */
static void put(struct dhcp_frame *frame, const uint8_t *data, size_t size)
{
    ASSERT(size <= sizeof frame->data - frame->size);
    if (data) {
        memcpy(frame->data + frame->size, data, size);
    }
    frame->size += size;
}

static void put_number(struct dhcp_frame *frame, size_t number, unsigned size)
{
    while (size-- > 0) {
        put(frame, &(uint8_t){(uint8_t)(number >> 8 * size)}, 1);
    }
}

static void put_option(struct dhcp_frame *frame, uint8_t option, size_t size)
{
    put(frame, (uint8_t[]){option, (uint8_t)size}, 2);
}

static void put_settings(struct dhcp_frame *frame, const struct guest_card *card)
{
    size_t dns_size = 0;

    put_option(frame, OPTION_MASK, IP4_SIZE);
    put_number(frame, (uint32_t)(UINT64_MAX << (32 - card->ip4.own.length)), IP4_SIZE);
    if (card->ip4.gateway.size > 0) {
        put_option(frame, OPTION_ROUTER, IP4_SIZE);
        put(frame, card->ip4.gateway.bytes, IP4_SIZE);
    }
    put_option(frame, OPTION_MTU, 2);
    put_number(frame, card->mtu ? card->mtu : CARD_MTU_DEFAULT, 2);
    for (unsigned i = 0; i < card->dns_count; i++) {
        dns_size += card->dns[i].size == IP4_SIZE ? IP4_SIZE : 0;
    }
    if (dns_size > 0) {
        put_option(frame, OPTION_DNS, dns_size);
    }
    for (unsigned i = 0; i < card->dns_count; i++) {
        put(frame, card->dns[i].bytes, card->dns[i].size == IP4_SIZE ? IP4_SIZE : 0);
    }
}

static uint16_t ip_checksum(const uint8_t *header)
{
    uint32_t sum = 0;

    for (unsigned i = 0; i < IP_SIZE; i += 2) {
        sum += (uint32_t)header[i] << 8 | header[i + 1];
    }
    sum = (sum & 0xffff) + (sum >> 16);
    return (uint16_t) ~(sum + (sum >> 16));
}

/* Into the room that was left for them. UDP over IPv4 needs no checksum. */
static void put_headers(struct dhcp_frame *frame, const uint8_t *mac, const uint8_t *from,
                        const uint8_t *to)
{
    const size_t size = TAKE(frame->size);

    put(frame, mac, MAC_SIZE);
    put(frame, (uint8_t[])TAP_MAC, MAC_SIZE);
    put_number(frame, ETHER_TYPE_IP4, 2);
    put(frame, (uint8_t[]){IP_PLAIN, 0}, 2);
    put_number(frame, size - ETHER_SIZE, 2);
    put(frame, (uint8_t[]){0, 0, 0, 0, 64, IP_PROTOCOL_UDP, 0, 0}, 8);
    put(frame, from, IP4_SIZE);
    put(frame, to, IP4_SIZE);
    put_number(frame, DHCP_SERVER_PORT, 2);
    put_number(frame, DHCP_CLIENT_PORT, 2);
    put_number(frame, size - ETHER_SIZE - IP_SIZE, 2);
    frame->size = ETHER_SIZE + 10;
    put_number(frame, ip_checksum(frame->data + ETHER_SIZE), 2);
    frame->size = size;
}

static uint8_t answer_type(const struct dhcp_request *request, const uint8_t *own)
{
    const uint8_t *asked =
        view_is_zero(VIEW_OF_ARRAY(request->wants)) ? request->has : request->wants;

    switch (request->question) {
    case DHCP_DISCOVER:
        return OFFER;
    case DHCP_REQUEST:
        return memcmp(asked, own, IP4_SIZE) == 0 ? ACK : NAK;
    case DHCP_INFORM:
        break;
    }
    return ACK;
}

bool dhcp_answer(const struct dhcp_request *request, const struct guest_card *card,
                 struct dhcp_frame *ret_frame)
{
    static const uint8_t everybody[MAC_SIZE] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
    const size_t headers_size = ETHER_SIZE + IP_SIZE + UDP_SIZE;
    const uint8_t *own = card->ip4.own.address.bytes;
    const uint8_t type = answer_type(request, own);
    const bool is_lease = type != NAK && request->question != DHCP_INFORM;
    const bool is_broadcast = request->wants_broadcast || type == NAK;
    /* The guest renews at this address, and whatever it sends to a server's port is seen here. */
    const struct ip_address server =
        card->ip4.gateway.size > 0 ? card->ip4.gateway : ip_prefix_base(&card->ip4.own);
    struct dhcp_frame frame = {.size = headers_size};

    if (card->ip4.own.address.size == 0 || memcmp(request->mac, card->mac, MAC_SIZE) != 0) {
        return false;
    }
    put_number(&frame, BOOTP_REPLY, 4);
    put_number(&frame, request->transaction, 4);
    put_number(&frame, request->wants_broadcast ? BOOTP_BROADCAST : 0, 4);
    put(&frame, type == ACK ? request->has : NULL, IP4_SIZE);
    put(&frame, is_lease ? own : NULL, IP4_SIZE);
    put(&frame, NULL, (size_t)2 * IP4_SIZE);
    put(&frame, card->mac, MAC_SIZE);
    put(&frame, NULL, BOOTP_UNUSED_SIZE);
    put_number(&frame, COOKIE, 4);
    put(&frame, (uint8_t[]){OPTION_TYPE, 1, type}, 3);
    put_option(&frame, OPTION_SERVER, IP4_SIZE);
    put(&frame, server.bytes, IP4_SIZE);
    if (is_lease) {
        put_option(&frame, OPTION_LEASE, 4);
        put_number(&frame, DHCP_LEASE_S, 4);
    }
    if (type != NAK) {
        put_settings(&frame, card);
    }
    put_number(&frame, OPTION_END, 1);
    frame.size = max_u64(frame.size, headers_size + BOOTP_SIZE_MIN);
    put_headers(&frame, is_broadcast ? everybody : card->mac, server.bytes,
                is_broadcast ? everybody : own);
    *ret_frame = frame;
    return true;
}
