/* What a backup keeps of its VM. */
#include "lib/protocol/disk/backup_settings.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct backup_settings settings;

    if (backup_settings_parse((struct view){data, size}, &settings) == STATUS_OK) {
        ASSERT(settings.network_count <= GUEST_CARD_COUNT_MAX);
    }
    return 0;
}
