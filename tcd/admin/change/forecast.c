#include "tcd/admin/change/forecast.h"

#include "lib/base/format.h"

/* The first reason for the most severe verdict is kept. */
PRINTF_LIKE(3, 4)
static void worsen(struct forecast *forecast, enum forecast_verdict verdict, const char *format,
                   ...)
{
    if (verdict > forecast->verdict) {
        forecast->verdict = verdict;
        FORMAT_ARGUMENTS(forecast->reason, sizeof forecast->reason, format);
    }
}

static size_t count_allowed(const struct pcr_policy *policy, unsigned pcr,
                            const struct digest *values, size_t count)
{
    size_t allowed = 0;

    for (size_t i = 0; i < count; i++) {
        bool is_allowed = false;

        for (size_t k = 0; k < policy->allowed[pcr].count; k++) {
            is_allowed |= digest_equal(&values[i], &policy->allowed[pcr].values[k]);
        }
        allowed += is_allowed;
    }
    return allowed;
}

/* The PCR has the value that was quoted, or else one of those that the old policy allows. */
static void check_pcrs(const struct pcr_policy *before, const struct pcr_policy *after,
                       const struct pcr_bank *quoted, struct forecast *forecast)
{
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        const bool is_quoted = quoted && (quoted->mask >> pcr & 1U);
        const struct digest *values =
            is_quoted ? &quoted->values[pcr] : before->allowed[pcr].values;
        const size_t count = is_quoted ? 1 : before->allowed[pcr].count;
        const size_t allowed = count_allowed(after, pcr, values, count);

        if (!(after->listed >> pcr & 1U)) {
            continue;
        }
        if (count > 0 && allowed == 0) {
            worsen(forecast, FORECAST_REFUSED, "the new policy does not allow its PCR %u", pcr);
        } else if (count == 0 || allowed < count) {
            worsen(forecast, FORECAST_UNKNOWN, "the new policy may not allow its PCR %u", pcr);
        }
    }
    if ((after->needs_event_log && !before->needs_event_log) ||
        (after->needs_ima_log && !before->needs_ima_log)) {
        worsen(forecast, FORECAST_UNKNOWN, "the new policy needs a log that was not checked yet");
    }
}

static bool is_enforced(const struct manifest_reference *reference, uint64_t now_s)
{
    return reference && !reference->staged &&
           (reference->not_after_s == 0 || now_s <= reference->not_after_s);
}

/* Sets are alternatives, so adding one to those that admit the host changes nothing. */
static bool keeps_all_sets(const struct manifest_policy *before,
                           const struct manifest_policy *after, uint64_t now_s)
{
    size_t count = 0, kept = 0;

    for (size_t i = 0; i < before->reference_count; i++) {
        if (is_enforced(&before->references[i], now_s)) {
            count++;
            kept +=
                is_enforced(manifest_policy_reference(after, &before->references[i].digest), now_s);
        }
    }
    return count > 0 && kept == count;
}

static void check_sets(const struct manifest_policy *before, const struct manifest_policy *after,
                       const struct staged_node *staged, uint64_t now_s, struct forecast *forecast)
{
    size_t named = 0, enforced = 0, accepting = 0, refusing = 0;

    for (size_t i = 0; i < after->reference_count; i++) {
        named += !after->references[i].staged;
        enforced += is_enforced(&after->references[i], now_s);
    }
    for (size_t i = 0; staged && i < staged->count; i++) {
        if (is_enforced(manifest_policy_reference(after, &staged->verdicts[i].set), now_s)) {
            accepting += !staged->verdicts[i].refusal;
            refusing += !!staged->verdicts[i].refusal;
        }
    }
    if (named == 0 || accepting > 0 || keeps_all_sets(before, after, now_s)) {
        return;
    }
    if (enforced == 0) {
        worsen(forecast, FORECAST_REFUSED, "all reference sets of the new policy have expired");
    } else if (enforced == 1 && refusing == 1) {
        /* Two sets that each refuse a host may still know all of its files between them. */
        worsen(forecast, FORECAST_REFUSED, "the new reference set refused it while it was staged");
    } else {
        worsen(forecast, FORECAST_UNKNOWN, "the new reference sets have not appraised it yet");
    }
}

static void check_authorities(const struct manifest *before, const struct manifest *after,
                              struct forecast *forecast)
{
    size_t at = 0;

    /* Both lists are sorted in the same way. */
    for (size_t i = 0; i < after->ca_count && at < before->ca_count; i++) {
        at += view_equal(before->cas[at], after->cas[i]);
    }
    if (at < before->ca_count) {
        worsen(forecast, FORECAST_UNKNOWN, "a manufacturer's CA that it may need is removed");
    }
}

static void check_policy(const struct manifest_policy *before, const struct manifest_policy *after,
                         struct observations observations, uint64_t now_s,
                         struct forecast *forecast)
{
    if (!digest_equal(&before->digest, &after->digest)) {
        check_pcrs(&before->pcrs, &after->pcrs, observations.pcrs, forecast);
        check_sets(before, after, observations.staged, now_s, forecast);
    }
}

struct forecast forecast_node(const struct manifest *before, const struct manifest *after,
                              const struct node *node, struct observations observations,
                              uint64_t now_s)
{
    const struct manifest_node *was = manifest_node_by_ek(before, tpm_name_view(&node->ek_name));
    const struct manifest_node *is = manifest_node_by_ek(after, tpm_name_view(&node->ek_name));
    const uint64_t ek_end_s = node->registration.ek_not_after_s;
    struct forecast forecast = {FORECAST_ADMITTED, ""};

    ASSERT(was && is);
    check_policy(was->policy, is->policy, observations, now_s, &forecast);
    check_authorities(before, after, &forecast);
    if (node_state(node) != NODE_LIVE && forecast.verdict == FORECAST_REFUSED) {
        forecast.verdict = FORECAST_UNKNOWN;
    }
    if (was->accept_expired_ek && !is->accept_expired_ek && ek_end_s != 0 && ek_end_s < now_s) {
        worsen(&forecast, FORECAST_REFUSED,
               "its EK certificate has expired, so it cannot register again");
    }
    return forecast;
}

struct forecast forecast_member(const struct manifest *before, const struct manifest *after,
                                const struct pcr_bank *pcrs, uint64_t now_s)
{
    struct forecast forecast = {FORECAST_ADMITTED, ""}, now = forecast;

    check_pcrs(&before->member_policy->pcrs, &before->member_policy->pcrs, pcrs, &now);
    check_policy(before->member_policy, after->member_policy, (struct observations){pcrs, NULL},
                 now_s, &forecast);
    check_authorities(before, after, &forecast);
    if (now.verdict == FORECAST_REFUSED && forecast.verdict == FORECAST_REFUSED) {
        forecast.verdict = FORECAST_UNKNOWN;
    }
    return forecast;
}
