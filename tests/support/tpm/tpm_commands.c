/* What only tests ask of a TPM. */
#include "tests/support/tpm/swtpm.h"

#include "lib/tpm/device.h"

#include <string.h>

static const TPM2_HANDLE objects_first = 0x80000000, sessions_first = 0x02000000;

enum status tpm_open(const char *tcti, struct tpm **ret_tpm)
{
    OWN(tpm) struct tpm *tpm = NULL;

    TRY(tpm_new(tcti, &tpm));
    TRY(tpm_connect(tpm));
    *ret_tpm = TAKE(tpm);
    return STATUS_OK;
}

enum status tpm_count_handles(struct tpm *tpm, unsigned *ret_objects, unsigned *ret_sessions)
{
    TPML_HANDLE objects, sessions;

    TRY(tpm_list_handles(tpm, objects_first, &objects));
    TRY(tpm_list_handles(tpm, sessions_first, &sessions));
    *ret_objects = objects.count;
    *ret_sessions = sessions.count;
    return STATUS_OK;
}

enum status tpm_pcr_extend(struct tpm *tpm, uint32_t pcr, const struct digest *digest)
{
    TPML_DIGEST_VALUES values = {.count = 1, .digests = {{.hashAlg = TPM2_ALG_SHA256}}};

    ASSERT(pcr < PCR_COUNT);
    memcpy(values.digests[0].digest.sha256, digest->bytes, SHA256_SIZE);
    /* ESYS numbers the PCRs' handles from 0 on. */
    return TPM_CALL(tpm, "PCR_Extend",
                    Esys_PCR_Extend(tpm->esys, ESYS_TR_PCR0 + pcr, ESYS_TR_PASSWORD, ESYS_TR_NONE,
                                    ESYS_TR_NONE, &values));
}
