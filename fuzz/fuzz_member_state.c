/* The member's own files. */
#include "tcd/state/member_state.h"

#include "tcd/keys/member_drive.h"
#include "tcd/state/state_number.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(member_state) struct member_state state = {.raft_id = 0};
    struct anchor_content anchor;
    struct seed_record record;
    uint64_t number;

    if (member_state_parse((struct view){data, size}, &state) == STATUS_OK) {
        ASSERT(state.raft_id != 0 && memchr(state.name, '\0', sizeof state.name));
    }
    if (state_number_parse((struct view){data, size}, &number) == STATUS_OK) {
        ASSERT(size == 16);
    }
    if (state_anchor_parse((struct view){data, size}, &anchor) == STATUS_OK) {
        ASSERT(anchor.number != 0 && anchor.mac.data + SHA256_SIZE == data + size);
    }
    if (seed_record_parse((struct view){data, size}, &record) == STATUS_OK) {
        ASSERT(record.seed.size + record.bundle.size + record.request.size < size);
    }
    return 0;
}
