#include "tcd/replication/raft_format.h"

#include <threads.h>

enum {
    FORMAT = 1,
    POLYNOMIAL = 0x04c11db7,
    STEP_SIZE = 16,
    SNAPSHOT_META_HEADER_SIZE = 32, /* format, checksum of what follows, index, size of the rest */
};

uint64_t raft_number(const uint8_t *at, size_t size)
{
    uint64_t value = 0;

    while (size > 0) {
        value = value << 8 | at[--size];
    }
    return value;
}

/* Written once. [n][byte]: the sum of that byte with n zeros after it. */
static uint32_t sums[STEP_SIZE][256];
static once_flag sums_once = ONCE_FLAG_INIT;

static void sums_make(void)
{
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t sum = byte << 24;

        for (unsigned bit = 0; bit < 8 * STEP_SIZE; bit++) {
            sum = sum << 1 ^ (sum >> 31 ? POLYNOMIAL : 0);
            sums[bit / 8][byte] = sum;
        }
    }
}

uint32_t raft_checksum(uint32_t sum, struct view bytes)
{
    size_t done = 0;

    call_once(&sums_once, sums_make);
    /* The bytes of one step do not wait for each other. */
    for (; bytes.size - done >= STEP_SIZE; done += STEP_SIZE) {
        const uint32_t before = sum;

        sum = 0;
#pragma GCC unroll 16
        for (unsigned i = STEP_SIZE; i-- > 0;) {
            const uint8_t carried = i < sizeof before ? (uint8_t)(before >> (24 - 8 * i)) : 0;

            sum ^= sums[STEP_SIZE - 1 - i][bytes.data[done + i] ^ carried];
        }
    }
    for (; done < bytes.size; done++) {
        sum = sum << 8 ^ sums[0][sum >> 24 ^ bytes.data[done]];
    }
    return sum;
}

enum status raft_metadata_parse(struct view bytes, struct raft_metadata *ret_metadata)
{
    if (bytes.size != RAFT_METADATA_SIZE || raft_number(bytes.data, 8) != FORMAT ||
        raft_number(bytes.data + 8, 8) == 0) {
        return STATUS_MALFORMED;
    }
    *ret_metadata = (struct raft_metadata){.version = raft_number(bytes.data + 8, 8),
                                           .term = raft_number(bytes.data + 16, 8),
                                           .vote = raft_number(bytes.data + 24, 8)};
    return STATUS_OK;
}

enum status raft_snapshot_meta_parse(struct view bytes)
{
    if (bytes.size <= SNAPSHOT_META_HEADER_SIZE || raft_number(bytes.data, 8) != FORMAT ||
        raft_number(bytes.data + 24, 8) != bytes.size - SNAPSHOT_META_HEADER_SIZE) {
        return STATUS_MALFORMED;
    }
    return raft_checksum(0, (struct view){bytes.data + 16, bytes.size - 16}) ==
                   raft_number(bytes.data + 8, 4)
               ? STATUS_OK
               : STATUS_MALFORMED;
}
