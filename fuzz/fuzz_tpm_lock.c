/* A lock, which the operator gives to a member. */
#include "lib/perimeter/tpm_lock.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t activated[CREDENTIAL_SECRET_SIZE] = {1};
    OWN(bytes) struct bytes content = {0};
    struct tpm_lock lock;

    if (tpm_lock_parse((struct view){data, size}, &lock) == STATUS_OK) {
        ASSERT(tpm_lock_open(&lock, VIEW_OF_ARRAY(activated), &content) != STATUS_OK);
    }
    return 0;
}
