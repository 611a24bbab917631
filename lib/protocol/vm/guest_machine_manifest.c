/* The machine of an image's manifest. The launcher is given a machine, so it does not link this. */
#include "lib/protocol/vm/guest_machine.h"

#include "lib/protocol/image/image_manifest.h"

#include <string.h>

struct guest_machine guest_machine_of(const struct image_manifest *manifest)
{
    return (struct guest_machine){
        .memory_mib = (uint32_t)(manifest->memory_size / IMAGE_MEMORY_UNIT),
        .vcpus = (uint16_t)manifest->vcpu_count,
        .has_kernel = manifest->kernel.size > 0,
        .command_line = view_string(manifest->command_line),
        .version = guest_platform_is_first(&manifest->platform) ? GUEST_VERSION_FIRST
                                                                : GUEST_VERSION_SETUP,
        .platform = manifest->platform,
    };
}

struct guest_machine guest_machine_with_setup(const struct image_manifest *manifest,
                                              unsigned version, const struct guest_card *cards,
                                              unsigned card_count)
{
    struct guest_machine machine = guest_machine_of(manifest);

    ASSERT(card_count <= GUEST_CARD_COUNT_MAX);
    machine.version = guest_version_of_field(version);
    machine.card_count = card_count;
    for (unsigned i = 0; i < card_count; i++) {
        memcpy(machine.cards[i].mac, cards[i].mac, MAC_SIZE);
        machine.cards[i].mtu = cards[i].mtu;
    }
    return machine;
}
