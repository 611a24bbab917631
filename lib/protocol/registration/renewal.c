#include "lib/protocol/registration/renewal.h"

#include "lib/attest/evidence_message.h"
#include "lib/base/message.h"
#include "lib/protocol/registration/evidence_transfer.h"

#include "proto/node.pb-c.h"

#include <string.h>

unsigned renewal_return_spread_ms(size_t node_count)
{
    return 2 * (unsigned)node_count;
}

uint64_t renewal_return_by_ms(uint64_t lease_until_ms, uint64_t lease_ms)
{
    return lease_until_ms - lease_ms / 3;
}

uint64_t renewal_register_by_ms(uint64_t lease_until_ms, uint64_t lease_ms)
{
    return lease_until_ms - lease_ms / 8;
}

enum status renewal_read_challenge(struct view challenge, uint64_t registration_id,
                                   uint8_t ret_nonce[NONCE_SIZE],
                                   struct evidence_demand *ret_demand, struct refusal *ret_refusal)
{
    OWN(message)
    Tccp__RenewChallenge *message = (Tccp__RenewChallenge *)protobuf_unpack(
        &tccp__renew_challenge__descriptor, challenge, RENEWAL_MESSAGE_SIZE_MAX);

    if (!message || message->nonce.len != NONCE_SIZE ||
        evidence_demand_of_message(message->demand, ret_demand) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "RenewChallenge");
    }
    if (message->registration_id != registration_id) {
        return refuse(ret_refusal, REFUSAL_REGISTRATION, "asked for %llu, we are %llu",
                      (unsigned long long)message->registration_id,
                      (unsigned long long)registration_id);
    }
    memcpy(ret_nonce, message->nonce.data, NONCE_SIZE);
    return STATUS_OK;
}

struct digest renewal_quote_input(const struct renewal_binding *binding)
{
    return renewal_qualifying(&binding->scope, binding->nonce, binding->registration_id,
                              binding->trusted_key, &binding->channel);
}

enum status renewal_evidence(const struct evidence_view *evidence,
                             const struct storage_space *space, struct bytes *ret_evidence)
{
    Tccp__RenewEvidence message = TCCP__RENEW_EVIDENCE__INIT;
    Tccp__Evidence inner = evidence_view_to_message(evidence);
    Tccp__DirectorySpace items[STORAGE_ROLE_COUNT], *pointers[STORAGE_ROLE_COUNT];

    message.evidence = &inner;
    message.space = pointers;
    for (unsigned role = 0; space && role < STORAGE_ROLE_COUNT; role++) {
        if (space->directories[role].size != 0) {
            tccp__directory_space__init(&items[role]);
            items[role].role = role;
            items[role].size = space->directories[role].size;
            items[role].free = space->directories[role].free;
            pointers[message.n_space++] = &items[role];
        }
    }
    return protobuf_pack(&message.base, EVIDENCE_MESSAGE_SIZE_MAX, ret_evidence);
}
