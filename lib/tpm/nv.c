#include "lib/tpm/nv.h"

enum {
    /* Every TPM reads so much in one command (PC Client Platform TPM Profile). */
    NV_CHUNK_SIZE = 512,
    NV_SIZE_MAX = 256 * 1024,
};

static bool is_not_for_us(TSS2_RC answer)
{
    return answer == TPM2_RC_NV_UNINITIALIZED || answer == TPM2_RC_NV_LOCKED ||
           answer == TPM2_RC_NV_AUTHORIZATION || answer == TPM2_RC_AUTH_UNAVAILABLE ||
           answer == TPM2_RC_BAD_AUTH || answer == TPM2_RC_AUTH_FAIL;
}

/* By the empty password of `reader`. STATUS_NOT_FOUND: that gets nothing. */
static enum status read_as(struct tpm *tpm, ESYS_TR reader, ESYS_TR index, UINT16 size,
                           struct writer *writer)
{
    for (UINT16 at = 0; at < size;) {
        OWN_ESYS TPM2B_MAX_NV_BUFFER *chunk = NULL;
        UINT16 wanted = size - at < NV_CHUNK_SIZE ? size - at : NV_CHUNK_SIZE;
        TSS2_RC rc = TPM_RUN(Esys_NV_Read(tpm->esys, reader, index, ESYS_TR_PASSWORD, ESYS_TR_NONE,
                                          ESYS_TR_NONE, wanted, at, &chunk));

        if (at == 0 && is_not_for_us(tpm_answer(rc))) {
            return STATUS_NOT_FOUND;
        }
        TRY(tpm_status(tpm, "NV_Read", rc));
        if (chunk->size != wanted) {
            return STATUS_TPM;
        }
        writer_view(writer, (struct view){chunk->buffer, chunk->size});
        at += chunk->size;
    }
    return STATUS_OK;
}

static enum status index_read(struct tpm *tpm, ESYS_TR index, struct writer *writer)
{
    OWN_ESYS TPM2B_NV_PUBLIC *public = NULL;
    enum status status;

    TRY(TPM_CALL(tpm, "NV_ReadPublic",
                 Esys_NV_ReadPublic(tpm->esys, index, ESYS_TR_NONE, ESYS_TR_NONE, ESYS_TR_NONE,
                                    &public, NULL)));
    /* The profile has them readable to everyone; some are to the owner only. */
    status = read_as(tpm, index, index, public->nvPublic.dataSize, writer);
    if (status == STATUS_NOT_FOUND) {
        status = read_as(tpm, ESYS_TR_RH_OWNER, index, public->nvPublic.dataSize, writer);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status tpm_nv_read(struct tpm *tpm, TPM2_HANDLE first, TPM2_HANDLE last,
                        struct bytes *ret_data)
{
    OWN(writer) struct writer writer = writer_new(NV_SIZE_MAX);
    TPML_HANDLE handles;

    TRY(tpm_list_handles(tpm, first, &handles));
    for (UINT32 i = 0; i < handles.count && handles.handle[i] <= last; i++) {
        enum status status;
        ESYS_TR index;

        TRY(TPM_CALL(tpm, "NV_ReadPublic",
                     Esys_TR_FromTPMPublic(tpm->esys, handles.handle[i], ESYS_TR_NONE, ESYS_TR_NONE,
                                           ESYS_TR_NONE, &index)));
        status = index_read(tpm, index, &writer);
        (void)Esys_TR_Close(tpm->esys, &index);
        TRY(status);
    }
    return writer_take(&writer, ret_data);
}
