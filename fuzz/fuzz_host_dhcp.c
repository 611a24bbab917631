/* Whatever a DHCP server sends, a closed host's lease is absent or usable. */
#include "appliance/host/dhcp_client.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (enum dhcp_phase phase = DHCP_SELECTING; phase <= DHCP_RENEWING; phase++) {
        struct dhcp_client client = {.host_name = "n1", .phase = phase, .attempts = 1};
        OWN(writer) struct writer message = writer_new(DHCP_PACKET_SIZE_MAX);

        if (dhcp_client_parse(&client, (struct view){data, size})) {
            ASSERT(client.lease.address[0] != 0 && client.lease.address[0] < 224);
            ASSERT(client.lease.prefix_length >= 1 && client.lease.prefix_length <= 32);
            ASSERT(client.due_s > 0 && client.due_s < client.end_s);
            ASSERT(!dhcp_client_parse(&client, (struct view){data, size}));
        }
        (void)dhcp_client_tick(&client, 100, 0, &message);
        ASSERT(message.status == STATUS_OK);
    }
    return 0;
}
