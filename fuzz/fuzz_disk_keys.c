/* The file `keys` of a disk. The target appends the checksum, which a fuzzer could not find. */
#include "lib/protocol/disk/disk_keys.h"
#include "lib/protocol/disk/stored_copy.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct digest checksum = sha256((struct view){data, size});
    OWN(writer) struct writer writer = writer_new(size + SHA256_SIZE);
    OWN(bytes) struct bytes file = {0}, rebuilt = {0};
    struct disk_keys keys;

    writer_view(&writer, (struct view){data, size});
    writer_view(&writer, digest_view(&checksum));
    ASSERT(writer_take(&writer, &file) == STATUS_OK);
    if (disk_keys_parse(bytes_view(&file), &keys) == STATUS_OK) {
        struct stored_copy copy = {.disk = keys.disk}, decoded;
        Tccp__StoredCopy room;

        /* One damaged file must not make the coordinator refuse a node's whole listing. */
        stored_copy_parse_keys(&copy, bytes_view(&file));
        ASSERT(stored_copy_decode(stored_copy_to_message(&copy, &room), &decoded));
        ASSERT(disk_keys_build(&keys, &rebuilt) == STATUS_OK);
        ASSERT(view_equal(bytes_view(&file), bytes_view(&rebuilt)));
    }
    return 0;
}
