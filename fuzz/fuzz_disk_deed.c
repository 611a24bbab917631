/* The deed of a second disk. */
#include "lib/protocol/disk/second_disk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct disk_deed deed;

    if (disk_deed_parse((struct view){data, size}, &deed) == STATUS_OK) {
        ASSERT(size <= DISK_DEED_SIZE_MAX && second_disk_name_is_valid(deed.name));
        ASSERT(deed.owner_count >= 1 && deed.owner_count <= GUEST_OWNER_COUNT_MAX);
    }
    return 0;
}
