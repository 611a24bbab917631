/*
 * Whether a new manifest will still admit a host that the manifest in force admits. The leader
 * keeps no logs of its hosts, so it cannot appraise them in advance. It compares the two policies,
 * and uses the little that it remembers of the host.
 *
 * Pure.
 */
#ifndef TCCP_TCD_FORECAST_H
#define TCCP_TCD_FORECAST_H

#include "tcd/nodes/staged_verdicts.h"

struct forecast {
    /* In the order of severity. */
    enum forecast_verdict { FORECAST_ADMITTED, FORECAST_UNKNOWN, FORECAST_REFUSED } verdict;
    char reason[96]; /* empty if it is admitted */
};

/* What the leader remembers of a host. NULL: nothing. */
struct observations {
    const struct pcr_bank *pcrs; /* of its last quote */
    const struct staged_node *staged;
};

/* For a node that both manifests name. One that is not trusted now may have booted anything since,
 * so no policy is known to refuse it. */
struct forecast forecast_node(const struct manifest *before, const struct manifest *after,
                              const struct node *node, struct observations observations,
                              uint64_t now_s);
/* For a member with these PCRs, or NULL. One that `before` does not allow either is never
 * FORECAST_REFUSED, because nothing gets worse for it. */
struct forecast forecast_member(const struct manifest *before, const struct manifest *after,
                                const struct pcr_bank *pcrs, uint64_t now_s);

#endif
