/* The coordinator's side of renewal.h. */
#include "lib/protocol/registration/renewal.h"

#include "lib/attest/evidence_message.h"
#include "lib/base/message.h"
#include "lib/protocol/registration/evidence_transfer.h"

#include "proto/node.pb-c.h"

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
