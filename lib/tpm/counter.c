#include "lib/base/log.h"
#include "lib/tpm/device.h"

enum { COUNTER_SIZE = 8 };

/* In the owner's range of NV indexes. */
static const TPM2_HANDLE counter_index = 0x01817463;
static const TPMA_NV counter_attributes = (TPMA_NV)(TPM2_NT_COUNTER << TPMA_NV_TPM2_NT_SHIFT) |
                                          TPMA_NV_AUTHREAD | TPMA_NV_AUTHWRITE | TPMA_NV_NO_DA;

/* A TPM that is well and refuses a counter is in no trouble: everything else goes on. */
static enum status counter_status(struct tpm *tpm, const char *command, TSS2_RC rc)
{
    switch (tpm_answer(rc)) {
    case 0: /* It worked, or the TPM is gone. */
    case TPM2_RC_INITIALIZE:
    case TPM2_RC_FAILURE:
    case TPM2_RC_RETRY:
    case TPM2_RC_YIELDED:
    case TPM2_RC_TESTING:
    case TPM2_RC_NV_RATE:
        return tpm_status(tpm, command, rc);
    default: /* Not an enum. */
        log_event(LOG_WARNING, "tpm-counter-refused", "command=%s code=0x%x", command, rc);
        return STATUS_UNSUPPORTED;
    }
}

struct counter {
    struct tpm *tpm;
    ESYS_TR handle; /* tss2's own name for the index; nothing in the TPM */
};

static void counter_free(struct counter *counter)
{
    if (counter->tpm) {
        (void)Esys_TR_Close(counter->tpm->esys, &counter->handle);
    }
}
DEFINE_OWN_VALUE(counter, counter_free)

/* STATUS_NOT_FOUND: there is no such index. */
static enum status counter_find(struct tpm *tpm, struct counter *ret_counter)
{
    OWN(counter) struct counter counter = {0};
    OWN_ESYS TPM2B_NV_PUBLIC *public = NULL;
    ESYS_TR handle;
    TSS2_RC rc = TPM_RUN(Esys_TR_FromTPMPublic(tpm->esys, counter_index, ESYS_TR_NONE, ESYS_TR_NONE,
                                               ESYS_TR_NONE, &handle));

    if (tpm_answer(rc) == TPM2_RC_HANDLE) {
        return STATUS_NOT_FOUND;
    }
    TRY(counter_status(tpm, "NV_ReadPublic", rc));
    counter = (struct counter){tpm, handle};
    TRY(counter_status(tpm, "NV_ReadPublic",
                       TPM_RUN(Esys_NV_ReadPublic(tpm->esys, handle, ESYS_TR_NONE, ESYS_TR_NONE,
                                                  ESYS_TR_NONE, &public, NULL))));
    if ((public->nvPublic.attributes & ~TPMA_NV_WRITTEN) != counter_attributes) {
        log_event(LOG_WARNING, "tpm-counter-refused",
                  "reason=\"NV index 0x%x is somebody else's\" attributes=0x%x", counter_index,
                  public->nvPublic.attributes);
        return STATUS_UNSUPPORTED;
    }
    *ret_counter = TAKE(counter);
    return STATUS_OK;
}

static enum status counter_make(struct tpm *tpm, struct counter *ret_counter)
{
    const TPM2B_AUTH no_password = {0};
    const TPM2B_NV_PUBLIC public = {
        .nvPublic = {.nvIndex = counter_index,
                     .nameAlg = TPM2_ALG_SHA256,
                     .attributes = counter_attributes,
                     .dataSize = COUNTER_SIZE},
    };
    ESYS_TR handle;

    TRY(counter_status(
        tpm, "NV_DefineSpace",
        TPM_RUN(Esys_NV_DefineSpace(tpm->esys, ESYS_TR_RH_OWNER, ESYS_TR_PASSWORD, ESYS_TR_NONE,
                                    ESYS_TR_NONE, &no_password, &public, &handle))));
    *ret_counter = (struct counter){tpm, handle};
    return STATUS_OK;
}

static enum status counter_value(const struct counter *counter, uint64_t *ret_value)
{
    struct tpm *tpm = counter->tpm;
    OWN_ESYS TPM2B_MAX_NV_BUFFER *data = NULL;
    struct reader reader;
    TSS2_RC rc = TPM_RUN(Esys_NV_Read(tpm->esys, counter->handle, counter->handle, ESYS_TR_PASSWORD,
                                      ESYS_TR_NONE, ESYS_TR_NONE, COUNTER_SIZE, 0, &data));

    if (tpm_answer(rc) == TPM2_RC_NV_UNINITIALIZED) {
        return STATUS_NOT_FOUND; /* Made, and never raised. */
    }
    TRY(counter_status(tpm, "NV_Read", rc));
    reader = reader_of((struct view){data->buffer, data->size});
    *ret_value = reader_u64(&reader);
    return reader_done(&reader) ? STATUS_OK : STATUS_UNSUPPORTED;
}

enum status tpm_counter_read(struct tpm *tpm, uint64_t *ret_value)
{
    OWN(counter) struct counter counter = {0};

    TRY(counter_find(tpm, &counter));
    return counter_value(&counter, ret_value);
}

enum status tpm_counter_raise(struct tpm *tpm, uint64_t *ret_value)
{
    OWN(counter) struct counter counter = {0};
    enum status status = counter_find(tpm, &counter);

    if (status == STATUS_NOT_FOUND) {
        status = counter_make(tpm, &counter);
    }
    TRY(status);
    TRY(counter_status(tpm, "NV_Increment",
                       TPM_RUN(Esys_NV_Increment(tpm->esys, counter.handle, counter.handle,
                                                 ESYS_TR_PASSWORD, ESYS_TR_NONE, ESYS_TR_NONE))));
    return counter_value(&counter, ret_value);
}
