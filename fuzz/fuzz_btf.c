/* A kernel's description of its types. */
#include "lib/profile/btf.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(writer) struct writer members = writer_new(1 << 16), enumerators = writer_new(1 << 16);

    if (btf_parse((struct view){data, size}, &members, &enumerators) == STATUS_OK) {
        ASSERT(members.size % MEMBER_RECORD_SIZE == 0);
        ASSERT(enumerators.size % ENUMERATOR_RECORD_SIZE == 0);
    }
    return 0;
}
