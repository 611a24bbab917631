/* An owner's request for a rescue boot, as the leader and the node read it. */
#include "lib/protocol/vm/rescue_boot.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t key[32] = {0xfe};
    OWN(rescue_boot) struct rescue_boot rescue = {.location = ""};
    OWN(secret) struct secret passphrase = {0};
    struct refusal refusal;

    if (rescue_boot_parse((struct view){data, size}, &rescue, &refusal) != STATUS_OK || size == 0) {
        return 0;
    }
    ASSERT(size <= RESCUE_BOOT_SIZE_MAX && rescue.start_generation != 0 && rescue.location[0]);
    ASSERT(rescue.manifest.platform.firmware == FIRMWARE_BIOS);
    /* Nothing was ever made with this key. */
    ASSERT(rescue_boot_open(&rescue, VIEW_OF_ARRAY(key), &rescue.image, rescue.start_generation,
                            &passphrase, &refusal) == STATUS_REFUSED);
    return 0;
}
