/*
 * A member's request for the endorsement of its cluster's keys (docs/internals/protocol.md, section
 * 2).
 *
 * The first member of an epoch makes the seed and asks for the endorsement with a quote over the
 * seed's public keys. The holders of the ETE's keys appraise that quote against the manifest that
 * they signed, offline, and sign. Two seeds are never endorsed for one epoch.
 *
 * A quote has no date. A request is known to be recent only if its quote covers a challenge that
 * the key holders chose.
 */
#ifndef TCCP_PERIMETER_ENDORSEMENT_REQUEST_H
#define TCCP_PERIMETER_ENDORSEMENT_REQUEST_H

#include "lib/attest/appraisal.h"
#include "lib/perimeter/endorsement.h"
#include "lib/perimeter/manifest.h"

/* With the member's logs. */
enum { ENDORSEMENT_REQUEST_SIZE_MAX = 4 << 20 };
enum { ENDORSEMENT_CHALLENGE_SIZE = 16 };

/* A request with a challenge has a format of its own, which earlier releases refuse by name. */
static inline uint32_t endorsement_request_format(struct view challenge)
{
    return challenge.size ? 2 : 1;
}

/*
 * What the quote of an endorsement request is made over: SHA-256 of the canonical input
 * "tccp-endorsement-request" with the fields tc_sign, tc_kem, member's name, EK name, AK name,
 * and the challenge unless it is empty.
 */
struct digest endorsement_request_qualifying(const struct scope *scope, struct view tc_sign,
                                             struct view tc_kem,
                                             const struct manifest_member *member,
                                             struct view challenge);

/* A closed founder's request has this format, and no challenge. The operator configures the
 * documents under which that member seals its seed, so its quote covers them as well. */
enum { ENDORSEMENT_REQUEST_CLOSED_FOUNDING = 3 };
/* Names the manifest and the key holders in force. */
struct digest founding_documents_digest(const struct perimeter_root *root,
                                        const struct manifest *manifest);
/* What that quote is made over. `request` is from endorsement_request_qualifying(). */
struct digest closed_founding_qualifying(const struct digest *request,
                                         const struct perimeter_root *root,
                                         const struct manifest *manifest);

/* What a member signs with tc_sign to show that its quote comes from a host that has the seed,
 * and which documents are in force there. The request must have evidence. */
WARN_UNUSED enum status seed_signature_input(const struct scope *scope,
                                             const Tccp__EndorsementRequest *request,
                                             struct bytes *ret_input);

/* Of any request to the ETE: the quote is by this member over `qualifying`, in a boot that members
 * may have. `evidence` may be NULL. This does not show that the AK is in a genuine TPM, which takes
 * lib/perimeter/tpm_lock.h. */
WARN_UNUSED enum status member_request_appraise(const struct manifest *manifest,
                                                const struct manifest_member *member,
                                                const Tccp__Evidence *evidence,
                                                const struct digest *qualifying,
                                                struct appraisal *ret_appraisal,
                                                struct refusal *ret_refusal);

/* The documents that a coordinator has committed. */
struct applied_documents {
    uint64_t version, succession;
    struct digest manifest;
};

/* What a request that was found good asks for. */
struct endorsement_request {
    struct endorsement endorsement;       /* validity not yet set */
    const struct manifest_member *member; /* points into the manifest */
    struct appraisal appraisal;
    bool has_challenge;
    bool is_signed_with_seed; /* Otherwise the rest is zero. */
    struct applied_documents applied;
    uint64_t retired_before;
};

/*
 * Appraises the bytes of an EndorsementRequest under a manifest that the caller has checked: same
 * perimeter and epoch, the member and its AK are named in the manifest, the quote is by that AK
 * over this very request, and its PCRs are allowed by the policy for members. Unless `challenge` is
 * empty, the quote must cover that challenge. A closed founder's quote must cover this manifest
 * and the key holders of `root`.
 */
WARN_UNUSED enum status endorsement_request_check(
    struct view request, const struct perimeter_root *root, const struct manifest *manifest,
    struct view challenge, struct endorsement_request *ret_request, struct refusal *ret_refusal);

#endif
