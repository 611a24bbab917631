/* What a second disk begins as. */
#include "lib/protocol/disk/disk_origin.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(disk_origin) struct disk_origin origin = {.location = ""};

    if (disk_origin_parse((struct view){data, size}, &origin) == STATUS_OK) {
        ASSERT(size + VM_BOX_OVERHEAD <= DISK_ORIGIN_SIZE_MAX && image_blob_is_valid(&origin.blob));
        ASSERT(origin.location[0] && origin.passphrase.size == VM_PASSPHRASE_SIZE);
    }
    return 0;
}
