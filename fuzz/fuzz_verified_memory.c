/* The file of verified VMs is parsed only under a valid checksum, so the input is also tried with
 * one. What parses has only known levels, and is written again as it was. */
#include "lib/client/vm/verified_memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try(struct view bytes)
{
    OWN(verified_memory) struct verified_memory memory = {0};
    OWN(bytes) struct bytes again = {0};

    if (verified_memory_parse(bytes, &memory) != STATUS_OK) {
        return;
    }
    for (size_t i = 0; i < memory.count; i++) {
        const struct verified_vm found = verified_memory_find(&memory, &memory.vms[i].vm);

        ASSERT(digest_equal(&found.run, &memory.vms[i].run));
        ASSERT(*vm_protection_sentence(&found.protection, "web").text);
    }
    ASSERT(verified_memory_build(&memory, &again) == STATUS_OK);
    ASSERT(view_equal(bytes_view(&again), bytes));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    const struct digest checksum = sha256_two(view_string("tccp-verified-vms-1"), input);
    struct writer writer = writer_new(SHA256_SIZE + size);
    OWN(bytes) struct bytes file = {0};

    try(input);
    writer_view(&writer, digest_view(&checksum));
    writer_view(&writer, input);
    ASSERT(writer_take(&writer, &file) == STATUS_OK);
    try(bytes_view(&file));
    return 0;
}
