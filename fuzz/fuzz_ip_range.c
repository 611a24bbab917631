/* Ranges of addresses, as operators type them: what is taken is shown as a text that reads the
 * same.
 */
#include "lib/base/net/ip_range.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_family(struct view text, size_t size)
{
    struct ip_range range, again;
    struct ip_address second;

    if (ip_range_parse(text, size, &range)) {
        return;
    }
    ASSERT(!ip_range_parse(view_string(ip_range_show(&range).text), size, &again));
    ASSERT(strcmp(ip_range_show(&range).text, ip_range_show(&again).text) == 0);
    second = ip_range_following(&range, &range.first);
    ASSERT(ip_range_contains(&range, &second) && !ip_range_gateway_fault(&range, &second));
    ASSERT((ip_range_count(&range) == 1) == (memcmp(&second, &range.first, sizeof second) == 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_family((struct view){data, size}, IP4_SIZE);
    try_family((struct view){data, size}, IP6_SIZE);
    return 0;
}
