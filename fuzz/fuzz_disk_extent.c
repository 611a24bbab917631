/* The tables of an image file in each format, and the partitions of a raw one. */
#include "lib/image/disk_extent.h"
#include "lib/image/disk_layout.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool read_at(void *context, uint64_t offset, size_t size, uint8_t *ret_bytes)
{
    const struct view *file = context;

    ASSERT(offset <= file->size && size <= file->size - offset);
    memcpy(ret_bytes, file->data + offset, size);
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct view file = {data, size};
    struct refusal refusal;

    for (unsigned format = 0; format <= DISK_VHD; format++) {
        const enum status status = disk_extent_check(
            (enum disk_format)format, &(struct disk_file){size, read_at, &file}, &refusal);

        ASSERT(status == STATUS_OK || status == STATUS_REFUSED);
    }
    (void)disk_layout_read(file);
    return 0;
}
