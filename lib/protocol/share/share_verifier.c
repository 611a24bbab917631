#include "lib/protocol/share/share_verifier.h"

#include "lib/attest/ek_certificate.h"
#include "lib/attest/evidence_message.h"
#include "lib/base/message.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/protocol/share/share_keys.h"
#include "lib/protocol/vm/tenancy.h"
#include "lib/protocol/wire/sealing.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* --- what the owners have signed --- */

void share_claim_free(struct share_claim *claim)
{
    secret_free(&claim->share);
}

static enum status administrator_open(const struct guest_setup *setup, struct view list,
                                      const struct scope *of_launch, const struct digest *vm,
                                      const struct private_key *key, struct vm_secret *ret_secret,
                                      struct refusal *ret_refusal)
{
    const struct owner_list initial = owner_list_of_launch(vm, setup);
    const struct digest key_id = sha256(private_key_spki(key));
    OWN(secret) struct secret plaintext = {0};
    struct owner_list owners;

    if (owner_list_key(&initial, &key_id).size > 0) {
        return guest_setup_open(setup, of_launch, vm, key, ret_secret, ret_refusal);
    }
    TRY(owner_list_verify(list, &initial, &of_launch->perimeter_id, &owners, ret_refusal));
    TRY(owner_list_open(&owners, &of_launch->perimeter_id, key, &plaintext, ret_refusal));
    if (vm_secret_parse(&plaintext, ret_secret) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_TICKET, "the owner's copy of the VM's key is damaged");
    }
    return STATUS_OK;
}

/* The envelope holds n_U, without which the request cannot be tied to the VM's id. */
static enum status share_obtain(const Tccp__ShareClaim *message,
                                const struct launch_request *request, const struct scope *of_launch,
                                const struct private_key *key, struct share_claim *claim,
                                struct refusal *ret_refusal)
{
    const struct guest_setup *setup = request->guest;
    const bool is_service = view_equal(bytes_view(&setup->share.service), private_key_spki(key));
    OWN(vm_secret) struct vm_secret secret = {.plaintext = {0}};

    if (is_service) {
        TRY(share_open(setup, &of_launch->perimeter_id, &claim->vm, key, &secret, ret_refusal));
    } else {
        TRY(administrator_open(setup, protobuf_view(message->owner_list), of_launch, &claim->vm,
                               key, &secret, ret_refusal));
    }
    TRY(launch_request_authenticate(request, of_launch, &claim->vm, secret.nonce, ret_refusal));
    return is_service ? secret_copy(secret.key, &claim->share)
                      : share_derive(secret.key, &claim->vm, &claim->share);
}

static enum status settings_read(const Tccp__ShareClaim *message,
                                 const struct launch_request *request,
                                 const struct digest *perimeter_id, struct share_claim *claim,
                                 struct refusal *ret_refusal)
{
    OWN(policy_change) struct policy_change change = {0};
    const char *name = request->name;

    TRY(launch_policy_parse(bytes_view(&request->guest->share.policy), &claim->policy,
                            ret_refusal));
    TRY(policy_change_parse(protobuf_view(message->policy_change), &change, ret_refusal));
    TRY(policy_change_verify(&change, request, protobuf_view(message->owner_list), perimeter_id,
                             &claim->vm, ret_refusal));
    TRY(policy_change_check_ticket(&change, &claim->policy, ret_refusal));
    if (change.version.number > 0) {
        claim->policy = change.settings.policy;
        name = change.settings.name;
    }
    claim->policy_version = change.version;
    (void)snprintf(claim->name, sizeof claim->name, "%s", name);
    return STATUS_OK;
}

enum status share_claim_open(const Tccp__ShareClaim *message, const struct digest *perimeter_id,
                             const struct private_key *key, struct share_claim *ret_claim,
                             struct refusal *ret_refusal)
{
    const struct scope of_launch = {*perimeter_id, message->epoch};
    OWN(launch_request) struct launch_request request = {.name = ""};
    OWN(share_claim) struct share_claim claim = {.name = ""};

    if (!message_digest(message->vm, &claim.vm)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the id of a waiting VM");
    }
    TRY(launch_request_parse(protobuf_view(message->request), &request, ret_refusal));
    if (!guest_setup_has_share(request.guest)) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "the VM has no key share");
    }
    TRY(share_obtain(message, &request, &of_launch, key, &claim, ret_refusal));
    TRY(settings_read(message, &request, perimeter_id, &claim, ret_refusal));
    claim.first_owner = sha256(bytes_view(&request.guest->owners[0].key));
    claim.service = sha256(bytes_view(&request.guest->share.service));
    *ret_claim = TAKE(claim);
    return STATUS_OK;
}

/* --- the node --- */

struct share_round {
    const struct manifest *manifest;
    const struct manifest_node *node;
    struct references references;
    uint64_t now_s;
    uint8_t nonce[SHARE_NONCE_SIZE];
    bool has_had_evidence;

    /* These are set only by a successful appraisal. Until then, the list of VMs is empty. */
    struct share_vms vms;
    struct member_tpm tpm;
    uint8_t tk_kem[P256_POINT_SIZE];
    uint32_t traits;
    struct digest tenancy;
};

static struct reference_list enforced_sets(const struct share_round_config *config,
                                           const struct manifest_policy *policy)
{
    struct reference_list list = {0};

    _Static_assert((int)MANIFEST_REFERENCE_COUNT_MAX <= (int)REFERENCE_LIST_COUNT_MAX, "all fit");
    for (size_t i = 0; i < policy->reference_count; i++) {
        const struct manifest_reference *reference = &policy->references[i];

        if (reference->staged ||
            (reference->not_after_s != 0 && reference->not_after_s < config->now_s)) {
            continue;
        }
        for (size_t k = 0; k < config->set_count; k++) {
            if (digest_equal(&config->sets[k]->digest, &reference->digest)) {
                list.sets[list.count++] = config->sets[k];
                break;
            }
        }
    }
    return list;
}

enum status share_round_new(const struct share_round_config *config, struct share_round **ret_round,
                            struct refusal *ret_refusal)
{
    const struct manifest *manifest = config->bundle->manifest;
    const struct manifest_node *node = manifest_node_by_ek(manifest, config->ek_name);
    struct reference_list sets;
    struct share_round *round;

    /* A service runs for longer than the manifest that it has once checked is valid. */
    if (config->now_s > manifest->not_after_s) {
        return refuse(ret_refusal, REFUSAL_MANIFEST_EXPIRED, "it was valid until %s",
                      time_show(manifest->not_after_s).text);
    }
    if (!node) {
        return refuse(ret_refusal, REFUSAL_EK_NOT_IN_MANIFEST, "no node has the endorsement key %s",
                      hex_short(config->ek_name).text);
    }
    sets = enforced_sets(config, node->policy);
    if (sets.count == 0) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                      "no reference set is in force and available for node %s", node->name);
    }
    round = calloc(1, sizeof *round);
    if (!round) {
        return STATUS_NO_MEMORY;
    }
    round->manifest = manifest;
    round->node = node;
    round->references.enforced = sets;
    round->now_s = config->now_s;
    memcpy(round->nonce, config->nonce, SHARE_NONCE_SIZE);
    *ret_round = round;
    return STATUS_OK;
}

void share_round_free(struct share_round *round)
{
    free(round);
}

const struct manifest_node *share_round_node(const struct share_round *round)
{
    return round->node;
}

enum status share_round_challenge(const struct share_round *round, const struct share_vms *vms,
                                  struct bytes *ret_message)
{
    struct evidence_demand demand =
        appraisal_demand(&round->node->policy->pcrs, &round->references);
    Tccp__EvidenceDemand demand_message;
    Tccp__ShareChallenge message = TCCP__SHARE_CHALLENGE__INIT;
    struct share_vms_field room;

    demand.pcr_mask |= 1U << TENANCY_PCR;
    demand_message = evidence_demand_to_message(&demand);
    message.nonce = protobuf_data(VIEW_OF_ARRAY(round->nonce));
    message.demand = &demand_message;
    message.vms = share_vms_to_field(vms, &room);
    message.n_vms = vms->count;
    return protobuf_pack(&message.base, SHARE_MESSAGE_SIZE_MAX, ret_message);
}

static enum status ek_check(const struct share_round *round, const struct evidence_view *evidence,
                            struct tpm_public *ret_ek, struct ek_facts *ret_facts,
                            struct refusal *ret_refusal)
{
    const struct ek_trust trust = {.cas = round->manifest->cas,
                                   .ca_count = round->manifest->ca_count,
                                   .now_s = round->now_s,
                                   .accepts_expired = round->node->accept_expired_ek};

    if (tpm_public_parse(evidence->ek_public, ret_ek) != STATUS_OK ||
        !tpm_name_equal(&ret_ek->name, &round->node->ek_name)) {
        return refuse(ret_refusal, REFUSAL_EK_NOT_IN_MANIFEST,
                      "the endorsement key is not that of node %s", round->node->name);
    }
    return ek_certificate_check(evidence->ek_certificate, evidence->ek_issuers, ret_ek, &trust,
                                ret_facts, ret_refusal);
}

/* Any AK will do here. The release is locked to it and to the EK, so it opens only if the two are
 * in the same TPM. */
static enum status boot_check(const struct share_round *round, const struct share_evidence *shown,
                              struct appraisal *ret_appraisal, struct refusal *ret_refusal)
{
    const struct digest *perimeter_id = &round->manifest->perimeter_id;
    const struct digest qualifying =
        share_qualifying(perimeter_id, round->nonce, shown->tk_kem, &shown->vms);
    struct tpm_public ak;

    if (tpm_public_parse(shown->evidence.ak_public, &ak) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the public area of the AK");
    }
    TRY(appraisal_run(&shown->evidence,
                      &(struct appraisal_inputs){.policy = &round->node->policy->pcrs,
                                                 .references = round->references,
                                                 .more_pcrs = 1U << TENANCY_PCR,
                                                 .qualifying = digest_view(&qualifying),
                                                 .ak_trust = AK_TRUST_BY_NAME,
                                                 .expected_ak = &ak.name,
                                                 .now_s = round->now_s},
                      ret_appraisal, ret_refusal));
    if (!digest_equal(&ret_appraisal->host_profile, perimeter_id)) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED, "node %s has not booted a closed image",
                      round->node->name);
    }
    return STATUS_OK;
}

enum status share_round_appraise(struct share_round *round, struct view message,
                                 struct refusal *ret_refusal)
{
    OWN(share_evidence) struct share_evidence shown = {0};
    struct appraisal appraisal = {0};
    struct ek_facts facts = {0};
    struct tpm_public ek;

    if (round->has_had_evidence) {
        return refuse(ret_refusal, REFUSAL_OUT_OF_ORDER, "this challenge has been answered");
    }
    round->has_had_evidence = true;
    if (share_evidence_parse(message, &shown) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the node's evidence");
    }
    if (*shown.failure) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "node %s has no evidence: %s",
                      round->node->name, shown.failure);
    }
    TRY(ek_check(round, &shown.evidence, &ek, &facts, ret_refusal));
    TRY(boot_check(round, &shown, &appraisal, ret_refusal));
    round->tpm = (struct member_tpm){.ek = ek, .ak_name = appraisal.ak_name};
    memcpy(round->tk_kem, shown.tk_kem.data, sizeof round->tk_kem);
    /* Only the coordinator knows the verdicts on memory isolation, so that trait is left to it. */
    round->traits = 1U << TRAIT_HOST_PROFILE | 1U << TRAIT_ISOLATION |
                    (uint32_t)appraisal.has_secure_boot << TRAIT_SECURE_BOOT |
                    (uint32_t)facts.is_of_chip << TRAIT_HARDWARE_TPM;
    round->tenancy = appraisal.pcrs.values[TENANCY_PCR];
    round->vms = shown.vms;
    return STATUS_OK;
}

static bool rule_holds(const struct manifest_node *node, const struct policy_rule *rule)
{
    const char *value = manifest_node_attribute(node, rule->key);

    for (unsigned i = 0; value && i < rule->value_count; i++) {
        if (strcmp(value, rule->values[i]) == 0) {
            return true;
        }
    }
    return false;
}

enum status share_round_check(const struct share_round *round, const struct share_claim *claim,
                              struct refusal *ret_refusal)
{
    const struct launch_policy *policy = &claim->policy;
    const struct digest tenant = tenant_of(&claim->first_owner, FEATURE_DEDICATED, policy, true);

    if (!share_vms_has(&round->vms, &claim->vm)) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "node %s has not asked for this share",
                      round->node->name);
    }
    for (unsigned trait = 0; trait < TRAIT_COUNT; trait++) {
        if ((policy->health.host_traits & ~round->traits) >> trait & 1) {
            return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                          "the VM's policy requires %s, which node %s lacks",
                          host_trait_name(trait), round->node->name);
        }
    }
    if (policy->dedicated && !tenancy_is_clean(&round->tenancy, &tenant)) {
        return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                      "the VM is dedicated, and node %s has run other guests since it booted",
                      round->node->name);
    }
    for (unsigned i = 0; i < policy->rule_count; i++) {
        if (!rule_holds(round->node, &policy->rules[i])) {
            return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                          "the VM's policy excludes node %s by its attribute %s", round->node->name,
                          policy->rules[i].key);
        }
    }
    return STATUS_OK;
}

/* --- the release --- */

static enum status lock_make(const struct share_round *round, const struct share_entropy *entropy,
                             struct bytes *ret_lock)
{
    const struct scope scope = {round->manifest->perimeter_id, 0};
    OWN(bytes) struct bytes info = {0}, sealed = {0};

    TRY(sealing_info(SEALING_SHARE_RELEASE, &scope, &info));
    TRY(hpke_seal(VIEW_OF_ARRAY(round->tk_kem), bytes_view(&info), VIEW_OF_ARRAY(round->nonce),
                  VIEW_OF_ARRAY(entropy->key), entropy->sealing, &sealed));
    return tpm_lock_make(&round->tpm, bytes_view(&sealed), entropy->lock, ret_lock);
}

struct sealed_shares {
    struct bytes boxes[SHARE_VM_COUNT_MAX];
    Tccp__SealedShare messages[SHARE_VM_COUNT_MAX], *pointers[SHARE_VM_COUNT_MAX];
};

static void sealed_shares_free(struct sealed_shares *shares)
{
    for (unsigned i = 0; i < SHARE_VM_COUNT_MAX; i++) {
        bytes_free(&shares->boxes[i]);
    }
}
DEFINE_OWN_VALUE(sealed_shares, sealed_shares_free)

static enum status sealed_shares_set(struct sealed_shares *shares, unsigned index,
                                     const struct share_claim *claim, struct view key)
{
    /* Each VM's key in a release is used only once. */
    static const uint8_t nonce[AEAD_NONCE_SIZE];
    Tccp__SealedShare *message = &shares->messages[index];
    OWN(secret) struct secret box_key = {0};

    TRY(vm_box_key(key, BOX_SHARE, &claim->vm, &box_key));
    TRY(vm_box_seal(secret_view(&box_key), nonce, secret_view(&claim->share),
                    &shares->boxes[index]));
    tccp__sealed_share__init(message);
    message->vm = protobuf_data(digest_view(&claim->vm));
    message->sealed = protobuf_data(bytes_view(&shares->boxes[index]));
    shares->pointers[index] = message;
    return STATUS_OK;
}

enum status share_round_release(const struct share_round *round,
                                const struct share_claim *const *claims, unsigned count,
                                const struct share_entropy *entropy, struct bytes *ret_message)
{
    OWN(sealed_shares) struct sealed_shares shares = {0};
    Tccp__ShareRelease message = TCCP__SHARE_RELEASE__INIT;
    OWN(bytes) struct bytes lock = {0};

    ASSERT(count > 0 && count <= SHARE_VM_COUNT_MAX);
    for (unsigned i = 0; i < count; i++) {
        TRY(share_round_check(round, claims[i], NULL));
        TRY(sealed_shares_set(&shares, i, claims[i], VIEW_OF_ARRAY(entropy->key)));
    }
    TRY(lock_make(round, entropy, &lock));
    message.nonce = protobuf_data(VIEW_OF_ARRAY(round->nonce));
    message.lock = protobuf_data(bytes_view(&lock));
    message.shares = shares.pointers;
    message.n_shares = count;
    return protobuf_pack(&message.base, SHARE_MESSAGE_SIZE_MAX, ret_message);
}
