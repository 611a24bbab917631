#include "nodeagent/net/port_message.h"

#include "lib/base/message.h"

#include "proto/port.pb-c.h"

#include <string.h>

enum { PORT_MESSAGE_SIZE_MAX = 8192 };

_Static_assert((int)PORT_KEEP == (int)TCCP__PORT_REQUEST_KIND__PORT_REQUEST_KIND_KEEP &&
                   (int)PORT_STATUS == (int)TCCP__PORT_ANSWER_KIND__PORT_ANSWER_KIND_STATUS,
               "the kinds are numbered as in the schema");

bool port_status_equal(const struct port_status *left, const struct port_status *right)
{
    return left->allow_number == right->allow_number && strcmp(left->problem, right->problem) == 0;
}

enum status port_request_build(const struct port_request *request, struct bytes *ret_bytes)
{
    const struct firewall_text allow = firewall_show(&request->firewall);
    Tccp__PortRequest message = TCCP__PORT_REQUEST__INIT;
    struct bytes cards[GUEST_CARD_COUNT_MAX] = {{0}};
    ProtobufCBinaryData fields[GUEST_CARD_COUNT_MAX];
    enum status status = STATUS_OK;

    ASSERT(request->card_count <= GUEST_CARD_COUNT_MAX);
    for (unsigned i = 0; status == STATUS_OK && i < request->card_count; i++) {
        status = guest_card_build(&request->cards[i], &cards[i]);
        fields[i] = protobuf_data(bytes_view(&cards[i]));
    }
    message.kind = (Tccp__PortRequestKind)request->kind;
    message.life = request->life;
    message.tag = request->tag;
    message.cards = fields;
    message.n_cards = request->card_count;
    message.allow = protobuf_string(allow.text);
    message.allow_number = request->allow_number;
    if (status == STATUS_OK) {
        status = protobuf_pack(&message.base, PORT_MESSAGE_SIZE_MAX, ret_bytes);
    }
    for (unsigned i = 0; i < request->card_count; i++) {
        bytes_free(&cards[i]);
    }
    return status;
}

static enum status read_cards(const Tccp__PortRequest *message, struct port_request *request)
{
    if (message->n_cards == 0 || message->n_cards > GUEST_CARD_COUNT_MAX) {
        return STATUS_MALFORMED;
    }
    for (unsigned i = 0; i < message->n_cards; i++) {
        TRY(guest_card_parse(protobuf_view(message->cards[i]), &request->cards[i]));
        for (unsigned j = 0; j < i; j++) {
            if (memcmp(request->cards[i].mac, request->cards[j].mac, MAC_SIZE) == 0) {
                return STATUS_MALFORMED;
            }
        }
    }
    request->card_count = (unsigned)message->n_cards;
    return STATUS_OK;
}

enum status port_request_parse(struct view bytes, struct port_request *ret_request)
{
    OWN(message)
    Tccp__PortRequest *message = (Tccp__PortRequest *)protobuf_unpack(
        &tccp__port_request__descriptor, bytes, PORT_MESSAGE_SIZE_MAX);
    struct port_request request = {0};

    if (!message || (int)message->kind < PORT_ASK_HELLO || (int)message->kind > PORT_KEEP) {
        return STATUS_MALFORMED;
    }
    request.kind = (enum port_request_kind)message->kind;
    if (request.kind != PORT_ASK_HELLO) {
        TRY(read_cards(message, &request));
        if (firewall_parse(message->allow, &request.firewall, NULL) != STATUS_OK) {
            return STATUS_MALFORMED;
        }
        request.life = message->life;
        request.tag = message->tag;
        request.allow_number = message->allow_number;
    }
    *ret_request = request;
    return STATUS_OK;
}

enum status port_answer_build(const struct port_answer *answer, struct bytes *ret_bytes)
{
    Tccp__PortAnswer message = TCCP__PORT_ANSWER__INIT;

    message.kind = (Tccp__PortAnswerKind)answer->kind;
    message.life = answer->life;
    message.tag = answer->tag;
    message.allow_number = answer->status.allow_number;
    message.problem = protobuf_string(answer->status.problem);
    return protobuf_pack(&message.base, PORT_MESSAGE_SIZE_MAX, ret_bytes);
}

enum status port_answer_parse(struct view bytes, struct port_answer *ret_answer)
{
    OWN(message)
    Tccp__PortAnswer *message = (Tccp__PortAnswer *)protobuf_unpack(&tccp__port_answer__descriptor,
                                                                    bytes, PORT_MESSAGE_SIZE_MAX);

    if (!message || (int)message->kind < PORT_HELLO || (int)message->kind > PORT_STATUS ||
        message->life == 0 || strlen(message->problem) >= sizeof ret_answer->status.problem ||
        !typed_is_valid(TYPED_ASCII, message->problem, NULL)) {
        return STATUS_MALFORMED;
    }
    *ret_answer = (struct port_answer){.kind = (enum port_answer_kind)message->kind,
                                       .life = message->life,
                                       .tag = message->tag,
                                       .status.allow_number = message->allow_number};
    memcpy(ret_answer->status.problem, message->problem, strlen(message->problem));
    return STATUS_OK;
}
