#include "lib/base/log.h"
#include "lib/tpm/device.h"
#include "lib/tpm/seal_policy.h"

#include <endian.h>
#include <string.h>

enum { COUNTER_SIZE = 8 };

/* In the owner's range of NV indexes. */
static const TPM2_HANDLE state_index = 0x01817463, seal_index = 0x01817464;
static const TPMA_NV counter_attributes = (TPMA_NV)(TPM2_NT_COUNTER << TPMA_NV_TPM2_NT_SHIFT) |
                                          TPMA_NV_AUTHREAD | TPMA_NV_AUTHWRITE | TPMA_NV_NO_DA;

/* A TPM that is well and refuses a counter is in no trouble: everything else goes on. */
static enum status counter_status(struct tpm *tpm, const char *command, TSS2_RC rc)
{
    const TSS2_RC answer = tpm_answer(rc);

    /* Not through tpm_status(), so that nothing comes between the commands for a counter. */
    if (rc == TSS2_RC_SUCCESS) {
        return STATUS_OK;
    }
    if (answer == 0 || answer == TPM2_RC_INITIALIZE || answer == TPM2_RC_FAILURE ||
        tpm_puts_off(answer)) {
        return tpm_status(tpm, command, rc);
    }
    log_event(LOG_WARNING, "tpm-counter-refused", "command=%s code=0x%x", command, rc);
    return STATUS_UNSUPPORTED;
}

struct counter {
    struct tpm *tpm;
    ESYS_TR handle;  /* tss2's own name for the index; nothing in the TPM */
    TPM2B_NAME name; /* Set by counter_find(). It covers the index and its attributes. */
};

static void counter_free(struct counter *counter)
{
    if (counter->tpm) {
        (void)Esys_TR_Close(counter->tpm->esys, &counter->handle);
    }
}
DEFINE_OWN_VALUE(counter, counter_free)

/* STATUS_NOT_FOUND: there is no such index. */
static enum status counter_find(struct tpm *tpm, TPM2_HANDLE counter_index,
                                struct counter *ret_counter)
{
    OWN(counter) struct counter counter = {0};
    OWN_ESYS TPM2B_NV_PUBLIC *public = NULL;
    OWN_ESYS TPM2B_NAME *name = NULL;
    ESYS_TR handle;
    TSS2_RC rc = TPM_RUN(Esys_TR_FromTPMPublic(tpm->esys, counter_index, ESYS_TR_NONE, ESYS_TR_NONE,
                                               ESYS_TR_NONE, &handle));

    if (tpm_answer(rc) == TPM2_RC_HANDLE) {
        return STATUS_NOT_FOUND;
    }
    TRY(counter_status(tpm, "NV_ReadPublic", rc));
    counter = (struct counter){.tpm = tpm, .handle = handle};
    TRY(counter_status(tpm, "NV_ReadPublic",
                       TPM_RUN(Esys_NV_ReadPublic(tpm->esys, handle, ESYS_TR_NONE, ESYS_TR_NONE,
                                                  ESYS_TR_NONE, &public, &name))));
    if ((public->nvPublic.attributes & ~TPMA_NV_WRITTEN) != counter_attributes) {
        log_event(LOG_WARNING, "tpm-counter-refused",
                  "reason=\"NV index 0x%x is somebody else's\" attributes=0x%x", counter_index,
                  public->nvPublic.attributes);
        return STATUS_UNSUPPORTED;
    }
    counter.name = *name;
    *ret_counter = TAKE(counter);
    return STATUS_OK;
}

static enum status counter_make(struct tpm *tpm, TPM2_HANDLE counter_index,
                                struct counter *ret_counter)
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
    *ret_counter = (struct counter){.tpm = tpm, .handle = handle};
    return STATUS_OK;
}

static enum status counter_value(const struct counter *counter, uint64_t *ret_value)
{
    struct tpm *tpm = counter->tpm;
    OWN_ESYS TPM2B_MAX_NV_BUFFER *data = NULL;
    struct reader reader;
    TSS2_RC rc = TPM_RUN(Esys_NV_Read(tpm->esys, counter->handle, counter->handle, ESYS_TR_PASSWORD,
                                      ESYS_TR_NONE, ESYS_TR_NONE, COUNTER_SIZE, 0, &data));

    if (tpm_answer(rc) == TPM2_RC_NV_UNINITIALIZED || tpm_answer(rc) == TPM2_RC_HANDLE) {
        return STATUS_NOT_FOUND; /* It was never raised, or has been removed. */
    }
    TRY(counter_status(tpm, "NV_Read", rc));
    reader = reader_of((struct view){data->buffer, data->size});
    *ret_value = reader_u64(&reader);
    return reader_done(&reader) ? STATUS_OK : STATUS_UNSUPPORTED;
}

/* Elections wait for the state's counter, so its handle is kept for as long as it works. */
static enum status counter_open(struct tpm *tpm, TPM2_HANDLE index, struct counter *ret_counter)
{
    if (index != state_index || tpm->counter == ESYS_TR_NONE) {
        return counter_find(tpm, index, ret_counter);
    }
    *ret_counter = (struct counter){.tpm = tpm, .handle = tpm->counter};
    tpm->counter = ESYS_TR_NONE;
    return STATUS_OK;
}

static enum status counter_keep(struct tpm *tpm, TPM2_HANDLE index, struct counter *counter)
{
    if (index == state_index) {
        tpm->counter = TAKE(*counter).handle;
    }
    return STATUS_OK;
}

static enum status counter_read(struct tpm *tpm, TPM2_HANDLE index, uint64_t *ret_value)
{
    OWN(counter) struct counter counter = {0};

    TRY(counter_open(tpm, index, &counter));
    TRY(counter_value(&counter, ret_value));
    return counter_keep(tpm, index, &counter);
}

static enum status counter_raise(struct tpm *tpm, TPM2_HANDLE index, uint64_t *ret_value)
{
    OWN(counter) struct counter counter = {0};
    enum status status = counter_open(tpm, index, &counter);
    uint64_t start_ms;

    if (status == STATUS_NOT_FOUND) {
        status = counter_make(tpm, index, &counter);
    }
    TRY(status);
    start_ms = tpm_clock_ms();
    TRY(counter_status(tpm, "NV_Increment",
                       TPM_RUN(Esys_NV_Increment(tpm->esys, counter.handle, counter.handle,
                                                 ESYS_TR_PASSWORD, ESYS_TR_NONE, ESYS_TR_NONE))));
    tpm->times.counter_ms = tpm_elapsed_ms(start_ms);
    if (ret_value) {
        TRY(counter_value(&counter, ret_value));
    }
    return counter_keep(tpm, index, &counter);
}

enum status tpm_counter_read(struct tpm *tpm, uint64_t *ret_value)
{
    return counter_read(tpm, state_index, ret_value);
}

enum status tpm_counter_raise(struct tpm *tpm, uint64_t *ret_value)
{
    return counter_raise(tpm, state_index, ret_value);
}

enum status tpm_seal_counter_read(struct tpm *tpm, uint64_t *ret_value)
{
    return counter_read(tpm, seal_index, ret_value);
}

enum status tpm_seal_counter_raise(struct tpm *tpm, uint64_t *ret_value)
{
    return counter_raise(tpm, seal_index, ret_value);
}

/* --- the limit of a sealed secret --- */

static TPM2B_OPERAND operand_of(uint64_t limit)
{
    const uint64_t big_endian = htobe64(limit);
    TPM2B_OPERAND operand = {.size = COUNTER_SIZE};

    memcpy(operand.buffer, &big_endian, COUNTER_SIZE);
    return operand;
}

enum status seal_limit_add(struct tpm *tpm, uint64_t limit, struct digest *policy)
{
    const uint8_t command[] = {0, 0, TPM2_CC_PolicyNV >> 8, TPM2_CC_PolicyNV & 0xff};
    const uint8_t offset_and_operation[] = {0, 0, 0, TPM2_EO_UNSIGNED_LE};
    const TPM2B_OPERAND operand = operand_of(limit);
    const struct digest arguments = sha256_two((struct view){operand.buffer, operand.size},
                                               VIEW_OF_ARRAY(offset_and_operation));
    struct view views[4] = {digest_view(policy), VIEW_OF_ARRAY(command), digest_view(&arguments)};
    OWN(counter) struct counter counter = {0};

    TRY(counter_find(tpm, seal_index, &counter));
    views[3] = (struct view){counter.name.name, counter.name.size};
    *policy = sha256_list(views, ARRAY_SIZE(views));
    return STATUS_OK;
}

enum status seal_limit_satisfy(struct tpm *tpm, ESYS_TR session, uint64_t limit)
{
    const TPM2B_OPERAND operand = operand_of(limit);
    OWN(counter) struct counter counter = {0};
    const enum status status = counter_find(tpm, seal_index, &counter);
    TSS2_RC rc;

    TRY(status == STATUS_NOT_FOUND ? STATUS_EXPIRED : status);
    rc = TPM_RUN(Esys_PolicyNV(tpm->esys, counter.handle, counter.handle, session, ESYS_TR_PASSWORD,
                               ESYS_TR_NONE, ESYS_TR_NONE, &operand, 0, TPM2_EO_UNSIGNED_LE));
    return tpm_answer(rc) == TPM2_RC_POLICY || tpm_answer(rc) == TPM2_RC_NV_UNINITIALIZED
               ? STATUS_EXPIRED
               : counter_status(tpm, "PolicyNV", rc);
}
