/* A kernel as a boot loader gets it. */
#include "lib/profile/bzimage.h"

enum { UNPACKED_SIZE_MAX = 1 << 20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(bytes) struct bytes vmlinux = {0};
    struct refusal refusal;

    if (bzimage_unpack((struct view){data, size}, UNPACKED_SIZE_MAX, &vmlinux, &refusal) ==
        STATUS_OK) {
        ASSERT(vmlinux.size <= UNPACKED_SIZE_MAX);
    }
    return 0;
}
