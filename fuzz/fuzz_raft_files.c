/* The small files of a raft folder: none is taken for more than it holds. */
#include "tcd/replication/witness.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view bytes = {data, size};
    uint8_t again[WITNESS_SIZE];
    struct raft_metadata metadata;
    struct witness witness;

    if (raft_metadata_parse(bytes, &metadata) == STATUS_OK) {
        ASSERT(size == RAFT_METADATA_SIZE && metadata.version > 0);
    }
    if (raft_snapshot_meta_parse(bytes) == STATUS_OK) {
        ASSERT(size > RAFT_METADATA_SIZE);
    }
    if (witness_parse(bytes, &witness) == STATUS_OK) {
        witness_encode(&witness, again);
        ASSERT(size == WITNESS_SIZE && memcmp(again, data, size) == 0);
        ASSERT(witness_agrees(&witness, &witness.metadata));
    }
    return 0;
}
