/* A firewall's rules, and the addresses in them: what is taken has one text, which says the same.
 */
#include "lib/base/net/firewall.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = calloc(1, size + 1);
    struct firewall firewall, again;
    struct ip_prefix prefix;
    struct refusal refusal;

    ASSERT(text);
    if (size > 0) {
        memcpy(text, data, size);
    }
    if (firewall_parse(text, &firewall, &refusal) == STATUS_OK) {
        ASSERT(firewall_parse(firewall_show(&firewall).text, &again, &refusal) == STATUS_OK);
        ASSERT(strcmp(firewall_show(&again).text, firewall_show(&firewall).text) == 0);
    }
    if (ip_prefix_parse((struct view){data, size}, &prefix)) {
        ASSERT(ip_prefix_contains(&prefix, &prefix.address));
        ASSERT(
            ip_address_parse(view_string(ip_address_show(&prefix.address).text), &prefix.address));
    }
    free(text);
    return 0;
}
