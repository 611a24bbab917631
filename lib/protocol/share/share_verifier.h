/*
 * Decides whether a node gets a VM's share (docs/internals/share-protocol.md). tccp-share and
 * tccpctl both use it. It does no I/O. Invariants:
 *
 * - SHARE-2: A share is released only to a listed and certified EK, whose restricted AK has quoted
 *   this round's nonce and the key to which the share is sealed. The round's own appraisal must
 *   give the host profile.
 * - SHARE-3: The owners' policy is checked against the manifest's attributes. No verdict, attribute
 *   or date from the coordinator is believed.
 * - A round accepts evidence only once.
 */
#ifndef TCCP_PROTOCOL_SHARE_VERIFIER_H
#define TCCP_PROTOCOL_SHARE_VERIFIER_H

#include "lib/perimeter/bundle.h"
#include "lib/perimeter/tpm_lock.h"
#include "lib/protocol/share/share_messages.h"
#include "lib/protocol/vm/policy_change.h"

/* A VM's share, and the conditions that its owners have signed. */
struct share_claim {
    struct digest vm;
    struct digest first_owner; /* the id of the key that launched it */
    struct digest service;     /* the id of its service's key */
    char name[REQUEST_NAME_LENGTH_MAX + 1];
    struct launch_policy policy;
    struct policy_version policy_version;
    struct secret share;
};
void share_claim_free(struct share_claim *claim);
DEFINE_OWN_VALUE(share_claim, share_claim_free)

/* Verifies what the leader has sent about a VM, and obtains its share. `key` is the service's, or
 * that of one of the VM's administrators. */
WARN_UNUSED enum status share_claim_open(const Tccp__ShareClaim *message,
                                         const struct digest *perimeter_id,
                                         const struct private_key *key,
                                         struct share_claim *ret_claim,
                                         struct refusal *ret_refusal);

/* One exchange with one node. All that the configuration points to must outlive it. */
struct share_round;

struct share_round_config {
    const struct bundle *bundle; /* from bundle_check() */
    struct view ek_name;         /* of the node, according to the leader */
    /* The reference sets that the caller has. Only those that the manifest enforces are used. */
    const struct reference_set *const *sets;
    size_t set_count;
    uint64_t now_s;                  /* by the caller's own clock */
    uint8_t nonce[SHARE_NONCE_SIZE]; /* fresh */
};
/* Refusals: MANIFEST_EXPIRED, EK_NOT_IN_MANIFEST, NOT_CLOSED. */
WARN_UNUSED enum status share_round_new(const struct share_round_config *config,
                                        struct share_round **ret_round,
                                        struct refusal *ret_refusal);
void share_round_free(struct share_round *round);
DEFINE_OWN_POINTER(share_round, share_round_free)
const struct manifest_node *share_round_node(const struct share_round *round);

/* Builds the ShareChallenge. */
WARN_UNUSED enum status share_round_challenge(const struct share_round *round,
                                              const struct share_vms *vms,
                                              struct bytes *ret_message);
/* Appraises the ShareEvidence. REFUSAL_NOT_READY means that the node has reported a failure. */
WARN_UNUSED enum status share_round_appraise(struct share_round *round, struct view message,
                                             struct refusal *ret_refusal);
/* Whether the node may have this share. Refusals: NO_PLACEMENT (the policy excludes the node),
 * NOT_READY (no appraised quote covers this VM). */
WARN_UNUSED enum status share_round_check(const struct share_round *round,
                                          const struct share_claim *claim,
                                          struct refusal *ret_refusal);

struct share_entropy {
    uint8_t key[AEAD_KEY_SIZE];
    uint8_t sealing[HPKE_ENTROPY_SIZE];
    uint8_t lock[TPM_LOCK_ENTROPY_SIZE];
};
/* Builds the ShareRelease for distinct VMs. It refuses unless share_round_check() accepts each of
 * them. The entropy must be fresh, and the caller wipes it. */
WARN_UNUSED enum status share_round_release(const struct share_round *round,
                                            const struct share_claim *const *claims, unsigned count,
                                            const struct share_entropy *entropy,
                                            struct bytes *ret_message);

#endif
