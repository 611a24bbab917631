/* The four messages of a key share's release, and what the leader says about a waiting VM. Each
 * input is tried as all five. */
#include "fuzz/vm_fuzz.h"
#include "lib/base/message.h"
#include "lib/protocol/share/share_attester.h"
#include "lib/protocol/share/share_verifier.h"

static void ask_try(struct view input)
{
    OWN(bytes) struct bytes again = {0};
    struct share_vms vms, same;

    if (share_ask_parse(input, &vms) == STATUS_OK) {
        ASSERT(share_ask_build(&vms, &again) == STATUS_OK);
        ASSERT(share_ask_parse(bytes_view(&again), &same) == STATUS_OK && same.count == vms.count);
    }
}

static void challenge_try(struct view input)
{
    struct share_challenge challenge;

    if (share_challenge_parse(input, &challenge) == STATUS_OK) {
        ASSERT(challenge.vms.count > 0 && challenge.demand.pcr_mask != 0);
    }
}

static void evidence_try(struct view input)
{
    OWN(share_evidence) struct share_evidence evidence = {0};

    if (share_evidence_parse(input, &evidence) == STATUS_OK) {
        ASSERT((evidence.vms.count > 0) != (*evidence.failure != '\0'));
        (void)share_qualifying(&vm_fuzz()->scope.perimeter_id, evidence.nonce, evidence.tk_kem,
                               &evidence.vms);
    }
}

static void release_try(struct view input)
{
    /* Nothing was ever sealed with this key. */
    static const uint8_t key[VM_KEY_SIZE] = {0xfe};
    const struct vm_fuzz *fuzz = vm_fuzz();
    OWN(share_release) struct share_release release = {0};
    struct secret none;

    if (share_release_parse(input, &release) == STATUS_OK) {
        ASSERT(share_release_unlock(&release, &fuzz->scope.perimeter_id, VIEW_OF_ARRAY(key),
                                    fuzz->key, &none) != STATUS_OK);
        ASSERT(share_release_open(&release, VIEW_OF_ARRAY(key), release.vms.count - 1, &none) !=
               STATUS_OK);
    }
}

static void claim_try(struct view input)
{
    const struct vm_fuzz *fuzz = vm_fuzz();
    OWN(message)
    Tccp__ShareClaim *message =
        (Tccp__ShareClaim *)protobuf_unpack(&tccp__share_claim__descriptor, input, input.size);
    OWN(share_claim) struct share_claim claim = {.name = ""};
    struct refusal refusal;

    if (message && share_claim_open(message, &fuzz->scope.perimeter_id, fuzz->key, &claim,
                                    &refusal) == STATUS_OK) {
        ASSERT(claim.share.size == VM_KEY_SIZE && launch_policy_needs_closed_hosts(&claim.policy));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};

    ask_try(input);
    challenge_try(input);
    evidence_try(input);
    release_try(input);
    claim_try(input);
    return 0;
}
