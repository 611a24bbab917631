#include "lib/health/verdict.h"

enum { CPU_PERCENT_STEP = 5 };

const char *health_verdict_name(enum health_verdict verdict)
{
    static const char *const names[VERDICT_COUNT] = {
        [VERDICT_NONE] = "",
        [VERDICT_HEALTHY] = "healthy",
        [VERDICT_UNKNOWN] = "unknown",
        [VERDICT_UNHEALTHY] = "unhealthy",
    };

    return names[verdict];
}

static enum health_verdict verdict_of_name(const char *name, const struct health_policy *policy)
{
    enum health_finding finding;

    if (!health_finding_by_name(name, &finding)) {
        return VERDICT_UNKNOWN;
    }
    switch (health_finding_weight(finding)) {
    case WEIGHT_TRACING:
        return policy->forbids_tracing ? VERDICT_UNHEALTHY : VERDICT_HEALTHY;
    case WEIGHT_UNKNOWN:
        return VERDICT_UNKNOWN;
    case WEIGHT_BAD:
        break;
    }
    return VERDICT_UNHEALTHY;
}

enum health_verdict health_verdict_of(const struct finding_names *findings,
                                      const struct health_policy *policy)
{
    enum health_verdict worst = VERDICT_HEALTHY;
    char name[HEALTH_NAME_LENGTH_MAX + 1];

    for (const char *at = findings->text; finding_names_next(&at, name);) {
        const enum health_verdict verdict = verdict_of_name(name, policy);

        worst = verdict > worst ? verdict : worst;
    }
    return worst;
}

uint32_t health_judge_cpu(uint32_t percent, const struct health_policy *policy,
                          struct finding_names *findings)
{
    if (health_verdict_of(findings, policy) == VERDICT_UNKNOWN) {
        return 0;
    }
    if (percent < (policy->cpu_percent ? policy->cpu_percent : HEALTH_CPU_PERCENT_DEFAULT)) {
        finding_names_note(findings, FOUND_CPU_STARVED);
    }
    return percent - percent % CPU_PERCENT_STEP;
}

/* Each QEMU counts its own resets. One that the source of a migration saw after the last look shows
 * only in the kernel's place, unless the kernel was already known to have moved there. */
static bool was_reset(const struct kernel_baseline *before, const struct kernel_baseline *seen)
{
    const bool count_differs = seen->boot.reset_count != before->boot.reset_count;

    if (seen->start_generation != before->start_generation) {
        return true;
    }
    if (seen->node == before->node && seen->last_migration == before->last_migration) {
        return count_differs;
    }
    return (!digest_equal(&seen->boot.place, &before->boot.place) &&
            !digest_equal(&seen->boot.place, &before->boot.constants)) ||
           (seen->boot.reset_count > 0 && (count_differs || seen->node != before->node));
}

struct kernel_baseline health_judge_boot(const struct kernel_baseline *baseline,
                                         const struct kernel_baseline *seen,
                                         struct finding_names *findings)
{
    struct kernel_baseline next = *seen;

    if (digest_is_zero(&seen->boot.constants)) {
        /* A node that has not read them has not seen all. */
        if (health_verdict_of(findings, &(struct health_policy){0}) == VERDICT_HEALTHY) {
            finding_names_note(findings, FOUND_NO_MONITOR);
        }
        return *baseline;
    }
    if (was_reset(baseline, seen)) {
        return next;
    }
    next.boot.place = baseline->boot.place;
    next.boot.constants = baseline->boot.constants;
    if (!digest_equal(&seen->boot.place, &baseline->boot.place)) {
        finding_names_note(findings, FOUND_KERNEL_MOVED);
        /* The replaced kernel's constants are of no more use, so their field remembers the new
         * place. A leader of an earlier release still finds that the kernel has moved. */
        next.boot.constants = seen->boot.place;
    } else if (!digest_equal(&seen->boot.constants, &baseline->boot.constants)) {
        finding_names_note(findings, FOUND_CONSTANTS_CHANGED);
    }
    return next;
}
