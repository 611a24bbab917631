/* Boot data: whatever is taken fits the volume. */
#include "lib/protocol/cloudinit/boot_volume.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct boot_volume_content content = {.key = view_string("thirty-two bytes that are a key.")};

    if (boot_data_parse((struct view){data, size}, &content.data) == STATUS_OK) {
        uint8_t *volume = calloc(1, BOOT_VOLUME_SIZE);

        ASSERT(volume && boot_volume_make(&content, volume) == STATUS_OK);
        free(volume);
    }
    return 0;
}
