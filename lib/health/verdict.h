/* From what a node has seen to a verdict (docs/reference/health-properties.md). Each function adds
 * the findings that only the coordinator can make. */
#ifndef TCCP_HEALTH_VERDICT_H
#define TCCP_HEALTH_VERDICT_H

#include "lib/base/sha256.h"
#include "lib/health/finding_names.h"
#include "lib/health/health_policy.h"

/* Each is worse than the one before. */
enum health_verdict {
    VERDICT_NONE,
    VERDICT_HEALTHY,
    VERDICT_UNKNOWN,
    VERDICT_UNHEALTHY,
    VERDICT_COUNT
};
const char *health_verdict_name(enum health_verdict verdict); /* "" for VERDICT_NONE */

/* The heaviest finding decides. One of a later release makes it unknown. */
enum health_verdict health_verdict_of(const struct finding_names *findings,
                                      const struct health_policy *policy);

/* cpu-availability. Returns the figure for the report: too coarse to tell which VMs share a host.
 */
uint32_t health_judge_cpu(uint32_t percent, const struct health_policy *policy,
                          struct finding_names *findings);

/* One boot of a guest's kernel. All zeroes: not known. */
struct kernel_boot {
    uint64_t reset_count;    /* of the machine, since the guest first ran in this QEMU */
    struct digest place;     /* over where the kernel has put itself */
    struct digest constants; /* over what it has set at boot and then made read-only */
};

/* The kernel profile that an owner has given a VM in the place of its image's. All zeroes: none. */
struct added_profile {
    struct digest digest, mac;
};

/* A boot, and in which QEMU it was seen. */
struct kernel_baseline {
    struct kernel_boot boot;
    uint64_t start_generation; /* 0: there is none */
    uint64_t node, last_migration;
};

/*
 * runtime-integrity: the kernel's constants are as they were first seen in this boot. Only a reset
 * begins another boot: neither a new agent nor a migration gives an intruder a fresh start. Returns
 * the baseline from here on.
 */
struct kernel_baseline health_judge_boot(const struct kernel_baseline *baseline,
                                         const struct kernel_baseline *seen,
                                         struct finding_names *findings);

#endif
