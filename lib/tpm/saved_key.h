/*
 * Inside lib/tpm only: keys of the endorsement hierarchy, which wait outside the TPM until a
 * command needs them (ADR 210). Linux's resource manager would otherwise load, save and flush each
 * of them around every command. A saved context is encrypted by the TPM, and void after a reset.
 */
#ifndef TCCP_TPM_SAVED_KEY_H
#define TCCP_TPM_SAVED_KEY_H

#include "lib/tpm/device.h"

/* Saves the key in the slot, and replaces what `key` held. */
WARN_UNUSED enum status saved_key_store(struct saved_key *key, const struct tpm_slot *slot,
                                        const TPMT_PUBLIC *area);
WARN_UNUSED enum status saved_key_load(struct tpm *tpm, const struct saved_key *key,
                                       struct tpm_slot *ret_slot);

/* Makes an endorsement key, and saves it if it is an RSA key, which can take minutes to make.
 * STATUS_UNSUPPORTED: the TPM makes no such key. */
WARN_UNUSED enum status ek_create(struct tpm *tpm, const TPM2B_PUBLIC *template,
                                  struct tpm_slot *ret_slot, TPMT_PUBLIC *ret_area);
/* STATUS_NOT_FOUND unless the standard handle of the RSA key holds one of this template's kind. */
WARN_UNUSED enum status ek_find_persistent(struct tpm *tpm, const TPM2B_PUBLIC *template,
                                           struct tpm_slot *ret_slot, TPMT_PUBLIC *ret_area);
/* Puts the key at that handle if it was slow to make, and tpm_allow_persistence() was called. The
 * TPM may refuse, for example because the handle is taken, and that is no failure. */
void ek_persist(struct tpm *tpm, const struct tpm_ek *ek);
/* Gets a key of tpm_identity() in the quickest way. */
WARN_UNUSED enum status ek_load(struct tpm *tpm, const struct tpm_ek *ek,
                                const TPM2B_PUBLIC *template, struct tpm_slot *ret_slot);

#endif
