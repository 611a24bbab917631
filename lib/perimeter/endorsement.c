#include "lib/perimeter/endorsement.h"

#include "lib/base/message.h"
#include "lib/base/time_text.h"

#include <inttypes.h>
#include <string.h>

enum status endorsement_read_keys(ProtobufCBinaryData tc_sign, ProtobufCBinaryData tc_kem,
                                  struct endorsement *endorsement, struct refusal *ret_refusal)
{
    OWN(public_key) struct public_key *sign_key = NULL;
    OWN(public_key) struct public_key *kem_key = NULL;
    enum status status = public_key_parse(protobuf_view(tc_sign), &sign_key);

    if (status == STATUS_MALFORMED ||
        (status == STATUS_OK && public_key_algorithm(sign_key) != KEY_ECDSA_P256)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "tc_sign is no ECDSA P-256 key");
    }
    TRY(status);
    status = public_key_parse_point(protobuf_view(tc_kem), &kem_key);
    if (status == STATUS_MALFORMED) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "tc_kem is no point of P-256");
    }
    TRY(status);
    endorsement->tc_sign.id = public_key_id(sign_key);
    endorsement->tc_sign.size = tc_sign.len;
    memcpy(endorsement->tc_sign.spki, tc_sign.data, tc_sign.len);
    memcpy(endorsement->tc_kem, tc_kem.data, sizeof endorsement->tc_kem);
    return STATUS_OK;
}

static enum status endorsement_read(const Tccp__ClusterEndorsement *message,
                                    struct endorsement *ret_endorsement,
                                    struct refusal *ret_refusal)
{
    if (message->format != ENDORSEMENT_FORMAT) {
        return refuse(ret_refusal, REFUSAL_VERSION, "endorsement of format %" PRIu32,
                      message->format);
    }
    if (digest_of_view(protobuf_view(message->perimeter_id), &ret_endorsement->perimeter_id) !=
        STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "a perimeter id of %zu bytes",
                      message->perimeter_id.len);
    }
    if (message->epoch == 0) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "epochs begin at 1");
    }
    if (message->not_before_s >= message->not_after_s || message->not_after_s > TIME_TEXT_MAX_S ||
        message->not_after_s - message->not_before_s > ENDORSEMENT_VALIDITY_MAX_S) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "the endorsement's validity is empty, or longer than %d days",
                      ENDORSEMENT_VALIDITY_MAX_S / 86400);
    }
    ret_endorsement->epoch = message->epoch;
    ret_endorsement->not_before_s = message->not_before_s;
    ret_endorsement->not_after_s = message->not_after_s;
    return endorsement_read_keys(message->tc_sign, message->tc_kem, ret_endorsement, ret_refusal);
}

enum status endorsement_parse(struct view document, struct endorsement *ret_endorsement,
                              struct refusal *ret_refusal)
{
    struct endorsement endorsement = {.epoch = 0};
    OWN(message) Tccp__ClusterEndorsement *message = NULL;

    message = (Tccp__ClusterEndorsement *)protobuf_unpack_strict(
        &tccp__cluster_endorsement__descriptor, document, ENDORSEMENT_SIZE_MAX);
    if (!message) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "not an endorsement");
    }
    TRY(endorsement_read(message, &endorsement, ret_refusal));
    *ret_endorsement = endorsement;
    return STATUS_OK;
}

enum status endorsement_check_signed(const Tccp__SignedDocument *document,
                                     const struct perimeter_root *root,
                                     struct endorsement *ret_endorsement,
                                     struct refusal *ret_refusal)
{
    struct endorsement endorsement;
    struct scope scope;

    TRY(endorsement_parse(protobuf_view(document->document), &endorsement, ret_refusal));
    if (!digest_equal(&endorsement.perimeter_id, &root->id)) {
        return refuse(ret_refusal, REFUSAL_WRONG_PERIMETER, "endorsement of epoch %" PRIu64,
                      endorsement.epoch);
    }
    scope = (struct scope){root->id, endorsement.epoch};
    TRY(signed_document_check(document, DOCUMENT_ENDORSEMENT, &scope, root, ret_refusal));
    *ret_endorsement = endorsement;
    return STATUS_OK;
}

enum status endorsement_check_dates(const struct endorsement *endorsement, uint64_t now_s,
                                    struct refusal *ret_refusal)
{
    if (now_s < endorsement->not_before_s) {
        return refuse(ret_refusal, REFUSAL_NOT_YET_VALID,
                      "the endorsement of epoch %" PRIu64 " begins %s, now it is %s",
                      endorsement->epoch, time_show(endorsement->not_before_s).text,
                      time_show(now_s).text);
    }
    if (now_s > endorsement->not_after_s) {
        return refuse(ret_refusal, REFUSAL_ENDORSEMENT_EXPIRED,
                      "the endorsement of epoch %" PRIu64 " ended %s, now it is %s",
                      endorsement->epoch, time_show(endorsement->not_after_s).text,
                      time_show(now_s).text);
    }
    return STATUS_OK;
}

enum status endorsement_check(const Tccp__SignedDocument *document,
                              const struct perimeter_root *root, uint64_t now_s,
                              struct endorsement *ret_endorsement, struct refusal *ret_refusal)
{
    struct endorsement endorsement;

    TRY(endorsement_check_signed(document, root, &endorsement, ret_refusal));
    TRY(endorsement_check_dates(&endorsement, now_s, ret_refusal));
    *ret_endorsement = endorsement;
    return STATUS_OK;
}
