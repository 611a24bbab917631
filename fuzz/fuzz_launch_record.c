/* A launch record that parses has a safe name, and survives being written again. */
#include "lib/client/base/launch_record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(launch_record) struct launch_record record = {.name = ""}, again = {.name = ""};
    OWN(bytes) struct bytes bytes = {0};

    if (launch_record_parse((struct view){data, size}, &record) == STATUS_OK) {
        ASSERT(launch_name_good(record.name));
        ASSERT(launch_record_build(&record, &bytes) == STATUS_OK);
        ASSERT(launch_record_parse(bytes_view(&bytes), &again) == STATUS_OK);
        ASSERT(digest_equal(&record.vm, &again.vm));
        ASSERT(view_equal(bytes_view(&record.unsigned_settings),
                          bytes_view(&again.unsigned_settings)));
        (void)launch_record_disk_lasts(&record);
    }
    return 0;
}
