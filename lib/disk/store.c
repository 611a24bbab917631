#include "lib/disk/store.h"

#include "lib/disk/store_internal.h"

#include <string.h>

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

enum status store_check_request(const struct store *store, uint64_t offset, size_t size)
{
    TRY(check_whole(store));
    if (offset % STORE_BLOCK_SIZE != 0 || size % STORE_BLOCK_SIZE != 0) {
        return STATUS_MALFORMED;
    }
    return offset > STORE_SIZE_MAX || size > STORE_SIZE_MAX - offset ? STATUS_TOO_LARGE : STATUS_OK;
}

enum status store_check_writing(const struct store *store)
{
    TRY(check_whole(store));
    return store->has_begun && !store->durable.closed ? STATUS_OK : STATUS_DENIED;
}

static enum status drain(struct store *store)
{
    return store->files.drain ? store->files.drain(store->files.argument) : STATUS_OK;
}

enum status store_sync(struct store *store, enum store_file file)
{
    enum status status;

    TRY(drain(store));
    status = store->files.sync(store->files.argument, file);
    if (status != STATUS_OK) {
        store->is_broken = true;
    }
    return status;
}

uint64_t store_sync_begin(struct store *store, unsigned files)
{
    if (files != 0 && store->files.sync_begin) {
        store->files.sync_begin(store->files.argument, files);
    }
    store->syncing_files |= files;
    return store->syncs_ended + (store->syncing_files != 0);
}

uint64_t store_sync_records(struct store *store)
{
    return store_sync_begin(store, (store->has_unsynced_chunks ? 1U << STORE_FILE_DATA : 0) |
                                       (store->is_unsynced ? 1U << STORE_FILE_LOG : 0));
}

enum status store_sync_end(struct store *store, uint64_t ticket, bool may_wait)
{
    const struct store_files *files = &store->files;
    enum status status;

    if (ticket <= store->syncs_ended) {
        return STATUS_OK;
    }
    status = files->sync_end ? files->sync_end(files->argument, may_wait) : STATUS_UNSUPPORTED;
    if (status == STATUS_BUSY) {
        return status;
    }
    for (enum store_file file = 0; status != STATUS_OK && file <= STORE_FILE_LOG; file++) {
        if (store->syncing_files & 1U << file) {
            TRY(store_sync(store, file));
        }
    }
    store->syncing_files = 0;
    store->syncs_ended++;
    return STATUS_OK;
}

void store_flush_begin(struct store *store)
{
    if (store->is_unsynced && !store->is_broken) {
        store->flush_sync = store_sync_records(store);
        store->flush_state = store_history_state(&store->log.history);
        store->is_flushing = true;
        store->is_unsynced = store->has_unsynced_chunks = false;
    }
}

static enum status finish_flush(struct store *store, bool may_wait)
{
    TRY(check_whole(store));
    if (store->is_flushing) {
        TRY(store_sync_end(store, store->flush_sync, may_wait));
        store->durable = store->flush_state;
        store->is_flushing = false;
    }
    return STATUS_OK;
}

enum status store_flush_end(struct store *store)
{
    return finish_flush(store, false);
}

enum status store_flush(struct store *store)
{
    TRY(finish_flush(store, true));
    if (store->has_unsynced_chunks) {
        TRY(store_sync(store, STORE_FILE_DATA));
        store->has_unsynced_chunks = false;
    }
    if (store->is_unsynced) {
        TRY(store_sync(store, STORE_FILE_LOG));
        store->is_unsynced = false;
        store->durable = store_history_state(&store->log.history);
    }
    return STATUS_OK;
}

enum status store_append(struct store *store, struct store_record *record)
{
    store_record_pack(&store->keys, &store->log.history, record, store->buffer);
    store->end_is_unsure = true;
    TRY(store_log_write(&store->log, store->buffer, store_record_blocks(record)));
    /* A mark that is taken in could not be tried again. */
    if (record->kind == STORE_RECORD_MARK) {
        TRY(drain(store));
    }
    store->end_is_unsure = false;
    store_log_add(&store->log, record);
    store->is_unsynced = true;
    store->has_unsynced_chunks |= record->kind == STORE_RECORD_WRITE && record->chunk_count > 0;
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
    TRY(store_make_room(store, store_log_need(&mark), 0));
    TRY(store_append(store, &mark));
    TRY(store_flush(store));
    store->spent = store->log.history.sequence;
    store->has_begun = true;
    return STATUS_OK;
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
        TRY(store_log_read(&store->log, store->log.end.blocks, store->buffer,
                           STORE_HEADER_BLOCKS_MAX));
        if (store_record_parse(&store->keys, &store->log.layout, &store->log.history, header,
                               &record) != STATUS_NOT_FOUND) {
            return status;
        }
    }
    store->end_is_unsure = false;
    return STATUS_OK;
}

enum status store_close(struct store *store)
{
    TRY(store_flush(store));
    /* A round may have written where no flush was due, and another store may follow. */
    TRY(drain(store));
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
