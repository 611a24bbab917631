/* What a backup keeps of its VM. */
#include "lib/protocol/disk/backup_settings.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct vm_spec spec = {0};

    if (backup_spec_parse((struct view){data, size}, &spec) == STATUS_OK) {
        ASSERT(spec.settings.network_count <= GUEST_CARD_COUNT_MAX);
    }
    return 0;
}
