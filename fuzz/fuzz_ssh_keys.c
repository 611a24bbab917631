/* Files of public keys: whatever is taken can go into boot data. */
#include "lib/protocol/cloudinit/ssh_key.h"
#include "lib/protocol/vm/boot_data.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(writer) struct writer lines = writer_new(BOOT_SSH_KEYS_SIZE_MAX);
    OWN(bytes) struct bytes boot_data = {0};
    struct refusal refusal;

    if (ssh_keys_parse((struct view){data, size}, &lines, &refusal) == STATUS_OK) {
        ASSERT(boot_data_build(&(struct boot_data){.host_name = view_string("a"),
                                                   .ssh_keys = {lines.data, lines.size}},
                               &boot_data) == STATUS_OK);
    }
    return 0;
}
