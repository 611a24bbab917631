/* What agent and tccp-disk might say to each other. */
#include "nodeagent/disk/disk_control.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    struct disk_request request;
    struct disk_reply reply;

    if (disk_request_parse(input, &request) == STATUS_OK) {
        OWN(secret) struct secret again = {0};

        ASSERT(disk_request_encode(&request, &again) == STATUS_OK);
        ASSERT(view_equal(secret_view(&again), input));
    }
    if (disk_reply_parse(input, &reply) == STATUS_OK) {
        OWN(bytes) struct bytes again = {0};

        ASSERT(!strchr(reply.problem, '\n') && !strchr(reply.refusal.detail, '\n'));
        ASSERT(disk_reply_encode(&reply, &again) == STATUS_OK);
    }
    return 0;
}
