#include "lib/protocol/share/share_attester.h"

#include "lib/attest/evidence_message.h"
#include "lib/crypto/hpke.h"
#include "lib/perimeter/tpm_lock.h"
#include "lib/protocol/vm/vm_box.h"
#include "lib/protocol/vm/vm_secret.h"
#include "lib/protocol/wire/sealing.h"

#include <stdio.h>

enum status share_ask_build(const struct share_vms *vms, struct bytes *ret_message)
{
    Tccp__ShareAsk message = TCCP__SHARE_ASK__INIT;
    struct share_vms_field room;

    message.vms = share_vms_to_field(vms, &room);
    message.n_vms = vms->count;
    return protobuf_pack(&message.base, SHARE_MESSAGE_SIZE_MAX, ret_message);
}

enum status share_evidence_build(const uint8_t nonce[SHARE_NONCE_SIZE], struct view tk_kem,
                                 const struct share_vms *vms, const struct evidence_view *evidence,
                                 struct bytes *ret_message)
{
    Tccp__ShareEvidence message = TCCP__SHARE_EVIDENCE__INIT;
    Tccp__Evidence evidence_message = evidence_view_to_message(evidence);
    struct share_vms_field room;

    message.nonce = protobuf_data((struct view){nonce, SHARE_NONCE_SIZE});
    message.tk_kem = protobuf_data(tk_kem);
    message.vms = share_vms_to_field(vms, &room);
    message.n_vms = vms->count;
    message.evidence = &evidence_message;
    return protobuf_pack(&message.base, SHARE_EVIDENCE_SIZE_MAX, ret_message);
}

enum status share_failure_build(const uint8_t nonce[SHARE_NONCE_SIZE], const char *failure,
                                struct bytes *ret_message)
{
    Tccp__ShareEvidence message = TCCP__SHARE_EVIDENCE__INIT;
    char text[SHARE_FAILURE_LENGTH_MAX + 1];

    (void)snprintf(text, sizeof text, "%s", failure);
    message.nonce = protobuf_data((struct view){nonce, SHARE_NONCE_SIZE});
    message.failure = text;
    return protobuf_pack(&message.base, SHARE_MESSAGE_SIZE_MAX, ret_message);
}

enum status share_release_unlock(const struct share_release *release,
                                 const struct digest *perimeter_id, struct view activated,
                                 const struct private_key *tk_kem, struct secret *ret_key)
{
    OWN(bytes) struct bytes sealed = {0}, info = {0};
    OWN(secret) struct secret key = {0};
    struct tpm_lock lock;

    TRY(tpm_lock_parse(protobuf_view(release->message->lock), &lock));
    TRY(tpm_lock_open(&lock, activated, &sealed));
    TRY(sealing_info(SEALING_SHARE_RELEASE, &(struct scope){*perimeter_id, 0}, &info));
    TRY(hpke_open(tk_kem, bytes_view(&info), VIEW_OF_ARRAY(release->nonce), bytes_view(&sealed),
                  &key));
    if (key.size != VM_KEY_SIZE) {
        return STATUS_MALFORMED;
    }
    *ret_key = TAKE(key);
    return STATUS_OK;
}

enum status share_release_open(const struct share_release *release, struct view key, unsigned index,
                               struct secret *ret_share)
{
    ASSERT(index < release->vms.count);
    return vm_box_open_secret(key, BOX_SHARE, &release->vms.at[index],
                              protobuf_view(release->message->shares[index]->sealed), ret_share);
}
