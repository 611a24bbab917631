#include "lib/perimeter/endorsement_request.h"

#include "lib/attest/evidence_message.h"
#include "lib/base/message.h"

#include <inttypes.h>

struct digest endorsement_request_qualifying(const struct scope *scope, struct view tc_sign,
                                             struct view tc_kem,
                                             const struct manifest_member *member,
                                             struct view challenge)
{
    struct canonical canonical = canonical_begin("tccp-endorsement-request", scope);

    canonical_field(&canonical, tc_sign);
    canonical_field(&canonical, tc_kem);
    canonical_field(&canonical, view_string(member->name));
    canonical_field(&canonical, tpm_name_view(&member->ek_name));
    canonical_field(&canonical, tpm_name_view(&member->ak_name));
    if (challenge.size) {
        canonical_field(&canonical, challenge);
    }
    return canonical_hash(&canonical);
}

struct digest founding_documents_digest(const struct perimeter_root *root,
                                        const struct manifest *manifest)
{
    const struct scope scope = {root->id, manifest->epoch};
    struct canonical canonical = canonical_begin("tccp-founding-documents", &scope);

    canonical_digest(&canonical, &manifest->digest);
    canonical_number(&canonical, root->succession);
    canonical_number(&canonical, root->threshold);
    for (size_t i = 0; i < root->key_count; i++) {
        canonical_digest(&canonical, &root->keys[i].id);
    }
    return canonical_hash(&canonical);
}

struct digest closed_founding_qualifying(const struct digest *request,
                                         const struct perimeter_root *root,
                                         const struct manifest *manifest)
{
    const struct scope scope = {root->id, manifest->epoch};
    const struct digest documents = founding_documents_digest(root, manifest);
    struct canonical canonical = canonical_begin("tccp-closed-founding", &scope);

    canonical_digest(&canonical, request);
    canonical_digest(&canonical, &documents);
    return canonical_hash(&canonical);
}

enum status seed_signature_input(const struct scope *scope, const Tccp__EndorsementRequest *request,
                                 struct bytes *ret_input)
{
    struct canonical canonical = canonical_begin("tccp-renewal-quote", scope);
    const struct digest digest = sha256(protobuf_view(request->evidence->quote));

    canonical_digest(&canonical, &digest);
    canonical_number(&canonical, request->manifest_version);
    canonical_field(&canonical, protobuf_view(request->manifest_digest));
    canonical_number(&canonical, request->succession);
    canonical_number(&canonical, request->retired_before);
    return canonical_take(&canonical, ret_input);
}

static enum status seed_signature_check(const Tccp__EndorsementRequest *message,
                                        const struct scope *scope)
{
    OWN(public_key) struct public_key *key = NULL;
    OWN(bytes) struct bytes input = {0};

    TRY(public_key_parse(protobuf_view(message->tc_sign), &key));
    TRY(seed_signature_input(scope, message, &input));
    return signature_check(key, bytes_view(&input), protobuf_view(message->seed_signature));
}

enum status member_request_appraise(const struct manifest *manifest,
                                    const struct manifest_member *member,
                                    const Tccp__Evidence *evidence, const struct digest *qualifying,
                                    struct appraisal *ret_appraisal, struct refusal *ret_refusal)
{
    const struct appraisal_inputs inputs = {
        .policy = &manifest->member_policy->pcrs,
        .qualifying = digest_view(qualifying),
        .ak_trust = AK_TRUST_BY_NAME,
        .expected_ak = &member->ak_name,
    };
    struct evidence_view view;

    if (!evidence) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the request carries no evidence");
    }
    view = evidence_view_of_message(evidence);
    return appraisal_run(&view, &inputs, ret_appraisal, ret_refusal);
}

static enum status request_read(const Tccp__EndorsementRequest *message,
                                const struct perimeter_root *root, const struct manifest *manifest,
                                struct view challenge, struct endorsement_request *ret_request,
                                struct refusal *ret_refusal)
{
    const struct view answered = protobuf_view(message->challenge);
    const struct scope scope = {manifest->perimeter_id, manifest->epoch};
    struct endorsement *endorsement = &ret_request->endorsement;
    const bool is_closed =
        message->format == ENDORSEMENT_REQUEST_CLOSED_FOUNDING && answered.size == 0;
    struct digest qualifying;
    enum status status;

    if (!is_closed && message->format != endorsement_request_format(answered)) {
        return refuse(ret_refusal, REFUSAL_VERSION, "endorsement request of format %" PRIu32,
                      message->format);
    }
    if (!view_equal(protobuf_view(message->perimeter_id), digest_view(&manifest->perimeter_id))) {
        return refuse(ret_refusal, REFUSAL_WRONG_PERIMETER, "endorsement request");
    }
    if (message->epoch != manifest->epoch) {
        return refuse(ret_refusal, REFUSAL_EPOCH_MISMATCH,
                      "the request is for epoch %" PRIu64 ", the manifest for %" PRIu64,
                      message->epoch, manifest->epoch);
    }
    if (challenge.size && !view_equal(answered, challenge)) {
        return refuse(ret_refusal, REFUSAL_REQUEST_NOT_FRESH, "it was made %s",
                      answered.size ? "for another challenge" : "without a challenge");
    }
    TRY(endorsement_read_keys(message->tc_sign, message->tc_kem, endorsement, ret_refusal));
    ret_request->member = manifest_member_by_name(manifest, message->member);
    if (!ret_request->member) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND,
                      "the manifest has no member of the name that the request gives");
    }
    ret_request->has_challenge = answered.size > 0;
    endorsement->perimeter_id = manifest->perimeter_id;
    endorsement->epoch = manifest->epoch;
    qualifying = endorsement_request_qualifying(&scope, perimeter_key_view(&endorsement->tc_sign),
                                                VIEW_OF_ARRAY(endorsement->tc_kem),
                                                ret_request->member, answered);
    if (is_closed) {
        qualifying = closed_founding_qualifying(&qualifying, root, manifest);
    }
    status = member_request_appraise(manifest, ret_request->member, message->evidence, &qualifying,
                                     &ret_request->appraisal, ret_refusal);
    if (is_closed && status == STATUS_REFUSED && ret_refusal &&
        ret_refusal->code == REFUSAL_QUOTE_BINDING) {
        return refuse(ret_refusal, REFUSAL_QUOTE_BINDING,
                      "the founder's bundle must have exactly your manifest and successions; if "
                      "yours are current, have the host wiped and bootstrapped with them");
    }
    TRY(status);
    ret_request->is_signed_with_seed =
        message->seed_signature.len > 0 && seed_signature_check(message, &scope) == STATUS_OK;
    if (ret_request->is_signed_with_seed) {
        TRY(digest_of_view(protobuf_view(message->manifest_digest),
                           &ret_request->applied.manifest));
        ret_request->applied.version = message->manifest_version;
        ret_request->applied.succession = message->succession;
        ret_request->retired_before = message->retired_before;
    }
    return STATUS_OK;
}

enum status endorsement_request_check(struct view request, const struct perimeter_root *root,
                                      const struct manifest *manifest, struct view challenge,
                                      struct endorsement_request *ret_request,
                                      struct refusal *ret_refusal)
{
    struct endorsement_request result = {.member = NULL};
    OWN(message) Tccp__EndorsementRequest *message = NULL;

    if (request.size > ENDORSEMENT_REQUEST_SIZE_MAX) {
        return refuse(ret_refusal, REFUSAL_TOO_LARGE, "an endorsement request of %zu bytes",
                      request.size);
    }
    message = (Tccp__EndorsementRequest *)protobuf_unpack(&tccp__endorsement_request__descriptor,
                                                          request, ENDORSEMENT_REQUEST_SIZE_MAX);
    if (!message) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "not an endorsement request");
    }
    TRY(request_read(message, root, manifest, challenge, &result, ret_refusal));
    *ret_request = result;
    return STATUS_OK;
}
