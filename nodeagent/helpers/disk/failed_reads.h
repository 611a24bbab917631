/*
 * SANS-IO. Keeps a failed read from turning into a wrong write.
 *
 * To write a part of a block, QEMU reads the block, changes it, and writes it back. It ignores a
 * failure of that read, and then writes whatever its buffer held in place of the other sectors.
 *
 * Invariant: after a read that may have been of this kind has failed, the next request for its
 * blocks is either a read that succeeds or a write that is refused. QEMU lets no other request for
 * them come between the two halves, and repeats both after the refusal.
 */
#ifndef TCCP_NODEAGENT_DISK_FAILED_READS_H
#define TCCP_NODEAGENT_DISK_FAILED_READS_H

#include "lib/base/table.h"

/* Far more than a guest's queues hold. */
enum { FAILED_READS_BLOCK_COUNT_MAX = 1 << 19 };

struct failed_reads {
    struct table blocks;
    uint32_t block_size; /* bytes */
    bool is_overrun;     /* Some were not recorded, so no write is safe any more. */
};

void failed_reads_init(struct failed_reads *reads, uint32_t block_size);
void failed_reads_free(struct failed_reads *reads);

/* Offsets and sizes are multiples of the block size. */
void failed_reads_note(struct failed_reads *reads, uint64_t offset, size_t size, bool has_failed);
/* Each failed read refuses one write. */
bool failed_reads_refuse_write(struct failed_reads *reads, uint64_t offset, size_t size);

#endif
