/*
 * How a key holder makes sure that the members of a closed epoch have genuine TPMs (ADR 177).
 *
 * Invariants:
 * - A signature on a founding request, and a share of the seed, leave the program only locked to
 *   the member's TPM.
 * - A renewal is signed in the clear, and so only for a seed that has been endorsed in the clear
 *   before. Otherwise a founder that cannot open its locks would simply ask for a renewal.
 * - In a verified epoch, only members with genuine TPMs have the seed. A renewal's quote must then
 *   be signed with the seed, and the order for a surviving member is locked to its TPM.
 * - The ledger decides which rules apply. A request that looks older never gets weaker ones.
 */
#ifndef TCCP_CLI_TPM_REVIEW_H
#define TCCP_CLI_TPM_REVIEW_H

#include "cli/perimeter/closed_review.h"

#include "lib/perimeter/tpm_lock.h"

/* A probe of `ete verify` is a lock around this text and random bytes. */
#define PROBE_MAGIC "TCCPPROBE"

struct tpm_verdict {
    bool is_verified; /* The signature is of use only to members with genuine TPMs. */
    bool needs_lock;
    struct member_tpm tpm;     /* Set with needs_lock. */
    uint64_t endorsed_until_s; /* The end of a renewal's last endorsement, or 0 if it shows none. */
};

/* For `ete endorse`, after closed_review_run(). `request` has the bytes of the review's request. */
enum exit_code tpm_review_endorsement(const struct closed_review *review, struct view request,
                                      struct tpm_verdict *ret_verdict);
/* Records the rules for an epoch. Call it before the ledger first names that epoch as closed. */
enum exit_code tpm_review_commit(const struct closed_review *review);

/* Each of these returns the TPM of a member whose request has been appraised. */
enum exit_code tpm_review_recovery(const struct cli *cli, const struct manifest *manifest,
                                   const char *member, struct view request,
                                   struct member_tpm *ret_tpm);
enum exit_code tpm_review_renewal(const struct cli *cli, const struct manifest *manifest,
                                  const struct manifest_member *member, struct view request,
                                  struct member_tpm *ret_tpm);

/* `ete verify` */
enum exit_code ete_verify(struct cli *cli);

#endif
