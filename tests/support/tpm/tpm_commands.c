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
