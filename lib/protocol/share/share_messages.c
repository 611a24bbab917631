#include "lib/protocol/share/share_messages.h"

#include "lib/attest/evidence_message.h"
#include "lib/base/message.h"
#include "lib/perimeter/tpm_lock.h"
#include "lib/protocol/types/protocol_text.h"
#include "lib/protocol/vm/vm_box.h"
#include "lib/protocol/vm/vm_secret.h"

bool share_vms_has(const struct share_vms *vms, const struct digest *vm)
{
    for (unsigned i = 0; i < vms->count; i++) {
        if (digest_equal(&vms->at[i], vm)) {
            return true;
        }
    }
    return false;
}

ProtobufCBinaryData *share_vms_to_field(const struct share_vms *vms, struct share_vms_field *room)
{
    ASSERT(vms->count <= SHARE_VM_COUNT_MAX);
    for (unsigned i = 0; i < vms->count; i++) {
        room->at[i] = protobuf_data(digest_view(&vms->at[i]));
    }
    return room->at;
}

static bool vms_add(struct share_vms *vms, ProtobufCBinaryData field)
{
    struct digest vm;

    if (vms->count == SHARE_VM_COUNT_MAX || !message_digest(field, &vm) ||
        share_vms_has(vms, &vm)) {
        return false;
    }
    vms->at[vms->count++] = vm;
    return true;
}

static bool vms_read(const ProtobufCBinaryData *fields, size_t count, struct share_vms *ret_vms)
{
    ret_vms->count = 0;
    for (size_t i = 0; i < count; i++) {
        if (!vms_add(ret_vms, fields[i])) {
            return false;
        }
    }
    return true;
}

enum status share_ask_parse(struct view bytes, struct share_vms *ret_vms)
{
    OWN(message)
    Tccp__ShareAsk *message = (Tccp__ShareAsk *)protobuf_unpack(&tccp__share_ask__descriptor, bytes,
                                                                SHARE_MESSAGE_SIZE_MAX);

    return message && vms_read(message->vms, message->n_vms, ret_vms) ? STATUS_OK
                                                                      : STATUS_MALFORMED;
}

enum status share_challenge_parse(struct view bytes, struct share_challenge *ret_challenge)
{
    OWN(message)
    Tccp__ShareChallenge *message = (Tccp__ShareChallenge *)protobuf_unpack(
        &tccp__share_challenge__descriptor, bytes, SHARE_MESSAGE_SIZE_MAX);

    if (!message || !message_copy(message->nonce, ret_challenge->nonce, SHARE_NONCE_SIZE) ||
        message->n_vms == 0 || !vms_read(message->vms, message->n_vms, &ret_challenge->vms)) {
        return STATUS_MALFORMED;
    }
    return evidence_demand_of_message(message->demand, &ret_challenge->demand);
}

void share_evidence_free(struct share_evidence *evidence)
{
    message_cleanup(&evidence->message);
    evidence->message = NULL;
}

enum status share_evidence_parse(struct view bytes, struct share_evidence *ret_evidence)
{
    OWN(share_evidence) struct share_evidence evidence = {0};
    const Tccp__ShareEvidence *message;

    evidence.message = (Tccp__ShareEvidence *)protobuf_unpack(&tccp__share_evidence__descriptor,
                                                              bytes, SHARE_EVIDENCE_SIZE_MAX);
    message = evidence.message;
    if (!message || !message_copy(message->nonce, evidence.nonce, SHARE_NONCE_SIZE)) {
        return STATUS_MALFORMED;
    }
    evidence.failure = message->failure;
    if (*message->failure) {
        if (!protocol_text_good(message->failure, SHARE_FAILURE_LENGTH_MAX)) {
            return STATUS_MALFORMED;
        }
    } else if (message->evidence && message->tk_kem.len == P256_POINT_SIZE && message->n_vms > 0 &&
               vms_read(message->vms, message->n_vms, &evidence.vms)) {
        evidence.tk_kem = protobuf_view(message->tk_kem);
        evidence.evidence = evidence_view_of_message(message->evidence);
    } else {
        return STATUS_MALFORMED;
    }
    *ret_evidence = TAKE(evidence);
    return STATUS_OK;
}

void share_release_free(struct share_release *release)
{
    message_cleanup(&release->message);
    release->message = NULL;
}

enum status share_release_parse(struct view bytes, struct share_release *ret_release)
{
    OWN(share_release) struct share_release release = {0};
    const Tccp__ShareRelease *message;
    struct tpm_lock lock;

    release.message = (Tccp__ShareRelease *)protobuf_unpack(&tccp__share_release__descriptor, bytes,
                                                            SHARE_MESSAGE_SIZE_MAX);
    message = release.message;
    if (!message || !message_copy(message->nonce, release.nonce, SHARE_NONCE_SIZE) ||
        message->n_shares == 0) {
        return STATUS_MALFORMED;
    }
    TRY(tpm_lock_parse(protobuf_view(message->lock), &lock));
    release.credential_blob = lock.credential_blob;
    release.credential_secret = lock.credential_secret;
    for (size_t i = 0; i < message->n_shares; i++) {
        if (message->shares[i]->sealed.len != VM_KEY_SIZE + VM_BOX_OVERHEAD ||
            !vms_add(&release.vms, message->shares[i]->vm)) {
            return STATUS_MALFORMED;
        }
    }
    *ret_release = TAKE(release);
    return STATUS_OK;
}

/* The epoch is left out, because the two ends may learn of a rotation at different times. */
struct digest share_qualifying(const struct digest *perimeter_id,
                               const uint8_t nonce[SHARE_NONCE_SIZE], struct view tk_kem,
                               const struct share_vms *vms)
{
    struct canonical canonical =
        canonical_begin("tccp-share-evidence", &(struct scope){*perimeter_id, 0});

    canonical_field(&canonical, (struct view){nonce, SHARE_NONCE_SIZE});
    canonical_field(&canonical, tk_kem);
    for (unsigned i = 0; i < vms->count; i++) {
        canonical_digest(&canonical, &vms->at[i]);
    }
    return canonical_hash(&canonical);
}
