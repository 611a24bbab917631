#include "lib/disk/store_log.h"

#include <stdlib.h>
#include <string.h>

enum status store_log_init(struct store_log *log, const struct store_files *files,
                           const struct store_head *head)
{
    log->files = files;
    log->blocks = head->log_blocks;
    log->entries = calloc(log->blocks, sizeof *log->entries);
    log->buckets = calloc(log->blocks, sizeof *log->buckets);
    if (!log->entries || !log->buckets) {
        return STATUS_NO_MEMORY;
    }
    store_log_rewind(log, head);
    return STATUS_OK;
}

void store_log_free(struct store_log *log)
{
    free(TAKE(log->entries));
    free(TAKE(log->buckets));
}

void store_log_rewind(struct store_log *log, const struct store_head *head)
{
    log->start = log->end = head->position;
    log->history = head->history;
    memset(log->buckets, 0, log->blocks * sizeof *log->buckets);
}

/* How many of these blocks lie before the ring's end. */
static size_t before_wrap(const struct store_log *log, uint64_t position, size_t count)
{
    uint64_t left = log->blocks - position % log->blocks;

    ASSERT(count > 0 && count <= log->blocks);
    return count < left ? count : left;
}

enum status store_log_read(const struct store_log *log, uint64_t position, uint8_t *ret_data,
                           size_t count)
{
    const struct store_files *files = log->files;
    size_t first = before_wrap(log, position, count);

    TRY(files->read(files->argument, STORE_FILE_LOG, position % log->blocks * STORE_BLOCK_SIZE,
                    ret_data, first * STORE_BLOCK_SIZE));
    if (first == count) {
        return STATUS_OK;
    }
    return files->read(files->argument, STORE_FILE_LOG, 0, ret_data + first * STORE_BLOCK_SIZE,
                       (count - first) * STORE_BLOCK_SIZE);
}

enum status store_log_write(const struct store_log *log, const uint8_t *data, size_t count)
{
    const struct store_files *files = log->files;
    size_t first = before_wrap(log, log->end, count);

    ASSERT(count <= store_log_room(log));
    TRY(files->write(files->argument, STORE_FILE_LOG, log->end % log->blocks * STORE_BLOCK_SIZE,
                     data, first * STORE_BLOCK_SIZE));
    if (first == count) {
        return STATUS_OK;
    }
    return files->write(files->argument, STORE_FILE_LOG, 0, data + first * STORE_BLOCK_SIZE,
                        (count - first) * STORE_BLOCK_SIZE);
}

uint64_t store_log_room(const struct store_log *log)
{
    return log->blocks - (log->end - log->start);
}

/* Multiplied by 2^64 over the golden ratio, so that strides spread. */
static uint64_t *bucket_of(const struct store_log *log, uint64_t block)
{
    return &log->buckets[(block * UINT64_C(0x9e3779b97f4a7c15) >> 32) % log->blocks];
}

static struct store_log_entry *append_entry(struct store_log *log, uint64_t block)
{
    struct store_log_entry *entry = &log->entries[log->end % log->blocks];

    ASSERT(store_log_room(log) > 0);
    *entry = (struct store_log_entry){.block = block};
    log->end++;
    if (block != STORE_NO_BLOCK) {
        entry->earlier = *bucket_of(log, block);
        *bucket_of(log, block) = log->end;
    }
    return entry;
}

void store_log_add(struct store_log *log, const struct store_record *record)
{
    struct reader tags = reader_of(record->tags);

    switch (record->kind) {
    case STORE_RECORD_MARK:
        store_history_add_mark(&log->history, &record->mac, record->writer);
        break;
    case STORE_RECORD_WRITE:
        store_history_add_write(&log->history, &record->mac, record->sequence);
        break;
    }
    for (size_t i = 0; i < store_header_blocks(record->block_count); i++) {
        (void)append_entry(log, STORE_NO_BLOCK);
    }
    for (size_t i = 0; i < record->block_count; i++) {
        struct store_seal *seal = &append_entry(log, record->first_block + i)->seal;

        reader_copy(&tags, seal->tag, sizeof seal->tag);
        seal->key = log->history.author.key;
        seal->sequence = record->sequence;
    }
}

const struct store_log_entry *store_log_at(const struct store_log *log, uint64_t position)
{
    ASSERT(position >= log->start && position < log->end);
    return &log->entries[position % log->blocks];
}

uint64_t store_log_record_of(const struct store_log *log, uint64_t position)
{
    uint64_t first = position, end = position;

    while (store_log_at(log, first - 1)->block != STORE_NO_BLOCK) {
        first--;
    }
    while (end < log->end && store_log_at(log, end)->block != STORE_NO_BLOCK) {
        end++;
    }
    return first - store_header_blocks(end - first);
}

/* Nothing is ever taken out of a bucket: its list ends where it passes the log's start. */
bool store_log_find(const struct store_log *log, uint64_t block, uint64_t *ret_position)
{
    for (uint64_t after = *bucket_of(log, block); after > log->start;) {
        const struct store_log_entry *entry = store_log_at(log, after - 1);

        if (entry->block == block) {
            *ret_position = after - 1;
            return true;
        }
        after = entry->earlier;
    }
    return false;
}
