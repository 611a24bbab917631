/*
 * Inside lib/tpm only: under which values of PCRs a sealed secret opens. The policy is PolicyPCR
 * over those that have one value, then for each of the others PolicyPCR and a PolicyOR over what it
 * may be (TPM 2.0 Library, part 1, 19.7): every combination, at the cost of the sum of the values
 * and not of their product. A PolicyOR takes eight digests: more are joined in layers.
 */
#ifndef TCCP_TPM_SEAL_POLICY_H
#define TCCP_TPM_SEAL_POLICY_H

#include "lib/attest/pcr_policy.h"
#include "lib/tpm/device.h"

struct seal_policy {
    uint32_t fixed;            /* PCRs with one value, which the policy's digest holds */
    struct pcr_policy choices; /* the others, with two or more each */
    uint64_t limit;            /* of the seal counter, or 0 */
};
void seal_policy_free(struct seal_policy *policy);
DEFINE_OWN_VALUE(seal_policy, seal_policy_free)

/* STATUS_REFUSED for PCRs that nothing is allowed for, and where none is listed. */
WARN_UNUSED enum status seal_policy_make(const struct pcr_policy *pcrs,
                                         struct seal_policy *ret_policy, struct digest *ret_digest);
/* Has the session satisfy it with what the PCRs hold now. STATUS_REFUSED: one of them holds none of
 * its values. Whether the fixed ones do is found out when the secret is asked for. */
WARN_UNUSED enum status seal_policy_satisfy(struct tpm *tpm, ESYS_TR session,
                                            const struct seal_policy *policy);

/* A limit adds a last step, PolicyNV (part 3, 23.9). These two are in counter.c. The first extends
 * a policy's digest, and the second a session; it returns STATUS_EXPIRED if the TPM refuses. */
WARN_UNUSED enum status seal_limit_add(struct tpm *tpm, uint64_t limit, struct digest *policy);
WARN_UNUSED enum status seal_limit_satisfy(struct tpm *tpm, ESYS_TR session, uint64_t limit);

#endif
