/* What another node's tccp-disk might seal as the head of a frame. */
#include "nodeagent/helpers/disk/disk_frame.h"

#include "lib/disk/store_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    const uint64_t limit = UINT64_C(1) << 30;
    uint8_t again[DISK_FRAME_HEAD_SIZE];
    struct disk_frame frame;

    if (disk_frame_parse(input, &frame) != STATUS_OK) {
        return 0;
    }
    disk_frame_pack(&frame, again);
    ASSERT(view_equal(VIEW_OF_ARRAY(again), input));
    ASSERT(frame.size <= DISK_FRAME_DATA_SIZE_MAX);
    if (disk_frame_fits(&frame, limit)) {
        const uint64_t end = limit + (uint64_t)STORE_SPARE_BLOCKS_MAX * STORE_BLOCK_SIZE;

        ASSERT(frame.offset <= end && frame.offset + frame.size <= end);
    }
    return 0;
}
