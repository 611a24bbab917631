/* The block of a boot disk that says where saved memory lies. Whoever has the disk's key can write
 * it. */
#include "lib/protocol/disk/disk_layout.h"
#include "nodeagent/helpers/disk/disk_memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct memory_head head;

    /* Neither a load nor an erasure reaches the vTPM's state, or leaves the store. */
    if (memory_head_parse((struct view){data, size}, &head) == STATUS_OK &&
        (head.size > 0 || !digest_is_zero(&head.label))) {
        ASSERT(head.offset > DISK_IMAGE_OFFSET && head.offset % STORE_BLOCK_SIZE == 0);
        ASSERT(head.offset + head.size >= head.offset && head.offset + head.size <= STORE_SIZE_MAX);
    }
    return 0;
}
