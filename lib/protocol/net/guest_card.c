#include "lib/protocol/net/guest_card.h"

#include "lib/base/message.h"

#include "proto/vm.pb-c.h"

#include <string.h>

enum { CARD_SIZE_MAX = 512 };

static Tccp__CardAddress *address_message(const struct card_address *address,
                                          Tccp__CardAddress *message)
{
    tccp__card_address__init(message);
    message->address = protobuf_data(ip_address_view(&address->own.address));
    message->prefix_length = address->own.length;
    message->gateway = protobuf_data(ip_address_view(&address->gateway));
    return address->own.address.size > 0 ? message : NULL;
}

enum status guest_card_build(const struct guest_card *card, struct bytes *ret_bytes)
{
    Tccp__Card message = TCCP__CARD__INIT;
    Tccp__CardAddress ip4, ip6;
    ProtobufCBinaryData dns[CARD_DNS_COUNT_MAX];
    OWN(bytes) struct bytes bytes = {0};
    struct guest_card again;

    ASSERT(card->dns_count <= CARD_DNS_COUNT_MAX);
    for (unsigned i = 0; i < card->dns_count; i++) {
        dns[i] = protobuf_data(ip_address_view(&card->dns[i]));
    }
    message.network = protobuf_string(card->network);
    message.mac = protobuf_data(VIEW_OF_ARRAY(card->mac));
    message.ip4 = address_message(&card->ip4, &ip4);
    message.ip6 = address_message(&card->ip6, &ip6);
    message.dns = dns;
    message.n_dns = card->dns_count;
    message.rate = card->rate;
    message.open = card->is_open;
    message.mtu = card->mtu;
    message.drops_private_range = card->drops_private_range;
    message.admits_tunnel = card->admits_tunnel;
    TRY(protobuf_pack(&message.base, CARD_SIZE_MAX, &bytes));
    TRY(guest_card_parse(bytes_view(&bytes), &again));
    *ret_bytes = TAKE(bytes);
    return STATUS_OK;
}

static bool read_address(const Tccp__CardAddress *message, size_t size,
                         struct card_address *address)
{
    if (!message) {
        return true;
    }
    address->own.length = (uint8_t)message->prefix_length;
    return message->address.len == size && message->prefix_length > 0 &&
           message->prefix_length <= 8 * size &&
           (message->gateway.len == 0 || message->gateway.len == size) &&
           ip_address_of_view(protobuf_view(message->address), &address->own.address) &&
           ip_address_of_view(protobuf_view(message->gateway), &address->gateway);
}

static bool is_zero_or_within(uint64_t value, uint64_t least, uint64_t most)
{
    return value == 0 || (value >= least && value <= most);
}

enum status guest_card_parse(struct view bytes, struct guest_card *ret_card)
{
    OWN(message)
    Tccp__Card *message =
        (Tccp__Card *)protobuf_unpack_strict(&tccp__card__descriptor, bytes, CARD_SIZE_MAX);
    struct guest_card card = {.network = ""};

    if (!message || !typed_is_valid(TYPED_NAME, message->network, NULL) ||
        !message_copy(message->mac, card.mac, sizeof card.mac) || card.mac[0] != 0x02 ||
        !read_address(message->ip4, IP4_SIZE, &card.ip4) ||
        !read_address(message->ip6, IP6_SIZE, &card.ip6) || message->n_dns > CARD_DNS_COUNT_MAX ||
        !is_zero_or_within(message->rate, CARD_RATE_MIN, CARD_RATE_MAX) ||
        !is_zero_or_within(message->mtu, CARD_MTU_MIN, CARD_MTU_MAX)) {
        return STATUS_MALFORMED;
    }
    for (; card.dns_count < message->n_dns; card.dns_count++) {
        const struct view server = protobuf_view(message->dns[card.dns_count]);

        if (server.size == 0 || !ip_address_of_view(server, &card.dns[card.dns_count])) {
            return STATUS_MALFORMED;
        }
    }
    strcpy(card.network, message->network);
    card.rate = message->rate;
    card.is_open = message->open;
    card.mtu = (uint16_t)message->mtu;
    card.drops_private_range = message->drops_private_range;
    card.admits_tunnel = message->admits_tunnel;
    *ret_card = card;
    return STATUS_OK;
}
