#include "tests/support/tpm/share_sender.h"

#include "tests/support/base/test.h"

#include "lib/attest/evidence_message.h"
#include "lib/crypto/hpke.h"
#include "lib/perimeter/tpm_lock.h"
#include "lib/protocol/vm/vm_box.h"
#include "lib/protocol/wire/sealing.h"

static const uint8_t release_key[AEAD_KEY_SIZE] = {7};

struct bytes share_sender_challenge(uint8_t nonce, const struct share_vms *vms)
{
    const uint8_t whole_nonce[SHARE_NONCE_SIZE] = {nonce};
    Tccp__EvidenceDemand demand =
        evidence_demand_to_message(&(struct evidence_demand){.pcr_mask = 0xff});
    Tccp__ShareChallenge message = TCCP__SHARE_CHALLENGE__INIT;
    struct share_vms_field room;
    struct bytes bytes = {0};

    message.nonce = protobuf_data(VIEW_OF_ARRAY(whole_nonce));
    message.demand = &demand;
    message.vms = share_vms_to_field(vms, &room);
    message.n_vms = vms->count;
    assert_ok(protobuf_pack(&message.base, SHARE_MESSAGE_SIZE_MAX, &bytes));
    return bytes;
}

static struct bytes lock_make(struct view nonce, const struct host *host,
                              const struct digest *perimeter_id, struct view tk_kem)
{
    static const uint8_t sealing[HPKE_ENTROPY_SIZE] = {1},
                         locking[TPM_LOCK_ENTROPY_SIZE] = {2, [40] = 3};
    OWN(bytes) struct bytes info = {0}, sealed = {0};
    struct bytes lock = {0};
    struct member_tpm tpm;
    struct tpm_public ak;

    assert_ok(tpm_public_parse(bytes_view(&host_ek(host)->public_area), &tpm.ek));
    assert_ok(tpm_public_parse(bytes_view(&host_identity(host)->ak_public), &ak));
    tpm.ak_name = ak.name;
    assert_ok(sealing_info(SEALING_SHARE_RELEASE, &(struct scope){*perimeter_id, 0}, &info));
    assert_ok(
        hpke_seal(tk_kem, bytes_view(&info), nonce, VIEW_OF_ARRAY(release_key), sealing, &sealed));
    assert_ok(tpm_lock_make(&tpm, bytes_view(&sealed), locking, &lock));
    return lock;
}

struct bytes share_sender_release(uint8_t nonce, const struct share_vms *vms, struct view share,
                                  const struct host *host, const struct digest *perimeter_id,
                                  struct view tk_kem)
{
    static const uint8_t box_nonce[AEAD_NONCE_SIZE];
    const uint8_t whole_nonce[SHARE_NONCE_SIZE] = {nonce};
    OWN(bytes)
    struct bytes lock = lock_make(VIEW_OF_ARRAY(whole_nonce), host, perimeter_id, tk_kem);
    Tccp__SealedShare shares[SHARE_VM_COUNT_MAX], *list[SHARE_VM_COUNT_MAX];
    Tccp__ShareRelease message = TCCP__SHARE_RELEASE__INIT;
    struct bytes boxes[SHARE_VM_COUNT_MAX] = {0}, bytes = {0};

    for (unsigned i = 0; i < vms->count; i++) {
        OWN(secret) struct secret box_key = {0};

        assert_ok(vm_box_key(VIEW_OF_ARRAY(release_key), BOX_SHARE, &vms->at[i], &box_key));
        assert_ok(vm_box_seal(secret_view(&box_key), box_nonce, share, &boxes[i]));
        tccp__sealed_share__init(&shares[i]);
        shares[i].vm = protobuf_data(digest_view(&vms->at[i]));
        shares[i].sealed = protobuf_data(bytes_view(&boxes[i]));
        list[i] = &shares[i];
    }
    message.nonce = protobuf_data(VIEW_OF_ARRAY(whole_nonce));
    message.lock = protobuf_data(bytes_view(&lock));
    message.shares = list;
    message.n_shares = vms->count;
    assert_ok(protobuf_pack(&message.base, SHARE_MESSAGE_SIZE_MAX, &bytes));
    for (unsigned i = 0; i < vms->count; i++) {
        bytes_free(&boxes[i]);
    }
    return bytes;
}
