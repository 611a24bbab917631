/*
 * Data that a key holder has locked to a member's TPM (ADR 177). It lets an offline holder use
 * credential activation without a second meeting: the answer is useless unless activation succeeds.
 *
 * Invariants:
 * - A lock is made only for the EK and AK that the manifest names for the member, and only if a
 *   manufacturer in the manifest has certified that EK. It opens only in a TPM that has both keys.
 * - The credential's secret is used only to derive the lock's key, under a label of its own. A
 *   member that opens locks for anybody therefore reveals nothing about any other credential.
 *
 * The format is "TCCPLOCK", the EK's name, the two parts of the credential, and the content under
 * AES-256-GCM. Each of the four fields follows its 16-bit size.
 */
#ifndef TCCP_PERIMETER_TPM_LOCK_H
#define TCCP_PERIMETER_TPM_LOCK_H

#include "lib/attest/credential.h"
#include "lib/perimeter/manifest.h"

enum {
    TPM_LOCK_SIZE_MAX = 1024,
    TPM_LOCK_ENTROPY_SIZE = CREDENTIAL_SECRET_SIZE + CREDENTIAL_ENTROPY_SIZE,
};

/* A certified EK, and the AK that is claimed to be in the same TPM. */
struct member_tpm {
    struct tpm_public ek;
    struct tpm_name ak_name;
};

/* Checks the EK and its certificate in a member's evidence against the manifest. */
WARN_UNUSED enum status member_tpm_check(const struct manifest *manifest,
                                         const struct manifest_member *member,
                                         const Tccp__Evidence *evidence, uint64_t now_s,
                                         struct member_tpm *ret_tpm, struct refusal *ret_refusal);

/* The entropy must be fresh for each lock, and the caller wipes it. */
WARN_UNUSED enum status tpm_lock_make(const struct member_tpm *tpm, struct view content,
                                      const uint8_t entropy[TPM_LOCK_ENTROPY_SIZE],
                                      struct bytes *ret_lock);

/* Tells a lock from a signature or a sealed share, whose place it takes in a file. */
bool tpm_lock_is(struct view bytes);

struct tpm_lock {
    struct view ek_name, credential_blob, credential_secret, sealed;
};

/* The result points into `bytes`. */
WARN_UNUSED enum status tpm_lock_parse(struct view bytes, struct tpm_lock *ret_lock);
/* `activated` is the secret that the TPM has returned for the lock's credential. */
WARN_UNUSED enum status tpm_lock_open(const struct tpm_lock *lock, struct view activated,
                                      struct bytes *ret_content);

#endif
