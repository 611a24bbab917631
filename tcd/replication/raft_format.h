/*
 * libraft's small files, read here because of what libraft does with damaged ones: it has no
 * checksum over term and vote, and where the newest snapshot does not open it goes on from the one
 * before, with a shorter log. Numbers are little-endian.
 */
#ifndef TCCP_TCD_RAFT_FORMAT_H
#define TCCP_TCD_RAFT_FORMAT_H

#include "lib/base/bytes.h"

enum { RAFT_METADATA_SIZE = 32 };

uint64_t raft_number(const uint8_t *at, size_t size);

/* CRC-32, highest bit first, as it is. `sum` is that of the bytes before these; 0 of none. */
uint32_t raft_checksum(uint32_t sum, struct view bytes);

/* "metadata1" and "metadata2", written in turn; the higher version counts. */
struct raft_metadata {
    uint64_t version, term, vote;
};
WARN_UNUSED enum status raft_metadata_parse(struct view bytes, struct raft_metadata *ret_metadata);

/* "snapshot-TERM-INDEX-TIME.meta": the members at that point. STATUS_OK: it is whole. */
WARN_UNUSED enum status raft_snapshot_meta_parse(struct view bytes);

#endif
