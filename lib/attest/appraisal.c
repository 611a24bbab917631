#include "lib/attest/appraisal.h"

#include "lib/attest/ek_certificate.h"
#include "lib/attest/host_profile.h"
#include "lib/attest/quote.h"
#include "lib/base/text.h"

#include <string.h>

struct evidence_demand appraisal_demand(const struct pcr_policy *policy,
                                        const struct references *references)
{
    static const struct references none;
    const struct reference_list *enforced = &(references ? references : &none)->enforced;
    const struct reference_list *staged = &(references ? references : &none)->staged;
    struct log_need event_log = reference_list_needs_event_log(enforced);
    struct log_need ima_log = reference_list_needs_ima_log(enforced);

    return (struct evidence_demand){
        .pcr_mask =
            pcr_policy_mask(policy) | reference_list_mask(enforced) | reference_list_mask(staged),
        .event_log = policy->needs_event_log || event_log.by_any ||
                     reference_list_needs_event_log(staged).by_any,
        .ima_log =
            policy->needs_ima_log || ima_log.by_any || reference_list_needs_ima_log(staged).by_any,
        .event_log_optional = !policy->needs_event_log && !event_log.by_all,
        .ima_log_optional = !policy->needs_ima_log && !ima_log.by_all,
    };
}

/* A public area out of the evidence, and the name that it must have if one is expected. */
static enum status public_read(struct view view, const char *what, enum refusal_code code,
                               const struct tpm_name *expected, enum refusal_code name_code,
                               struct tpm_public *ret_public, struct refusal *refusal)
{
    if (tpm_public_parse(view, ret_public) != STATUS_OK) {
        return refuse(refusal, code, "the %s's public area is malformed or of an unknown kind",
                      what);
    }
    if (expected && !tpm_name_equal(&ret_public->name, expected)) {
        return refuse(refusal, name_code, "the %s is %s, expected %s", what,
                      hex_short(tpm_name_view(&ret_public->name)).text,
                      hex_short(tpm_name_view(expected)).text);
    }
    return STATUS_OK;
}

/* Check 2. */
static enum status ek_appraise(const struct evidence_view *evidence,
                               const struct appraisal_inputs *inputs, struct appraisal *appraisal,
                               struct refusal *refusal)
{
    const struct ek_trust trust = {.cas = inputs->cas,
                                   .ca_count = inputs->ca_count,
                                   .now_s = inputs->now_s,
                                   .accepts_expired = inputs->accepts_expired_ek};
    struct ek_facts facts;
    struct tpm_public ek;

    TRY(public_read(evidence->ek_public, "endorsement key", REFUSAL_EK_MISMATCH,
                    inputs->expected_ek, REFUSAL_EK_NOT_IN_MANIFEST, &ek, refusal));
    appraisal->ek_name = ek.name;
    TRY(ek_certificate_check(evidence->ek_certificate, evidence->ek_issuers, &ek, &trust, &facts,
                             refusal));
    appraisal->ek_not_after_s = facts.not_after_s;
    return STATUS_OK;
}

/* Check 8: a renewal continues the boot that was appraised. */
static enum status boot_check(const struct tpm_quote_info *info, const struct boot_state *previous,
                              struct refusal *refusal)
{
    if (info->reset_count != previous->reset_count ||
        info->restart_count != previous->restart_count) {
        return refuse(refusal, REFUSAL_RESET, "reset %u restart %u, at the registration %u and %u",
                      info->reset_count, info->restart_count, previous->reset_count,
                      previous->restart_count);
    }
    if (info->firmware != previous->firmware) {
        return refuse(refusal, REFUSAL_RESET,
                      "the TPM's firmware is %016llx, at the registration %016llx",
                      (unsigned long long)info->firmware, (unsigned long long)previous->firmware);
    }
    if (info->clock_ms <= previous->clock_ms) {
        return refuse(refusal, REFUSAL_CLOCK, "%llu ms, before it was %llu ms",
                      (unsigned long long)info->clock_ms, (unsigned long long)previous->clock_ms);
    }
    return STATUS_OK;
}

/* Check 10: the values are those that were quoted. */
static enum status values_check(const struct evidence_view *evidence, uint32_t mask,
                                struct appraisal *appraisal, struct refusal *refusal)
{
    struct digest digest;

    if (pcr_bank_of_view(evidence->pcr_values, mask, &appraisal->pcrs) != STATUS_OK) {
        return refuse(refusal, REFUSAL_QUOTE_DIGEST, "%zu bytes of values for PCRs %s",
                      evidence->pcr_values.size, pcr_names(mask).text);
    }
    digest = pcr_bank_digest(&appraisal->pcrs, mask);
    if (!digest_equal(&digest, &appraisal->pcr_digest)) {
        return refuse(refusal, REFUSAL_QUOTE_DIGEST, "the PCR values hash to %s, the quote has %s",
                      hex_short(digest_view(&digest)).text,
                      hex_short(digest_view(&appraisal->pcr_digest)).text);
    }
    return STATUS_OK;
}

static void staged_set(const struct references *references, enum refusal_code code)
{
    for (size_t i = 0; i < references->staged.count; i++) {
        references->staged_refusals[i] = (struct refusal){.code = code};
    }
}

/* Notes what the staged sets say, and that is all. */
static void staged_note(struct refusal *note, enum status status, const struct refusal *refusal)
{
    if (status == STATUS_REFUSED && note->code == REFUSAL_NONE) {
        *note = *refusal;
    }
}

/* Checks 8 to 12, for a boot that was not appraised before. Policy and sets ask for themselves what
 * the log has to lead to: what another one wants gets nobody refused. */
static enum status boot_appraise(const struct evidence_view *evidence,
                                 const struct appraisal_inputs *inputs,
                                 const struct appraisal *appraisal,
                                 const struct reference_set **ret_accepted_by,
                                 struct refusal *refusal)
{
    const struct references *references = &inputs->references;

    for (size_t i = 0; i < references->staged.count; i++) {
        const struct reference_list one = {1, {references->staged.sets[i]}};
        const struct reference_set *accepted_by;
        struct refusal objection;
        enum status status =
            reference_list_check_boot(&one, appraisal->boot.firmware, evidence->event_log,
                                      &appraisal->pcrs, &accepted_by, &objection);

        staged_note(&references->staged_refusals[i], status, &objection);
    }
    if (inputs->policy->needs_event_log) {
        TRY(event_log_appraise(evidence->event_log, &appraisal->pcrs,
                               pcr_policy_mask(inputs->policy) & PCR_MASK_BOOT, refusal));
    }
    return reference_list_check_boot(&references->enforced, appraisal->boot.firmware,
                                     evidence->event_log, &appraisal->pcrs, ret_accepted_by,
                                     refusal);
}

/* Checks 13 to 17. The set that accepted the boot says whether files are judged; all that are
 * enforced, which ones are good. */
static enum status files_appraise(const struct evidence_view *evidence,
                                  const struct appraisal_inputs *inputs,
                                  const struct reference_set *accepted_by,
                                  struct appraisal *appraisal, struct refusal *refusal)
{
    const struct references *references = &inputs->references;
    struct file_judge judges[1 + REFERENCE_LIST_COUNT_MAX] = {0};
    bool by_sets = accepted_by && accepted_by->has_files;
    bool is_enforced = by_sets || inputs->policy->needs_ima_log;
    size_t count = 1;
    struct refusal objection;
    enum status status;

    if (host_profile_holds(accepted_by)) {
        /* A closed host is never upgraded while it runs, so no other set may excuse a file. */
        judges[0].references = (struct reference_list){1, {accepted_by}};
    } else if (by_sets) {
        judges[0].references = reference_list_of_files(&references->enforced);
    }
    for (size_t i = 0; i < references->staged.count; i++) {
        if (references->staged.sets[i]->has_files) {
            judges[count++].references = (struct reference_list){1, {references->staged.sets[i]}};
        }
    }
    status = ima_log_appraise(evidence->ima_log, &appraisal->pcrs, judges, count,
                              &appraisal->boot.ima, &objection);
    if (status != STATUS_OK && status != STATUS_REFUSED) {
        return status;
    }
    count = 1;
    for (size_t i = 0; i < references->staged.count; i++) {
        if (references->staged.sets[i]->has_files) {
            const struct file_judge *judge = &judges[count++];

            staged_note(&references->staged_refusals[i], status, &objection);
            staged_note(&references->staged_refusals[i], judge->status, &judge->refusal);
        }
    }
    if (!is_enforced) {
        return STATUS_OK;
    }
    if (status == STATUS_OK) {
        status = judges[0].status;
        objection = judges[0].refusal;
    }
    if (status != STATUS_OK && refusal) {
        *refusal = objection;
    }
    return status;
}

/* Whether the evidence goes on from an appraisal that still stands, and which set accepted the boot
 * there. PCR 10 moves and is in no digest, so that a set which lists its value looks again. Where
 * the sets are others, and the verdict stands all the same, files are judged by those that do so:
 * which set would accept the boot is not known. */
static bool continues(const struct appraisal_inputs *inputs, const struct appraisal *appraisal,
                      uint32_t asked_for, const struct reference_set **ret_accepted_by)
{
    const struct boot_state *previous = inputs->previous;
    uint32_t not_looked_at = asked_for & ~previous->boot_pcr_mask & ~(1u << PCR_IMA);

    if (previous->boot_pcr_mask != appraisal->boot.boot_pcr_mask ||
        !digest_equal(&previous->boot_pcrs, &appraisal->boot.boot_pcrs) ||
        (not_looked_at && !inputs->keeps_verdict)) {
        return false;
    }
    if (!reference_list_is(&inputs->references.enforced, &previous->references, ret_accepted_by)) {
        *ret_accepted_by = reference_list_of_files(&inputs->references.enforced).sets[0];
        return inputs->keeps_verdict;
    }
    return !*ret_accepted_by || pcr_policy_check_pcr(&(*ret_accepted_by)->pcrs, PCR_IMA,
                                                     &appraisal->pcrs, NULL) == STATUS_OK;
}

/* The boot was refused, and there are sets that are only asked for their opinion. */
static bool is_staged_alone(const struct appraisal_inputs *inputs, enum status status)
{
    return status == STATUS_REFUSED && inputs->references.staged.count > 0;
}

/* From the quote on: what it says, and whether the policy allows that. */
static enum status quote_appraise(const struct evidence_view *evidence,
                                  const struct appraisal_inputs *inputs,
                                  const struct attestation_key *ak, struct appraisal *appraisal,
                                  struct refusal *refusal)
{
    const struct pcr_policy *policy = inputs->policy;
    struct evidence_demand demand = appraisal_demand(policy, &inputs->references);
    uint32_t mask = demand.pcr_mask | inputs->more_pcrs;
    bool is_whole = !inputs->previous || inputs->is_whole;
    bool keeps_verdict = !is_whole && inputs->keeps_verdict;
    struct boot_state *boot = &appraisal->boot;
    const struct reference_set *accepted_by = NULL;
    struct tpm_quote_info info;
    enum status status = STATUS_OK;

    if (demand.pcr_mask == 0 || (policy->listed == 0 && inputs->references.enforced.count == 0)) {
        return refuse(refusal, REFUSAL_POLICY_MISSING, "the policy lists no PCR");
    }
    TRY(quote_check_by(ak, evidence->quote, evidence->signature, inputs->qualifying, mask, &info,
                       refusal));
    if (inputs->previous) {
        TRY(boot_check(&info, inputs->previous, refusal));
    }
    boot->reset_count = info.reset_count;
    boot->restart_count = info.restart_count;
    boot->clock_ms = info.clock_ms;
    boot->firmware = info.firmware;
    memcpy(appraisal->pcr_digest.bytes, info.pcr_digest.bytes, SHA256_SIZE);
    TRY(values_check(evidence, mask, appraisal, refusal));
    boot->boot_pcr_mask =
        is_whole ? demand.pcr_mask & ~(1u << PCR_IMA) : inputs->previous->boot_pcr_mask & mask;
    if (keeps_verdict) {
        demand.ima_log &= inputs->previous->ima.count > 0;
    }
    boot->boot_pcrs = pcr_bank_digest(&appraisal->pcrs, boot->boot_pcr_mask);
    if (!is_whole && !continues(inputs, appraisal, demand.pcr_mask, &accepted_by)) {
        return STATUS_CONFLICT;
    }
    staged_set(&inputs->references, REFUSAL_NONE);
    if (is_whole) {
        status = boot_appraise(evidence, inputs, appraisal, &accepted_by, refusal);
    } else {
        boot->ima = inputs->previous->ima;
    }
    /* Staged sets see all of it, whatever became of the others. */
    if (demand.ima_log && (status == STATUS_OK || is_staged_alone(inputs, status))) {
        struct refusal objection;
        enum status files = files_appraise(evidence, inputs, accepted_by, appraisal,
                                           status == STATUS_OK ? refusal : &objection);

        /* Another set may accept it, boot and all: that is for whole evidence to say. */
        if (keeps_verdict && files == STATUS_REFUSED) {
            files = STATUS_CONFLICT;
        }
        status = status == STATUS_OK ? files : status;
    }
    TRY(status);
    appraisal->has_secure_boot = !keeps_verdict && accepted_by && accepted_by->has_secure_boot;
    if (!keeps_verdict && accepted_by && host_profile_holds(accepted_by)) {
        appraisal->host_profile = accepted_by->host_profile;
    }
    boot->references = keeps_verdict
                           ? inputs->previous->references
                           : reference_list_digest(&inputs->references.enforced, accepted_by);
    /* Where nobody enforces anything of files, what is known of them is kept: it never goes back.
     */
    if (inputs->previous && boot->ima.count < inputs->previous->ima.count) {
        boot->ima = inputs->previous->ima;
    }
    return policy->listed ? pcr_policy_check(policy, &appraisal->pcrs, refusal) : STATUS_OK;
}

/* Check 3. */
static enum status ak_appraise(const struct evidence_view *evidence,
                               const struct appraisal_inputs *inputs,
                               struct attestation_key **ret_key, struct refusal *refusal)
{
    struct tpm_public ak;

    TRY(public_read(evidence->ak_public, "attestation key", REFUSAL_AK_ATTRIBUTES,
                    inputs->expected_ak, REFUSAL_AK_NAME, &ak, refusal));
    return attestation_key_new(&ak, ret_key, refusal);
}

enum status appraisal_run(const struct evidence_view *evidence,
                          const struct appraisal_inputs *inputs, struct appraisal *ret_appraisal,
                          struct refusal *refusal)
{
    OWN(attestation_key) struct attestation_key *imported = NULL;
    const struct attestation_key *ak = NULL;
    struct appraisal appraisal = {0};

    staged_set(&inputs->references, REFUSAL_NOT_READY);
    switch (inputs->ak_trust) {
    case AK_TRUST_BY_EK:
        TRY(ek_appraise(evidence, inputs, &appraisal, refusal));
        break;
    case AK_TRUST_BY_NAME:
        ASSERT(inputs->expected_ak);
        ak = inputs->ak;
        break;
    }
    if (!ak) {
        TRY(ak_appraise(evidence, inputs, &imported, refusal));
        ak = imported;
    }
    appraisal.ak_name = attestation_key_public(ak)->name;
    ASSERT(!inputs->expected_ak || tpm_name_equal(&appraisal.ak_name, inputs->expected_ak));
    TRY(quote_appraise(evidence, inputs, ak, &appraisal, refusal));
    *ret_appraisal = appraisal;
    return STATUS_OK;
}
