/* What this member has booted, for its reports to the others: with these values the leader can tell
 * whether a new policy for members would exclude it. They are not quoted, and decide nothing about
 * trust. */
#ifndef TCCP_TCD_OWN_PCRS_H
#define TCCP_TCD_OWN_PCRS_H

#include "lib/attest/pcr_bank.h"
#include "lib/attester/host.h"
#include "tcd/core/registry.h"

struct own_pcrs {
    uint64_t manifest_version; /* under which they were last asked for */
    struct pcr_bank bank;      /* its mask is 0 until they were read, then PEER_PCR_MASK */
    uint64_t probe_due_ms;
};

/* Every few hundred milliseconds. Reads the PCRs after the start and after each new manifest. It
 * also probes the TPM once a minute, because a follower does not use it, and would otherwise find
 * it broken only when it has to lead. */
void own_pcrs_tick(struct own_pcrs *own, struct host *host, const struct registry *registry);

#endif
