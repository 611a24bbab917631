/*
 * What a member knows of its own raft files, kept in a file beside them ("witness"), so that damage
 * is told from what a crash leaves: how far the log was on disk, term and vote, and what the last
 * snapshots hold. It is written without waiting for the disk; so it may be behind the others, and
 * what it says then is still true.
 */
#ifndef TCCP_TCD_WITNESS_H
#define TCCP_TCD_WITNESS_H

#include "tcd/replication/raft_format.h"

enum { WITNESS_SNAPSHOTS = 2, WITNESS_SIZE = 8 + 4 * 8 + WITNESS_SNAPSHOTS * 4 * 8 + 32 };

struct witness_snapshot {
    uint64_t term, index, size, sum; /* sum: see content_sum_end() */
};

struct witness {
    struct raft_metadata metadata;
    uint64_t last_index;                                  /* entries up to here were written */
    struct witness_snapshot snapshots[WITNESS_SNAPSHOTS]; /* the newest one first */
};

void witness_encode(const struct witness *witness, uint8_t ret_bytes[WITNESS_SIZE]);
/* STATUS_MALFORMED: it says nothing. */
WARN_UNUSED enum status witness_parse(struct view bytes, struct witness *ret_witness);

/* Whether this metadata can be what the witness saw, or what was written after it. */
bool witness_agrees(const struct witness *witness, const struct raft_metadata *metadata);
/* NULL: it knows nothing of this snapshot. */
const struct witness_snapshot *witness_snapshot(const struct witness *witness, uint64_t term,
                                                uint64_t index);

/*
 * Over a state of many megabytes, on the loop: several bytes a cycle. Against damage, not against
 * people: any change within 8 bytes is found, any other but for one in 2^64. Start with zeros.
 */
struct content_sum {
    uint64_t lanes[4];
    uint8_t rest[32];
    uint64_t size;
};
void content_sum_add(struct content_sum *sum, struct view bytes);
uint64_t content_sum_end(struct content_sum *sum);

#endif
