/* A kernel as it was linked, through vmlinux_parse, kallsyms_parse and its tables of patches:
 * whatever profile is made of it, a scanner takes. */
#include "lib/profile/profile_maker.h"

#include <elf.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view kernel = {data, size};
    OWN(bytes) struct bytes file = {0};
    struct kernel_profiles profiles;
    struct refusal refusal;

    if (view_begins_with(kernel, ELFMAG) &&
        kernel_profile_make(kernel, &file, &refusal) == STATUS_OK) {
        ASSERT(kernel_profiles_parse(bytes_view(&file), &profiles) == STATUS_OK);
    }
    return 0;
}
