#include "lib/disk/store_log.h"

#include <stdlib.h>
#include <string.h>

enum status store_log_init(struct store_log *log, const struct store_files *files,
                           const struct store_head *head)
{
    log->files = files;
    log->layout = store_layout_of(head->log_blocks);
    log->size = (struct store_rings){head->log_blocks, head->log_blocks, log->layout.spare_count};
    log->entries = calloc(log->size.entries, sizeof *log->entries);
    log->buckets = calloc(log->size.entries, sizeof *log->buckets);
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
    log->start = log->end = (struct store_rings){.blocks = head->position};
    log->history = head->history;
    log->has_discards = head->has_discards;
    log->discards_end = 0;
    memset(log->buckets, 0, log->size.entries * sizeof *log->buckets);
    memcpy(log->spares, head->spares, log->size.spares * sizeof *log->spares);
}

void store_log_next_head(const struct store_log *log, struct store_head *ret_head)
{
    *ret_head = (struct store_head){.has_discards = log->has_discards,
                                    .log_blocks = log->size.blocks,
                                    .position = log->end.blocks,
                                    .history = log->history};
    for (size_t i = 0; i < log->size.spares; i++) {
        ret_head->spares[i] = log->spares[(log->end.spares + i) % log->size.spares];
    }
}

/* How many of these blocks lie before the ring's end. */
static size_t before_wrap(const struct store_log *log, uint64_t position, size_t count)
{
    uint64_t left = log->size.blocks - position % log->size.blocks;

    ASSERT(count > 0 && count <= log->size.blocks);
    return count < left ? count : left;
}

enum status store_log_read(const struct store_log *log, uint64_t position, uint8_t *ret_data,
                           size_t count)
{
    const struct store_files *files = log->files;
    size_t first = before_wrap(log, position, count);

    TRY(files->read(files->argument, STORE_FILE_LOG, position % log->size.blocks * STORE_BLOCK_SIZE,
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
    size_t first = before_wrap(log, log->end.blocks, count);

    ASSERT(store_log_has_room(log, (struct store_rings){.blocks = count}));
    TRY(files->write(files->argument, STORE_FILE_LOG,
                     log->end.blocks % log->size.blocks * STORE_BLOCK_SIZE, data,
                     first * STORE_BLOCK_SIZE));
    if (first == count) {
        return STATUS_OK;
    }
    return files->write(files->argument, STORE_FILE_LOG, 0, data + first * STORE_BLOCK_SIZE,
                        (count - first) * STORE_BLOCK_SIZE);
}

struct store_rings store_log_need(const struct store_record *record)
{
    return (struct store_rings){store_record_blocks(record), record->block_count,
                                record->kind == STORE_RECORD_WRITE ? record->chunk_count : 0};
}

struct store_rings store_log_used(const struct store_log *log)
{
    return (struct store_rings){log->end.blocks - log->start.blocks,
                                log->end.entries - log->start.entries,
                                log->end.spares - log->start.spares};
}

bool store_log_can_hold(const struct store_log *log, struct store_rings need)
{
    return need.blocks <= log->size.blocks && need.entries <= log->size.entries &&
           need.spares <= log->size.spares;
}

bool store_log_has_room(const struct store_log *log, struct store_rings need)
{
    struct store_rings used = store_log_used(log);

    return store_log_can_hold(log, (struct store_rings){used.blocks + need.blocks,
                                                        used.entries + need.entries,
                                                        used.spares + need.spares});
}

void store_log_places(const struct store_log *log, const struct store_record *record,
                      uint64_t *ret_places)
{
    uint64_t spare = log->end.spares, block = record->first_block + record->lead_blocks;

    ASSERT(store_log_has_room(log, store_log_need(record)));
    for (size_t i = 0; i < record->chunk_count; i++, block += log->layout.chunk_blocks) {
        ret_places[i] = record->left[i] == STORE_NO_PLACE ? store_home(&log->layout, block)
                                                          : log->spares[spare++ % log->size.spares];
    }
}

/* Multiplied by 2^64 over the golden ratio, so that strides spread. */
static uint64_t *bucket_of(const struct store_log *log, uint64_t block)
{
    return &log->buckets[(block * UINT64_C(0x9e3779b97f4a7c15) >> 32) % log->size.entries];
}

static struct store_version *append_version(struct store_log *log, uint64_t block)
{
    struct store_log_entry *entry = &log->entries[log->end.entries % log->size.entries];
    uint64_t *bucket = bucket_of(log, block);

    *entry = (struct store_log_entry){
        .version.block = block, .record = log->end.blocks, .earlier = *bucket};
    *bucket = ++log->end.entries;
    return &entry->version;
}

static void add_versions(struct store_log *log, const struct store_record *record)
{
    uint64_t places[ARRAY_SIZE(record->left)] = {0};
    uint64_t position = log->end.blocks + store_header_blocks(record);
    size_t chunk = log->layout.chunk_blocks, placed = 0;
    struct reader tags = reader_of(record->tags);

    store_log_places(log, record, places);
    for (size_t i = 0; i < record->block_count; i++) {
        struct store_version *version = append_version(log, record->first_block + i);

        reader_copy(&tags, version->seal.tag, sizeof version->seal.tag);
        version->seal.key = log->history.author.key;
        version->seal.sequence = record->sequence;
        if (store_record_places(record, i)) {
            version->position = STORE_NO_POSITION;
            version->seal.place = places[placed / chunk] + placed % chunk;
            placed++;
        } else {
            version->position = position++;
        }
    }
    for (size_t i = 0; i < record->chunk_count; i++) {
        if (record->left[i] != STORE_NO_PLACE) {
            log->spares[log->end.spares++ % log->size.spares] = record->left[i];
        }
    }
}

static void add_discards(struct store_log *log, const struct store_record *record)
{
    const size_t chunk = log->layout.chunk_blocks;

    log->has_discards = true;
    for (size_t i = 0; i < record->block_count; i++) {
        struct store_version *version;

        if (record->left[i / chunk] == STORE_NO_PLACE) {
            continue;
        }
        version = append_version(log, record->first_block + i);
        version->position = STORE_NO_POSITION;
        version->seal.sequence = record->sequence;
        version->seal.place = record->left[i / chunk] + i % chunk;
        log->discards_end = log->end.entries;
    }
}

void store_log_add(struct store_log *log, const struct store_record *record)
{
    switch (record->kind) {
    case STORE_RECORD_MARK:
        store_history_add_mark(&log->history, &record->mac, record->writer);
        break;
    case STORE_RECORD_WRITE:
        store_history_add_write(&log->history, &record->mac, record->sequence);
        add_versions(log, record);
        break;
    case STORE_RECORD_DISCARD:
        store_history_add_write(&log->history, &record->mac, record->sequence);
        add_discards(log, record);
        break;
    }
    log->end.blocks += store_record_blocks(record);
}

const struct store_log_entry *store_log_at(const struct store_log *log, uint64_t number)
{
    ASSERT(number >= log->start.entries && number < log->end.entries);
    return &log->entries[number % log->size.entries];
}

/* Nothing is ever taken out of a bucket: its list ends where it passes the log's start. */
static const struct store_version *find(const struct store_log *log, uint64_t block,
                                        bool only_placed)
{
    for (uint64_t after = *bucket_of(log, block); after > log->start.entries;) {
        const struct store_log_entry *entry = store_log_at(log, after - 1);

        if (entry->version.block == block &&
            (!only_placed || entry->version.position == STORE_NO_POSITION)) {
            return &entry->version;
        }
        after = entry->earlier;
    }
    return NULL;
}

const struct store_version *store_log_find(const struct store_log *log, uint64_t block)
{
    return find(log, block, false);
}

const struct store_version *store_log_find_placed(const struct store_log *log, uint64_t block)
{
    return find(log, block, true);
}
