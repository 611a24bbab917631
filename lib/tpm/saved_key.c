#include "lib/tpm/saved_key.h"

#include "lib/base/log.h"

#include <tss2/tss2_mu.h>

enum { PERSISTENT_EK_BITS = 2048 };

/* TCG TPM v2.0 Provisioning Guidance, 7.8. */
static const TPM2_HANDLE persistent_ek = 0x81010001;

enum status saved_key_store(struct saved_key *key, const struct tpm_slot *slot,
                            const TPMT_PUBLIC *area)
{
    Esys_Free(TAKE(key->context));
    key->area = *area;
    return TPM_CALL(slot->tpm, "ContextSave",
                    Esys_ContextSave(slot->tpm->esys, slot->handle, &key->context));
}

enum status saved_key_load(struct tpm *tpm, const struct saved_key *key, struct tpm_slot *ret_slot)
{
    ESYS_TR handle;

    TRY(TPM_CALL(tpm, "ContextLoad", Esys_ContextLoad(tpm->esys, key->context, &handle)));
    *ret_slot = (struct tpm_slot){.tpm = tpm, .handle = handle};
    return STATUS_OK;
}

static bool area_is(const TPMT_PUBLIC *area, const struct tpm_ek *ek)
{
    uint8_t data[sizeof *area];
    size_t size = 0;

    return Tss2_MU_TPMT_PUBLIC_Marshal(area, data, sizeof data, &size) == TSS2_RC_SUCCESS &&
           view_equal((struct view){data, size}, bytes_view(&ek->public_area));
}

static bool is_saved(const struct tpm *tpm, const struct tpm_ek *ek)
{
    return tpm->ek.context && area_is(&tpm->ek.area, ek);
}

static bool may_be_persistent(const TPMT_PUBLIC *area)
{
    return area->type == TPM2_ALG_RSA && area->parameters.rsaDetail.keyBits == PERSISTENT_EK_BITS;
}

enum status ek_create(struct tpm *tpm, const TPM2B_PUBLIC *template, struct tpm_slot *ret_slot,
                      TPMT_PUBLIC *ret_area)
{
    OWN(tpm_slot) struct tpm_slot slot = {0};
    const uint64_t start_ms = tpm_clock_ms();
    const TSS2_RC rc = tpm_primary_try(tpm, ESYS_TR_RH_ENDORSEMENT, template, &slot, ret_area);

    if (tpm_faults_parameter(rc)) {
        return STATUS_UNSUPPORTED;
    }
    tpm->times.ek_ms = tpm_elapsed_ms(start_ms);
    TRY(tpm_status(tpm, "CreatePrimary", rc));
    if (ret_area->type == TPM2_ALG_RSA) {
        TRY(saved_key_store(&tpm->ek, &slot, ret_area));
    }
    *ret_slot = TAKE(slot);
    return STATUS_OK;
}

enum status ek_find_persistent(struct tpm *tpm, const TPM2B_PUBLIC *template,
                               struct tpm_slot *ret_slot, TPMT_PUBLIC *ret_area)
{
    const TPMT_PUBLIC *wanted = &template->publicArea;
    OWN(tpm_slot) struct tpm_slot slot = {0};
    OWN_ESYS TPM2B_PUBLIC *public = NULL;
    ESYS_TR handle;
    TSS2_RC rc;

    if (!may_be_persistent(wanted)) {
        return STATUS_NOT_FOUND;
    }
    rc = TPM_RUN(Esys_TR_FromTPMPublic(tpm->esys, persistent_ek, ESYS_TR_NONE, ESYS_TR_NONE,
                                       ESYS_TR_NONE, &handle));
    if (tpm_answer(rc) == TPM2_RC_HANDLE || tpm_answer(rc) == TPM2_RC_HIERARCHY) {
        return STATUS_NOT_FOUND;
    }
    TRY(tpm_status(tpm, "ReadPublic", rc));
    slot = (struct tpm_slot){.tpm = tpm, .handle = handle, .is_persistent = true};
    TRY(TPM_CALL(tpm, "ReadPublic",
                 Esys_ReadPublic(tpm->esys, handle, ESYS_TR_NONE, ESYS_TR_NONE, ESYS_TR_NONE,
                                 &public, NULL, NULL)));
    if (!may_be_persistent(&public->publicArea) ||
        public->publicArea.objectAttributes != wanted->objectAttributes) {
        return STATUS_NOT_FOUND;
    }
    *ret_area = public->publicArea;
    *ret_slot = TAKE(slot);
    return STATUS_OK;
}

void ek_persist(struct tpm *tpm, const struct tpm_ek *ek)
{
    OWN(tpm_slot) struct tpm_slot slot = {0};
    ESYS_TR handle;

    if (!tpm->may_persist || tpm->times.ek_ms < TPM_SLOW_EK_MS || !is_saved(tpm, ek) ||
        !may_be_persistent(&tpm->ek.area) || saved_key_load(tpm, &tpm->ek, &slot) != STATUS_OK) {
        return;
    }
    if (TPM_RUN(Esys_EvictControl(tpm->esys, ESYS_TR_RH_OWNER, slot.handle, ESYS_TR_PASSWORD,
                                  ESYS_TR_NONE, ESYS_TR_NONE, persistent_ek, &handle)) ==
        TSS2_RC_SUCCESS) {
        (void)Esys_TR_Close(tpm->esys, &handle);
        log_event(LOG_NOTICE, "ek-persisted", "handle=0x%x", persistent_ek);
    }
}

enum status ek_load(struct tpm *tpm, const struct tpm_ek *ek, const TPM2B_PUBLIC *template,
                    struct tpm_slot *ret_slot)
{
    OWN(tpm_slot) struct tpm_slot slot = {0};
    TPMT_PUBLIC area;
    enum status status;

    if (is_saved(tpm, ek)) {
        return saved_key_load(tpm, &tpm->ek, ret_slot);
    }
    status = ek_find_persistent(tpm, template, &slot, &area);
    if (status == STATUS_NOT_FOUND || (status == STATUS_OK && !area_is(&area, ek))) {
        tpm_slot_free(&slot);
        status = ek_create(tpm, template, &slot, &area);
        if (status == STATUS_OK) {
            ek_persist(tpm, ek);
        }
    }
    TRY(status);
    *ret_slot = TAKE(slot);
    return STATUS_OK;
}
