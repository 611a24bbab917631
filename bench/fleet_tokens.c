/* Each of the fleet's VMs asks for its next token as soon as it has the last one. */
#include "bench/fleet_host.h"

#include "lib/base/message.h"
#include "lib/protocol/token/token_line.h"

void fleet_token_ask(struct fleet_host *host, struct view vm)
{
    Tccp__TokenRequest request = TCCP__TOKEN_REQUEST__INIT;
    OWN(bytes) struct bytes bytes = {0};

    request.vm = protobuf_data(vm);
    request.id = protobuf_string("1");
    request.audience = protobuf_string("vault");
    ASSERT(protobuf_pack(&request.base, TOKEN_MESSAGE_SIZE_MAX, &bytes) == STATUS_OK);
    fleet_host_send(host, TCCP__NODE_MESSAGE_KIND__TOKEN_REQUEST, bytes_view(&bytes));
}

enum status fleet_token_receive(struct fleet_host *host, struct view payload)
{
    OWN(message)
    Tccp__TokenReply *reply = (Tccp__TokenReply *)protobuf_unpack(&tccp__token_reply__descriptor,
                                                                  payload, TOKEN_MESSAGE_SIZE_MAX);

    if (!reply) {
        return STATUS_MALFORMED;
    }
    host->fleet->counts.tokens += reply->token[0] != '\0';
    if (host->fleet->wants_tokens) {
        fleet_token_ask(host, protobuf_view(reply->vm));
    }
    return STATUS_OK;
}
