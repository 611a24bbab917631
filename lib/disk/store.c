#include "lib/disk/store.h"

#include "lib/disk/store_internal.h"

#include <string.h>

/* Blocks of the log that writes leave free, so that the next writers begin without applying it. */
enum { MARK_RESERVE = 4 };

const char *store_file_name(enum store_file file)
{
    static const char *const names[STORE_FILE_COUNT] = {[STORE_FILE_DATA] = "data",
                                                        [STORE_FILE_LEAVES] = "leaves",
                                                        [STORE_FILE_TREE] = "tree",
                                                        [STORE_FILE_LOG] = "log"};

    ASSERT((size_t)file < ARRAY_SIZE(names));
    return names[file];
}

struct disk_state store_state(const struct store *store)
{
    return store->durable;
}

bool store_is_broken(const struct store *store)
{
    return store->is_broken;
}

static enum status check_whole(const struct store *store)
{
    return store->is_broken ? STATUS_IO : STATUS_OK;
}

static enum status check_range(uint64_t offset, size_t size)
{
    if (offset % STORE_BLOCK_SIZE != 0 || size % STORE_BLOCK_SIZE != 0) {
        return STATUS_MALFORMED;
    }
    return offset > STORE_SIZE_MAX || size > STORE_SIZE_MAX - offset ? STATUS_TOO_LARGE : STATUS_OK;
}

enum status store_sync(struct store *store, enum store_file file)
{
    enum status status = store->files.sync(store->files.argument, file);

    if (status != STATUS_OK) {
        store->is_broken = true;
    }
    return status;
}

enum status store_flush(struct store *store)
{
    TRY(check_whole(store));
    if (store->is_unsynced) {
        TRY(store_sync(store, STORE_FILE_LOG));
        store->is_unsynced = false;
        store->durable = store_history_state(&store->log.history);
    }
    return STATUS_OK;
}

/* The buffer holds the record's ciphertext, after room for its header. */
static enum status append(struct store *store, struct store_record *record)
{
    store_record_pack(&store->keys, &store->log.history, record, store->buffer);
    store->end_is_unsure = true;
    TRY(store_log_write(&store->log, store->buffer,
                        store_header_blocks(record->block_count) + record->block_count));
    store->end_is_unsure = false;
    store_log_add(&store->log, record);
    store->is_unsynced = true;
    return STATUS_OK;
}

enum status store_begin(struct store *store, uint64_t writer, const uint8_t salt[STORE_SALT_SIZE])
{
    struct store_record mark = {
        .kind = STORE_RECORD_MARK, .writer = writer, .salt = {salt, STORE_SALT_SIZE}};

    TRY(check_whole(store));
    if (writer <= store->log.history.marked.number || writer < store->durable.writer) {
        return STATUS_CONFLICT;
    }
    /* A mark vouches for the records before it. And if it fails, the writer before is no more. */
    TRY(store_flush(store));
    store->has_begun = false;
    if (!store->has_head) {
        TRY(store_write_head(store, &store->head));
        store->has_head = true;
    }
    TRY(store_make_room(store, 0, store_header_blocks(0)));
    TRY(append(store, &mark));
    TRY(store_flush(store));
    store->spent = store->log.history.sequence;
    store->has_begun = true;
    return STATUS_OK;
}

/* Where a block's ciphertext lies, and what opens it. */
struct source {
    enum { SOURCE_NONE, SOURCE_LOG, SOURCE_DATA } kind;
    uint64_t at; /* position in the log, or block in `data` */
    struct store_seal seal;
};

static enum status locate(struct store *store, uint64_t block, struct source *ret_source)
{
    if (store_log_find(&store->log, block, &ret_source->at)) {
        ret_source->kind = SOURCE_LOG;
        ret_source->seal = store_log_at(&store->log, ret_source->at)->seal;
        return STATUS_OK;
    }
    TRY(store_tree_get(store->tree, block, &ret_source->seal));
    ret_source->kind = ret_source->seal.sequence == 0 ? SOURCE_NONE : SOURCE_DATA;
    ret_source->at = block;
    return STATUS_OK;
}

/* Blocks that lie one after the other in one file. */
static enum status read_run(struct store *store, uint64_t block, const struct source *sources,
                            size_t count, uint8_t *ret_data)
{
    switch (sources->kind) {
    case SOURCE_NONE:
        memset(ret_data, 0, count * STORE_BLOCK_SIZE);
        return STATUS_OK;
    case SOURCE_LOG:
        TRY(store_log_read(&store->log, sources->at, store->buffer, count));
        break;
    case SOURCE_DATA:
        TRY(store->files.read(store->files.argument, STORE_FILE_DATA, block * STORE_BLOCK_SIZE,
                              store->buffer, count * STORE_BLOCK_SIZE));
        break;
    }
    for (size_t i = 0; i < count; i++) {
        TRY(store_keys_decrypt(&store->keys, block + i, &sources[i].seal,
                               store->buffer + i * STORE_BLOCK_SIZE,
                               ret_data + i * STORE_BLOCK_SIZE));
    }
    return STATUS_OK;
}

static enum status read_blocks(struct store *store, uint64_t block, size_t count, uint8_t *ret_data)
{
    struct source sources[STORE_WRITE_BLOCKS_MAX];

    for (size_t i = 0; i < count; i++) {
        TRY(locate(store, block + i, &sources[i]));
    }
    for (size_t at = 0, length; at < count; at += length) {
        length = 1;
        while (at + length < count && sources[at + length].kind == sources[at].kind &&
               sources[at + length].at == sources[at].at + length) {
            length++;
        }
        TRY(read_run(store, block + at, &sources[at], length, ret_data + at * STORE_BLOCK_SIZE));
    }
    return STATUS_OK;
}

enum status store_read(struct store *store, uint64_t offset, void *ret_data, size_t size)
{
    TRY(check_whole(store));
    TRY(check_range(offset, size));
    for (size_t done = 0, part; done < size; done += part) {
        part = size - done < STORE_WRITE_SIZE_MAX ? size - done : STORE_WRITE_SIZE_MAX;
        TRY(read_blocks(store, (offset + done) / STORE_BLOCK_SIZE, part / STORE_BLOCK_SIZE,
                        (uint8_t *)ret_data + done));
    }
    return STATUS_OK;
}

static enum status write_blocks(struct store *store, uint64_t block, size_t count,
                                const uint8_t *data)
{
    uint8_t tags[STORE_WRITE_BLOCKS_MAX][AEAD_TAG_SIZE];
    uint8_t *ciphertext = store->buffer + store_header_blocks(count) * STORE_BLOCK_SIZE;
    /* The sequence is in the nonces, so it is spent whatever becomes of the write. */
    struct store_seal seal = {.key = store->log.history.marked.key, .sequence = ++store->spent};
    struct store_record record = {.kind = STORE_RECORD_WRITE,
                                  .sequence = seal.sequence,
                                  .synced = store->durable.sequence,
                                  .first_block = block,
                                  .block_count = count,
                                  .tags = {(const uint8_t *)tags, count * AEAD_TAG_SIZE}};

    for (size_t i = 0; i < count; i++) {
        TRY(store_keys_encrypt(&store->keys, block + i, &seal, data + i * STORE_BLOCK_SIZE,
                               ciphertext + i * STORE_BLOCK_SIZE));
        memcpy(tags[i], seal.tag, sizeof seal.tag);
    }
    return append(store, &record);
}

enum status store_write(struct store *store, uint64_t offset, struct view data)
{
    size_t count = data.size / STORE_BLOCK_SIZE, blocks = store_header_blocks(count) + count;

    TRY(check_whole(store));
    if (!store->has_begun || store->durable.closed) {
        return STATUS_DENIED;
    }
    TRY(check_range(offset, data.size));
    if (count > STORE_WRITE_BLOCKS_MAX || blocks + MARK_RESERVE > store->log.blocks) {
        return STATUS_TOO_LARGE;
    }
    if (count == 0) {
        return STATUS_OK;
    }
    TRY(store_make_room(store, blocks, MARK_RESERVE));
    return write_blocks(store, offset / STORE_BLOCK_SIZE, count, data.data);
}

/*
 * The record of a write that failed would be one after the closed state, and have the disk refused.
 * Where a full folder does not even take zeroes, it will not have taken the record: look.
 */
static enum status clear_end(struct store *store)
{
    struct view header = {store->buffer, STORE_HEADER_BLOCKS_MAX * STORE_BLOCK_SIZE};
    struct store_record record;
    enum status status;

    memset(store->buffer, 0, STORE_BLOCK_SIZE);
    status = store_log_write(&store->log, store->buffer, 1);
    TRY(store_sync(store, STORE_FILE_LOG));
    if (status != STATUS_OK) {
        TRY(store_log_read(&store->log, store->log.end, store->buffer, STORE_HEADER_BLOCKS_MAX));
        if (store_record_parse(&store->keys, &store->log.history, header, &record) !=
            STATUS_NOT_FOUND) {
            return status;
        }
    }
    store->end_is_unsure = false;
    return STATUS_OK;
}

enum status store_close(struct store *store)
{
    TRY(store_flush(store));
    if (store->end_is_unsure) {
        TRY(clear_end(store));
    }
    store->durable.closed = true;
    return STATUS_OK;
}

void store_go_on(struct store *store)
{
    if (!store->is_broken) {
        store->durable.closed = false;
    }
}
