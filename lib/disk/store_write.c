/*
 * A write (docs/internals/disk-engine.md, "Writing"). Its whole chunks go to places to which
 * nothing leads, and its other blocks follow its record in the log. So until it has that record it
 * changes nothing. A discard is a record alone.
 */
#include "lib/disk/store_internal.h"

#include <string.h>

/* Blocks of the log that writes leave free, so that the next writers begin without applying it. */
enum { MARK_RESERVE = 4 };
enum { RESERVE_DIVISOR = 16 };

void store_keep_reserve(struct store *store, bool is_on)
{
    store->reserved_blocks = is_on ? store->log.size.blocks / RESERVE_DIVISOR : 0;
}

/* STORE_NO_PLACE if none of the chunk's blocks was ever written. */
static enum status find_chunk(struct store *store, uint64_t first_block, uint64_t *ret_place)
{
    const struct store_version *placed = store_log_find_placed(&store->log, first_block);

    if (placed) {
        *ret_place = placed->seal.place;
        return STATUS_OK;
    }
    for (size_t i = 0; i < store->log.layout.chunk_blocks; i++) {
        struct store_version version;

        TRY(store_locate(store, first_block + i, &version));
        if (version.seal.sequence != 0) {
            return store_applied_place(store, first_block, ret_place);
        }
    }
    *ret_place = STORE_NO_PLACE;
    return STATUS_OK;
}

/* Into the buffer: first what goes to the log, after room for the header; then the chunks. */
static enum status encrypt_blocks(struct store *store, const struct store_record *record,
                                  const uint8_t *data, uint8_t (*ret_tags)[AEAD_TAG_SIZE])
{
    struct store_seal seal = {.key = store->log.history.marked.key, .sequence = record->sequence};
    size_t logged = store_header_blocks(record), placed = store_record_blocks(record);

    for (size_t i = 0; i < record->block_count; i++) {
        size_t at = store_record_places(record, i) ? placed++ : logged++;

        TRY(store_keys_encrypt(&store->keys, record->first_block + i, &seal,
                               data + i * STORE_BLOCK_SIZE, store->buffer + at * STORE_BLOCK_SIZE));
        memcpy(ret_tags[i], seal.tag, sizeof seal.tag);
    }
    return STATUS_OK;
}

/* Neighbours in one write. */
static enum status write_chunks(struct store *store, const struct store_record *record)
{
    const uint8_t *ciphertext = store->buffer + store_record_blocks(record) * STORE_BLOCK_SIZE;
    size_t chunk = store->log.layout.chunk_blocks;
    uint64_t places[ARRAY_SIZE(record->left)];

    store_log_places(&store->log, record, places);
    for (size_t at = 0, end; at < record->chunk_count; at = end) {
        end = at + 1;
        while (end < record->chunk_count && places[end] == places[end - 1] + chunk) {
            end++;
        }
        TRY(store->files.write(
            store->files.argument, STORE_FILE_DATA, places[at] * STORE_BLOCK_SIZE,
            ciphertext + at * chunk * STORE_BLOCK_SIZE, (end - at) * chunk * STORE_BLOCK_SIZE));
    }
    return STATUS_OK;
}

/* Makes room for a record that has its kind and its blocks, and fills in the rest but the tags. */
static enum status record_prepare(struct store *store, struct store_record *record)
{
    struct store_rings need;
    uint64_t block;

    store_record_divide(record, &store->log.layout);
    need = store_log_need(record);
    need.blocks += MARK_RESERVE;
    if (!store_log_can_hold(&store->log, need)) {
        return STATUS_TOO_LARGE;
    }
    TRY(store_make_room(store, need, store->reserved_blocks));
    block = record->first_block + record->lead_blocks;
    for (size_t i = 0; i < record->chunk_count; i++, block += store->log.layout.chunk_blocks) {
        TRY(find_chunk(store, block, &record->left[i]));
    }
    /* The sequence is in the nonces, so it is spent whatever becomes of the write. */
    record->sequence = ++store->spent;
    record->synced = store->durable.sequence;
    return STATUS_OK;
}

static enum status check_change(const struct store *store, uint64_t offset, size_t size)
{
    TRY(store_check_request(store, offset, size));
    TRY(store_check_writing(store));
    return size > STORE_WRITE_SIZE_MAX ? STATUS_TOO_LARGE : STATUS_OK;
}

enum status store_write(struct store *store, uint64_t offset, struct view data)
{
    uint8_t tags[STORE_WRITE_BLOCKS_MAX][AEAD_TAG_SIZE];
    struct store_record record = {.kind = STORE_RECORD_WRITE,
                                  .first_block = offset / STORE_BLOCK_SIZE,
                                  .block_count = data.size / STORE_BLOCK_SIZE};

    TRY(check_change(store, offset, data.size));
    if (record.block_count == 0) {
        return STATUS_OK;
    }
    TRY(record_prepare(store, &record));
    record.tags = (struct view){(const uint8_t *)tags, record.block_count * AEAD_TAG_SIZE};
    TRY(encrypt_blocks(store, &record, data.data, tags));
    TRY(write_chunks(store, &record));
    TRY(store_append(store, &record));
    store_recent_add(&store->recent, &store->log, &record,
                     store->buffer + store_header_blocks(&record) * STORE_BLOCK_SIZE);
    return STATUS_OK;
}

enum status store_discard(struct store *store, uint64_t offset, size_t size)
{
    struct store_record record = {.kind = STORE_RECORD_DISCARD,
                                  .first_block = offset / STORE_BLOCK_SIZE,
                                  .block_count = size / STORE_BLOCK_SIZE};

    TRY(check_change(store, offset, size));
    store_record_divide(&record, &store->log.layout);
    if (record.chunk_count == 0) {
        return STATUS_OK;
    }
    record.first_block += record.lead_blocks;
    record.block_count = record.placed_blocks;
    TRY(record_prepare(store, &record));
    return store_append(store, &record);
}
