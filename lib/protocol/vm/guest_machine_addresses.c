/* Where data disks and memory fit into a machine. The launcher does not link this. */
#include "lib/protocol/vm/guest_machine.h"

#include "lib/protocol/types/disk_state.h"

#include <stdio.h>

enum { DISK_ADDRESS_BASE = CARD_ADDRESS_FIRST + GUEST_CARD_COUNT_MAX };

struct disk_address guest_machine_disk_address(const struct guest_machine *machine, unsigned slot)
{
    struct disk_address address;

    /* The boot disk has such an address only in a rescue boot, which always has the first board. */
    ASSERT(slot < DISK_SLOT_COUNT && (slot > 0 || guest_platform_plugs_disks(&machine->platform)));
    if (guest_platform_plugs_disks(&machine->platform)) {
        (void)snprintf(address.text, sizeof address.text, "%#x", DISK_ADDRESS_BASE + slot);
    } else {
        (void)snprintf(address.text, sizeof address.text, "0x0.%u", slot);
    }
    return address;
}

enum status guest_platform_check_memory(const struct guest_platform *platform, uint64_t memory_size,
                                        struct refusal *ret_refusal)
{
    /* A CPU level has 40 address bits, or 1024 GiB. AMD reserves the top 12 GiB, and the PCI
     * windows take 3 GiB on i440fx and 34 GiB on q35. */
    const unsigned gib_max = platform->board == BOARD_Q35_7_2 ? 978 : 1009;

    if (platform->cpu != CPU_HOST && memory_size > (uint64_t)gib_max << 30) {
        return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                      "the CPU level %s can address at most %u GiB of memory; for more, seal the "
                      "image with --cpu host",
                      cpu_level_name(platform->cpu), gib_max);
    }
    return STATUS_OK;
}
