/* What a launch record keeps beside its request. Whatever is accepted is written back unchanged. */
#include "lib/protocol/vm/vm_spec_forms.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct launch_request request = {
        .manifest = {.second_disk_count = 2, .second_disks = {{.name = "a"}, {.name = "b"}}}};
    const struct view input = {data, size};
    OWN(bytes) struct bytes again = {0};
    struct vm_spec spec;

    if (vm_spec_of_record(&request, input, &spec) == STATUS_OK) {
        ASSERT(vm_spec_to_record(&spec, &request.manifest, &again) == STATUS_OK);
        ASSERT(again.size == 0 || view_equal(bytes_view(&again), input));
    }
    return 0;
}
