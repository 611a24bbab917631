/* A frame of a guest to the DHCP responder, whose card has the longest answer that there is. */
#include "nodeagent/helpers/port/dhcp_message.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct ip_address address = {IP4_SIZE, {10, 9, 0, 10}};
    struct guest_card card = {.ip4 = {{address, (uint8_t)(1 + size % 32)}, address},
                              .dns_count = CARD_DNS_COUNT_MAX,
                              .dns = {address, address, address, address}};
    struct dhcp_request request;
    struct dhcp_frame answer;

    if (dhcp_request_parse((struct view){data, size}, &request)) {
        memcpy(card.mac, request.mac, MAC_SIZE);
        ASSERT(dhcp_answer(&request, &card, &answer));
        /* No answer is a question. */
        ASSERT(!dhcp_request_parse((struct view){answer.data, answer.size}, &request));
    }
    return 0;
}
