/* What tccp-disk receives from a vTPM's sandbox, which its guest may have taken over. */
#include "nodeagent/helpers/disk/disk_tpm.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t state_size;
    const enum status status = disk_tpm_change_parse((struct view){data, size}, &state_size);

    /* A full buffer never waits for more, and what is stored can be loaded as a TPM again. */
    ASSERT(status != STATUS_BUSY || size < DISK_TPM_RECORD_SIZE_MAX);
    if (status == STATUS_OK) {
        ASSERT(disk_tpm_head_parse(data, &state_size) == STATUS_OK);
        ASSERT(state_size > 0 && DISK_TPM_HEAD_SIZE + state_size == size);
    }
    return 0;
}
