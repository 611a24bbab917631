/* An operator's list of networks: an address that it excludes is never reached. */
#include "lib/base/net/reach.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reach reach;

    if (reach_parse((struct view){data, size}, &reach)) {
        ASSERT(reach.rule_count <= REACH_RULE_COUNT_MAX);
        for (unsigned i = 0; i < reach.rule_count; i++) {
            ASSERT(!reach_allows(&reach, &reach.rules[i].prefix.address, false) ||
                   !reach.rules[i].is_excluded);
        }
    }
    return 0;
}
