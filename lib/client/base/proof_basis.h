/*
 * What all proofs of one epoch are verified against, so that a list checks it only once. Pure.
 *
 * Invariant: a verdict shows closed hosts or strict mode only if the key holders have signed that.
 */
#ifndef TCCP_CLIENT_PROOF_BASIS_H
#define TCCP_CLIENT_PROOF_BASIS_H

#include "lib/client/base/launch_record.h"

struct proof_basis {
    struct scope scope;
    struct public_key *tc_sign;
    bool is_closed, is_strict; /* The key holders' statements hold. */
};
void proof_basis_free(struct proof_basis *basis);
DEFINE_OWN_VALUE(proof_basis, proof_basis_free)

/* The bundle has to be verified. A statement may be empty, and one that does not hold is no error.
 */
WARN_UNUSED enum status proof_basis_make(const struct bundle *bundle, struct view closed_members,
                                         struct view strict, struct proof_basis *ret_basis);

/* As launch_record_prove(), but the record's bundles and statements are ignored. */
WARN_UNUSED enum status proof_basis_check(const struct proof_basis *basis,
                                          const struct launch_record *record, struct view key,
                                          struct view proof, struct launch_verdict *ret_verdict,
                                          struct refusal *ret_refusal);

#endif
