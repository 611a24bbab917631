/* A node's answers to an owner's queries, and the kernel's list of network devices behind one. */
#include "lib/protocol/console/screenshot.h"
#include "nodeagent/net/tap_traffic.h"
#include "web/page_graph.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    OWN(writer) struct writer page = writer_new((size_t)64 * 1024);
    OWN(bytes) struct bytes packed = {0};
    struct screenshot_size picture;
    struct tap_traffic traffic;
    struct vm_usage usage;

    (void)!tap_traffic_parse(input, "tap0", &traffic);
    if (screenshot_parse(input, &picture) == STATUS_OK) {
        ASSERT((uint64_t)picture.width * picture.height <= SCREENSHOT_PIXEL_COUNT_MAX);
    }
    if (vm_usage_parse(input, &usage) == STATUS_OK) {
        ASSERT(vm_usage_pack(&usage, &packed) == STATUS_OK);
        for (enum page_graph graph = 0; graph < GRAPH_COUNT; graph++) {
            page_graph_write(&page, &usage, graph);
        }
        ASSERT(page.status == STATUS_OK);
    }
    return 0;
}
