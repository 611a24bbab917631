/* The fleet's VMs use their token ports. Each either asks for its next token as soon as it has the
 * last one, or asks for its peers as often as the guest's script does. */
#include "bench/fleet_host.h"

#include "lib/base/message.h"
#include "lib/protocol/net/private_network.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <stdlib.h>

enum { PEERS_PERIOD_MS = 5000 };

static void request_send(struct fleet_host *host, struct view vm, size_t id, const char *audience,
                         const char *nonce)
{
    Tccp__TokenRequest request = TCCP__TOKEN_REQUEST__INIT;
    OWN(bytes) struct bytes bytes = {0};
    char id_text[24];

    (void)snprintf(id_text, sizeof id_text, "%zu", id);
    request.vm = protobuf_data(vm);
    request.id = id_text;
    request.audience = protobuf_string(audience);
    request.nonce = protobuf_string(nonce);
    ASSERT(protobuf_pack(&request.base, TOKEN_MESSAGE_SIZE_MAX, &bytes) == STATUS_OK);
    fleet_host_send(host, TCCP__NODE_MESSAGE_KIND__TOKEN_REQUEST, bytes_view(&bytes));
}

void fleet_token_ask(struct fleet_host *host, struct view vm)
{
    request_send(host, vm, 1, "vault", "");
}

/* Guests do not ask in step, so consecutive requests come from different hosts. */
static void peers_ask(uv_timer_t *timer)
{
    struct fleet *fleet = timer->data;
    const uint64_t due_count =
        (time_boot_ms() - fleet->peers_since_ms) * fleet->count * COPIES_PER_NODE / PEERS_PERIOD_MS;

    for (; fleet->peers_request_count < due_count; fleet->peers_request_count++) {
        struct fleet_host *host = &fleet->hosts[fleet->peers_request_count % fleet->count];
        const size_t position = fleet->peers_request_count / fleet->count % COPIES_PER_NODE;
        const struct digest *vm = fleet_vm_at(host, position);

        if (vm && host->state == HOST_LIVE) {
            request_send(host, digest_view(vm), position, PRIVATE_PEERS_REQUEST,
                         host->peer_versions[position]);
        }
    }
}

void fleet_want_peers(struct fleet *fleet)
{
    fleet->peers_since_ms = time_boot_ms();
    fleet->peers_timer.data = fleet;
    ASSERT(uv_timer_init(fleet->loop, &fleet->peers_timer) == 0 &&
           uv_timer_start(&fleet->peers_timer, peers_ask, 1, 1) == 0);
}

static void peers_receive(struct fleet_host *host, const Tccp__TokenReply *reply)
{
    struct fleet_counts *counts = &host->fleet->counts;
    const size_t position = strtoul(reply->id, NULL, 10) % COPIES_PER_NODE;
    const size_t length = strcspn(reply->token, " ");

    if (length == 0) {
        counts->peers_refused++;
    } else if (reply->token[length] == '\0') {
        counts->peers_unchanged++;
    } else {
        counts->peers_lists++;
        (void)snprintf(host->peer_versions[position], sizeof host->peer_versions[position], "%.*s",
                       (int)length, reply->token);
    }
}

enum status fleet_token_receive(struct fleet_host *host, struct view payload)
{
    OWN(message)
    Tccp__TokenReply *reply = (Tccp__TokenReply *)protobuf_unpack(&tccp__token_reply__descriptor,
                                                                  payload, TOKEN_REPLY_SIZE_MAX);

    if (!reply) {
        return STATUS_MALFORMED;
    }
    if (host->fleet->peers_since_ms != 0) {
        peers_receive(host, reply);
        return STATUS_OK;
    }
    host->fleet->counts.tokens += reply->token[0] != '\0';
    if (host->fleet->wants_tokens) {
        fleet_token_ask(host, protobuf_view(reply->vm));
    }
    return STATUS_OK;
}
