#include "lib/tpm/seal_policy.h"

#include "lib/base/log.h"

#include <string.h>

enum { OR_COUNT_MAX = 8, SELECTION_SIZE = 10 };

void seal_policy_free(struct seal_policy *policy)
{
    pcr_policy_free(&policy->choices);
}

/* --- digests, as the TPM computes them (part 3, 23.6 and 23.7) --- */

static struct digest after_pcrs(const struct digest *before, uint32_t mask,
                                const struct digest *values)
{
    const uint8_t command[] = {0, 0, TPM2_CC_PolicyPCR >> 8, TPM2_CC_PolicyPCR & 0xff};
    const uint8_t selection[SELECTION_SIZE] = {
        0, 0, 0, 1, 0, TPM2_ALG_SHA256, PCR_COUNT / 8, mask & 0xff, mask >> 8 & 0xff, mask >> 16};
    const struct view views[] = {digest_view(before), VIEW_OF_ARRAY(command),
                                 VIEW_OF_ARRAY(selection), digest_view(values)};

    return sha256_list(views, ARRAY_SIZE(views));
}

static struct digest after_or(const struct digest *digests, size_t count)
{
    const uint8_t start[SHA256_SIZE + 4] = {
        [SHA256_SIZE + 2] = TPM2_CC_PolicyOR >> 8,
        [SHA256_SIZE + 3] = TPM2_CC_PolicyOR & 0xff,
    };

    return sha256_two(VIEW_OF_ARRAY(start),
                      (struct view){(const uint8_t *)digests, count * sizeof *digests});
}

static enum status session_or(struct tpm *tpm, ESYS_TR session, const struct digest *digests,
                              size_t count)
{
    TPML_DIGEST list = {.count = (UINT32)count};

    for (size_t i = 0; i < count; i++) {
        list.digests[i].size = SHA256_SIZE;
        memcpy(list.digests[i].buffer, digests[i].bytes, SHA256_SIZE);
    }
    return TPM_CALL(
        tpm, "PolicyOR",
        Esys_PolicyOR(tpm->esys, session, ESYS_TR_NONE, ESYS_TR_NONE, ESYS_TR_NONE, &list));
}

/*
 * Joins the digests into one, which replaces the first. A session (ESYS_TR_NONE: none) that stands
 * at digests[at] is led there.
 */
static enum status digests_join(struct tpm *tpm, ESYS_TR session, size_t at, struct digest *digests,
                                size_t count)
{
    while (count > 1) {
        size_t joined = 0;

        for (size_t first = 0; first < count; first += OR_COUNT_MAX, joined++) {
            size_t size = count - first < OR_COUNT_MAX ? count - first : OR_COUNT_MAX;

            if (size == 1) { /* A PolicyOR takes two at least. */
                digests[joined] = digests[first];
                continue;
            }
            if (session != ESYS_TR_NONE && at / OR_COUNT_MAX == joined) {
                TRY(session_or(tpm, session, &digests[first], size));
            }
            digests[joined] = after_or(&digests[first], size);
        }
        at /= OR_COUNT_MAX;
        count = joined;
    }
    return STATUS_OK;
}

/* What follows from `policy` when the PCR has one of its values; joined as digests_join() says. */
static enum status choice_join(struct tpm *tpm, ESYS_TR session, size_t at,
                               const struct pcr_policy *choices, unsigned pcr,
                               struct digest *policy)
{
    struct digest digests[PCR_POLICY_VALUE_COUNT_MAX];
    size_t count = choices->allowed[pcr].count;

    for (size_t i = 0; i < count; i++) {
        struct digest values = sha256(digest_view(&choices->allowed[pcr].values[i]));

        digests[i] = after_pcrs(policy, 1u << pcr, &values);
    }
    TRY(digests_join(tpm, session, at, digests, count));
    *policy = digests[0];
    return STATUS_OK;
}

static bool has(const struct pcr_policy *policy, unsigned pcr)
{
    return policy->listed >> pcr & 1;
}

/* --- making it --- */

static bool all_equal(const struct digest *values, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        if (!digest_equal(&values[0], &values[i])) {
            return false;
        }
    }
    return true;
}

enum status seal_policy_make(const struct pcr_policy *pcrs, struct seal_policy *ret_policy,
                             struct digest *ret_digest)
{
    OWN(seal_policy) struct seal_policy policy = {0};
    struct pcr_bank fixed = {0};
    struct digest digest = {0};

    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        size_t count = pcrs->allowed[pcr].count;
        const struct digest *values = pcrs->allowed[pcr].values;

        if (!has(pcrs, pcr)) {
            continue;
        }
        if (count == 0) {
            return STATUS_REFUSED;
        }
        if (all_equal(values, count)) {
            fixed.mask |= 1u << pcr;
            fixed.values[pcr] = values[0];
            continue;
        }
        for (size_t i = 0; i < count; i++) {
            TRY(pcr_policy_allow(&policy.choices, pcr, &values[i]));
        }
    }
    if (pcrs->listed == 0) {
        return STATUS_REFUSED;
    }
    policy.fixed = fixed.mask;
    if (fixed.mask != 0) {
        struct digest values = pcr_bank_digest(&fixed, fixed.mask);

        digest = after_pcrs(&digest, fixed.mask, &values);
    }
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (has(&policy.choices, pcr)) {
            TRY(choice_join(NULL, ESYS_TR_NONE, 0, &policy.choices, pcr, &digest));
        }
    }
    *ret_policy = TAKE(policy);
    *ret_digest = digest;
    return STATUS_OK;
}

/* --- satisfying it --- */

/* PolicyPCR over the present values: without a digest of ours the TPM takes its own. */
static enum status session_pcrs(struct tpm *tpm, ESYS_TR session, uint32_t mask)
{
    const TPML_PCR_SELECTION selection = tpm_selection(mask);
    const TPM2B_DIGEST present = {0};

    return TPM_CALL(tpm, "PolicyPCR",
                    Esys_PolicyPCR(tpm->esys, session, ESYS_TR_NONE, ESYS_TR_NONE, ESYS_TR_NONE,
                                   &present, &selection));
}

static enum status value_find(const struct pcr_policy *choices, unsigned pcr,
                              const struct digest *value, size_t *ret_at)
{
    for (size_t i = 0; i < choices->allowed[pcr].count; i++) {
        if (digest_equal(&choices->allowed[pcr].values[i], value)) {
            *ret_at = i;
            return STATUS_OK;
        }
    }
    log_event(LOG_WARNING, "tpm-unseal-refused",
              "reason=\"PCR %u has none of the values that it was sealed to\" count=%zu", pcr,
              choices->allowed[pcr].count);
    return STATUS_REFUSED;
}

enum status seal_policy_satisfy(struct tpm *tpm, ESYS_TR session, const struct seal_policy *policy)
{
    uint32_t mask = policy->fixed | policy->choices.listed;
    OWN(bytes) struct bytes present = {0};
    struct digest digest = {0};
    struct pcr_bank bank;

    TRY(tpm_pcr_read(tpm, mask, &present));
    TRY(pcr_bank_of_view(bytes_view(&present), mask, &bank));
    if (policy->fixed != 0) {
        struct digest values = pcr_bank_digest(&bank, policy->fixed);

        TRY(session_pcrs(tpm, session, policy->fixed));
        digest = after_pcrs(&digest, policy->fixed, &values);
    }
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        size_t at;

        if (has(&policy->choices, pcr)) {
            TRY(value_find(&policy->choices, pcr, &bank.values[pcr], &at));
            TRY(session_pcrs(tpm, session, 1u << pcr));
            TRY(choice_join(tpm, session, at, &policy->choices, pcr, &digest));
        }
    }
    return policy->limit != 0 ? seal_limit_satisfy(tpm, session, policy->limit) : STATUS_OK;
}
