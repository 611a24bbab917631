/* A file of user data: only what cloud-init knows is ever changed. */
#include "cli/vm/user_data.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(bytes) struct bytes file = {0};
    struct user_data_verdict first, second;

    ASSERT(bytes_copy((struct view){data, size}, &file) == STATUS_OK);
    ASSERT(user_data_normalize(&file, &first) == STATUS_OK);
    ASSERT(first.kind == USER_DATA_KNOWN ||
           view_equal(bytes_view(&file), (struct view){data, size}));
    ASSERT(user_data_normalize(&file, &second) == STATUS_OK);
    return 0;
}
