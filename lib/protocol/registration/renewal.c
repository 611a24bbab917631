#include "lib/protocol/registration/renewal.h"

#include "lib/attest/evidence_message.h"
#include "lib/base/message.h"
#include "lib/protocol/registration/evidence_transfer.h"

#include "proto/node.pb-c.h"

#include <string.h>

enum { RENEWAL_MESSAGE_SIZE_MAX = REGISTRATION_MESSAGE_SIZE_MAX };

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

unsigned renewal_rotation_lease_s(size_t node_count)
{
    return (unsigned)(node_count * 18 / 1000);
}

enum status renewal_challenge(const struct renewal_binding *binding,
                              const struct evidence_demand *demand, struct bytes *ret_challenge)
{
    Tccp__RenewChallenge message = TCCP__RENEW_CHALLENGE__INIT;
    Tccp__EvidenceDemand inner = evidence_demand_to_message(demand);

    message.nonce = protobuf_data(VIEW_OF_ARRAY(binding->nonce));
    message.registration_id = binding->registration_id;
    message.demand = &inner;
    return protobuf_pack(&message.base, RENEWAL_MESSAGE_SIZE_MAX, ret_challenge);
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

/* A figure that makes no sense is ignored, because it must not cost the node its lease. */
static struct storage_space space_of_message(const Tccp__RenewEvidence *message)
{
    struct storage_space space = {0};

    for (size_t i = 0; i < message->n_space; i++) {
        const Tccp__DirectorySpace *item = message->space[i];

        if (item->role < STORAGE_ROLE_COUNT && item->free <= item->size &&
            item->size <= INT64_MAX) {
            space.directories[item->role] = (struct directory_space){item->size, item->free};
        }
    }
    return space;
}

enum status renewal_appraise(const struct renewal_binding *binding, struct view evidence,
                             const struct renewal_appraiser *appraiser,
                             struct appraisal *ret_appraisal, struct refusal *ret_refusal)
{
    OWN(message)
    Tccp__RenewEvidence *message = (Tccp__RenewEvidence *)protobuf_unpack_within(
        &tccp__renew_evidence__descriptor, evidence, EVIDENCE_MESSAGE_SIZE_MAX,
        evidence.size + EVIDENCE_OVERHEAD_MAX);
    struct digest qualifying = renewal_quote_input(binding);
    struct evidence_view view;

    if (!message || !message->evidence) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "RenewEvidence");
    }
    if (appraiser->ret_space) {
        *appraiser->ret_space = space_of_message(message);
    }
    view = evidence_view_of_message(message->evidence);
    return appraisal_run(&view,
                         &(struct appraisal_inputs){
                             .policy = appraiser->policy,
                             .references = appraiser->references,
                             .qualifying = digest_view(&qualifying),
                             .ak_trust = AK_TRUST_BY_NAME,
                             .expected_ak = appraiser->ak_name,
                             .ak = appraiser->ak,
                             .previous = appraiser->previous,
                             .is_whole = appraiser->is_whole,
                             .keeps_verdict = appraiser->keeps_verdict,
                             .more_pcrs = appraiser->more_pcrs,
                             .now_s = appraiser->now_s,
                         },
                         ret_appraisal, ret_refusal);
}
