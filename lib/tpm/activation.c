#include "lib/base/log.h"
#include "lib/tpm/saved_key.h"

#include <string.h>
#include <tss2/tss2_mu.h>

/*
 * A session that may use the endorsement key, and that carries the answer encrypted. It is salted
 * by the endorsement key itself: who can read the salt can read the credential as well.
 */
static enum status ek_session(struct tpm *tpm, ESYS_TR ek, TPMA_OBJECT attributes,
                              struct tpm_slot *ret_session)
{
    OWN(tpm_slot) struct tpm_slot session = {0};

    /* The high range takes the key's own, empty, password; the low range wants its policy. */
    if (attributes & TPMA_OBJECT_USERWITHAUTH) {
        return tpm_session(tpm, TPM2_SE_HMAC, ek, TPMA_SESSION_ENCRYPT, ret_session);
    }
    TRY(tpm_session(tpm, TPM2_SE_POLICY, ek, TPMA_SESSION_ENCRYPT, &session));
    TRY(TPM_CALL(tpm, "PolicySecret",
                 Esys_PolicySecret(tpm->esys, ESYS_TR_RH_ENDORSEMENT, session.handle,
                                   ESYS_TR_PASSWORD, ESYS_TR_NONE, ESYS_TR_NONE, NULL, NULL, NULL,
                                   0, NULL, NULL)));
    *ret_session = TAKE(session);
    return STATUS_OK;
}

enum status tpm_activate_credential(struct tpm *tpm, const struct tpm_ek *key, struct view blob,
                                    struct view encrypted_secret, struct secret *ret_secret)
{
    OWN(tpm_slot) struct tpm_slot ek = {0};
    OWN(tpm_slot) struct tpm_slot session = {0};
    OWN(tpm_slot) struct tpm_slot ak = {0};
    TPM2B_ID_OBJECT credential = {.size = (UINT16)blob.size};
    TPM2B_ENCRYPTED_SECRET encrypted = {.size = (UINT16)encrypted_secret.size};
    OWN_ESYS TPM2B_DIGEST *opened = NULL;
    TPM2B_PUBLIC template = {0};
    enum status status;
    TSS2_RC rc;

    if (blob.size == 0 || blob.size > sizeof credential.credential || encrypted_secret.size == 0 ||
        encrypted_secret.size > sizeof encrypted.secret) {
        return STATUS_REFUSED;
    }
    memcpy(credential.credential, blob.data, blob.size);
    memcpy(encrypted.secret, encrypted_secret.data, encrypted_secret.size);
    TRY(TPM_CALL(tpm, "unmarshal",
                 Tss2_MU_TPMT_PUBLIC_Unmarshal(key->template.data, key->template.size, NULL,
                                               &template.publicArea)));
    TRY(ek_load(tpm, key, &template, &ek));
    TRY(ek_session(tpm, ek.handle, template.publicArea.objectAttributes, &session));
    TRY(saved_key_load(tpm, &tpm->ak, &ak));
    rc = TPM_RUN(Esys_ActivateCredential(tpm->esys, ak.handle, ek.handle, ESYS_TR_PASSWORD,
                                         session.handle, ESYS_TR_NONE, &credential, &encrypted,
                                         &opened));
    if (tpm_faults_parameter(rc)) {
        log_event(LOG_WARNING, "tpm-credential-refused", "code=0x%x", rc);
        return STATUS_REFUSED;
    }
    TRY(tpm_status(tpm, "ActivateCredential", rc));
    if (opened->size == 0) {
        return STATUS_REFUSED;
    }
    status = secret_copy((struct view){opened->buffer, opened->size}, ret_secret);
    secret_wipe(opened, sizeof *opened);
    tpm_slot_free(&ak); /* Each loaded key makes the next commands slower. */
    tpm_slot_free(&ek);
    tpm_overwrite_buffer(tpm);
    return status;
}
