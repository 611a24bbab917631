/* What a backup keeps of its VM. */
#include "lib/protocol/disk/backup_description.h"
#include "lib/protocol/disk/backup_settings.h"
#include "lib/protocol/vm/vm_spec_forms.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct vm_spec spec = {0};
    struct backup_description description;
    OWN(bytes) struct bytes again = {0}, extras = {0};

    if (backup_spec_parse((struct view){data, size}, &spec) == STATUS_OK) {
        ASSERT(spec.settings.network_count <= GUEST_CARD_COUNT_MAX);
    }
    if (size <= VM_EXTRAS_SIZE_MAX &&
        vm_spec_extras_parse((struct view){data, size}, &spec) == STATUS_OK) {
        ASSERT(vm_spec_extras_build(&spec, &extras) == STATUS_OK);
        ASSERT(view_equal(bytes_view(&extras), (struct view){data, size}));
    }
    if (backup_description_parse((struct view){data, size}, &description) == STATUS_OK) {
        ASSERT(backup_description_build(&description, &again) == STATUS_OK);
        ASSERT(view_equal(bytes_view(&again), (struct view){data, size}));
    }
    return 0;
}
