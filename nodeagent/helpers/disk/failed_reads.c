#include "nodeagent/helpers/disk/failed_reads.h"

#include <stdlib.h>

/* QEMU reads the first and the last block of a write together if they are neighbors. */
enum { PADDING_BLOCK_COUNT_MAX = 2 };

struct failed_block {
    uint64_t offset;
};

void failed_reads_init(struct failed_reads *reads, uint32_t block_size)
{
    *reads = (struct failed_reads){.block_size = block_size};
    TABLE_INIT(&reads->blocks, struct failed_block, offset);
}

void failed_reads_free(struct failed_reads *reads)
{
    size_t cursor = 0;

    for (struct failed_block *block; (block = table_next(&reads->blocks, &cursor));) {
        free(block);
    }
    table_free(&reads->blocks);
}

/* Returns whether any of these blocks was recorded. */
static bool blocks_forget(struct failed_reads *reads, uint64_t offset, size_t size)
{
    const size_t count_before = reads->blocks.count;

    for (uint64_t at = offset; reads->blocks.count > 0 && at < offset + size;
         at += reads->block_size) {
        free(table_remove(&reads->blocks, &at));
    }
    return reads->blocks.count < count_before;
}

static void block_record(struct failed_reads *reads, uint64_t offset)
{
    struct failed_block *block;

    if (table_find(&reads->blocks, &offset)) {
        return;
    }
    block = reads->blocks.count < FAILED_READS_BLOCK_COUNT_MAX ? malloc(sizeof *block) : NULL;
    if (!block) {
        reads->is_overrun = true;
        return;
    }
    block->offset = offset;
    table_insert(&reads->blocks, block);
}

void failed_reads_note(struct failed_reads *reads, uint64_t offset, size_t size, bool has_failed)
{
    if (!has_failed) {
        (void)blocks_forget(reads, offset, size);
    } else if (size / reads->block_size <= PADDING_BLOCK_COUNT_MAX) {
        for (uint64_t at = offset; at < offset + size; at += reads->block_size) {
            block_record(reads, at);
        }
    }
}

bool failed_reads_refuse_write(struct failed_reads *reads, uint64_t offset, size_t size)
{
    return blocks_forget(reads, offset, size) || reads->is_overrun;
}
