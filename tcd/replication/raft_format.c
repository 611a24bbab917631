#include "tcd/replication/raft_format.h"

enum {
    FORMAT = 1,
    POLYNOMIAL = 0x04c11db7,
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

void raft_checksum_init(struct raft_checksum *checksum)
{
    for (uint32_t i = 0; i < ARRAY_SIZE(checksum->table); i++) {
        uint32_t sum = i << 24;

        for (unsigned bit = 0; bit < 8; bit++) {
            sum = sum << 1 ^ (sum >> 31 ? POLYNOMIAL : 0);
        }
        checksum->table[i] = sum;
    }
}

uint32_t raft_checksum_of(const struct raft_checksum *checksum, struct view bytes)
{
    uint32_t sum = 0;

    for (size_t i = 0; i < bytes.size; i++) {
        sum = sum << 8 ^ checksum->table[(sum >> 24 ^ bytes.data[i]) & 0xff];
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
    struct raft_checksum checksum;

    if (bytes.size <= SNAPSHOT_META_HEADER_SIZE || raft_number(bytes.data, 8) != FORMAT ||
        raft_number(bytes.data + 24, 8) != bytes.size - SNAPSHOT_META_HEADER_SIZE) {
        return STATUS_MALFORMED;
    }
    raft_checksum_init(&checksum);
    return raft_checksum_of(&checksum, (struct view){bytes.data + 16, bytes.size - 16}) ==
                   raft_number(bytes.data + 8, 4)
               ? STATUS_OK
               : STATUS_MALFORMED;
}
