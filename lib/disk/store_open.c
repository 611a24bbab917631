/* Finds the state that the files are in, and writes nothing (docs/internals/disk-engine.md,
 * "Opening"). */
#include "lib/disk/store_internal.h"

#include "lib/base/arithmetic.h"

#include <stdlib.h>

enum {
    /* After a short record the next headers are likely near, and one read brings many. */
    SHORT_RECORD_BLOCKS = 9,
    READ_AHEAD_BLOCKS = 64,
};

static struct view buffer_blocks(const struct store *store, size_t first, size_t count)
{
    return (struct view){store->buffer + first * STORE_BLOCK_SIZE, count * STORE_BLOCK_SIZE};
}

/* Without a head, files may hold only the torn first one: it is durable before all else is written.
 * The buffer holds the heads' places. */
static enum status take_as_empty(struct store *store, uint64_t log_size)
{
    uint64_t blocks = (log_size ?: STORE_LOG_SIZE_USUAL) / STORE_BLOCK_SIZE;
    struct store_layout layout;

    TRY(store->files.read(store->files.argument, STORE_FILE_LOG, 0, store->buffer,
                          STORE_BLOCK_SIZE));
    if (!view_is_zero(buffer_blocks(store, 0, STORE_HEAD_PLACES))) {
        return STATUS_UNTRUSTED;
    }
    store->head.log_blocks = min_u64(max_u64(blocks, STORE_LOG_BLOCKS_MIN), STORE_LOG_BLOCKS_MAX);
    layout = store_layout_of(store->head.log_blocks);
    for (size_t i = 0; i < layout.spare_count; i++) {
        store->head.spares[i] = i * layout.chunk_blocks;
    }
    return STATUS_OK;
}

static enum status find_head(struct store *store, uint64_t log_size)
{
    TRY(store->files.read(store->files.argument, STORE_FILE_TREE, 0, store->buffer,
                          STORE_HEAD_PLACES * STORE_BLOCK_SIZE));
    for (size_t place = 0; place < STORE_HEAD_PLACES; place++) {
        struct store_head head;
        enum status status = store_head_parse(&store->keys, buffer_blocks(store, place, 1), &head);

        if (status == STATUS_NOT_FOUND) {
            continue;
        }
        TRY(status);
        if (head.number % STORE_HEAD_PLACES != place) {
            return STATUS_UNTRUSTED;
        }
        if (!store->has_head || head.number > store->head.number) {
            store->head = head;
            store->has_head = true;
        }
    }
    return store->has_head ? STATUS_OK : take_as_empty(store, log_size);
}

/*
 * Takes in the records before a position, as far as their headers chain. *ret_synced: up to which
 * sequence they are known to have been durable, so that no crash can have torn them.
 */
static enum status follow_headers(struct store *store, const struct disk_state *remembered,
                                  uint64_t limit, uint64_t *ret_synced)
{
    struct store_log *log = &store->log;
    uint64_t read_from = 0, read_to = 0; /* the positions that the buffer holds */
    size_t blocks = STORE_BUFFER_BLOCKS; /* of the record before */

    *ret_synced = log->history.sequence;
    while (log->end.blocks < limit) {
        uint64_t header_to = min_u64(log->end.blocks + STORE_HEADER_BLOCKS_MAX, limit);
        struct store_record record;
        enum status status;

        if (header_to > read_to) {
            read_from = log->end.blocks;
            read_to = blocks > SHORT_RECORD_BLOCKS
                          ? header_to
                          : min_u64(log->end.blocks + READ_AHEAD_BLOCKS, limit);
            TRY(store_log_read(log, read_from, store->buffer, read_to - read_from));
        }
        status = store_record_parse(
            &store->keys, &log->layout, &log->history,
            buffer_blocks(store, log->end.blocks - read_from, header_to - log->end.blocks),
            &record);
        if (status == STATUS_NOT_FOUND) {
            break;
        }
        TRY(status);
        blocks = store_record_blocks(&record);
        if (!store_log_has_room(log, store_log_need(&record))) {
            return STATUS_MALFORMED;
        }
        store_log_add(log, &record);
        *ret_synced = max_u64(*ret_synced, record.synced);
        if (record.kind == STORE_RECORD_MARK || digest_equal(&record.mac, &store->head.vouched) ||
            store_history_is_at(&log->history, remembered)) {
            *ret_synced = log->history.sequence;
        }
    }
    return STATUS_OK;
}

/* Opens the blocks of the record that begins with this entry, and goes past them. */
static enum status check_record(struct store *store, uint64_t *entry)
{
    const struct store_log *log = &store->log;
    struct store_version versions[STORE_WRITE_BLOCKS_MAX];
    uint64_t record = store_log_at(log, *entry)->record;
    size_t count = 0;
    enum status status;

    do {
        versions[count++] = store_log_at(log, (*entry)++)->version;
    } while (*entry < log->end.entries && store_log_at(log, *entry)->record == record);
    status = store_read_versions(store, versions, count, store->buffer);
    secret_wipe(store->buffer, count * STORE_BLOCK_SIZE);
    return status;
}

/* Where the first record after that sequence begins of which a block is not whole; else the end. */
static enum status find_torn(struct store *store, uint64_t synced, uint64_t *ret_position)
{
    const struct store_log *log = &store->log;

    for (uint64_t number = log->start.entries; number < log->end.entries;) {
        const struct store_log_entry *entry = store_log_at(log, number);
        enum status status;

        if (entry->version.seal.sequence <= synced) {
            number++;
            continue;
        }
        status = check_record(store, &number);
        if (status == STATUS_UNTRUSTED) {
            *ret_position = entry->record;
            return STATUS_OK;
        }
        TRY(status);
    }
    *ret_position = log->end.blocks;
    return STATUS_OK;
}

static enum status replay(struct store *store, const struct disk_state *remembered)
{
    struct store_log *log = &store->log;
    uint64_t synced, torn;

    TRY(follow_headers(store, remembered, log->start.blocks + log->size.blocks, &synced));
    TRY(find_torn(store, synced, &torn));
    if (torn == log->end.blocks) {
        return STATUS_OK;
    }
    store_log_rewind(log, &store->head);
    return follow_headers(store, remembered, torn, &synced);
}

/* The first block that the records have put into `data`; 0 if there is none. */
static uint64_t first_placed(const struct store_log *log)
{
    for (uint64_t number = log->start.entries; number < log->end.entries; number++) {
        const struct store_version *version = &store_log_at(log, number)->version;

        if (version->position == STORE_NO_POSITION) {
            return version->block;
        }
    }
    return 0;
}

/* One block through the whole tree, if there is one yet: a file that is missing or another disk's
 * is refused at once, and not by the guest's first read. */
static enum status probe(struct store *store)
{
    uint8_t plaintext[STORE_BLOCK_SIZE];
    uint64_t block;
    enum status status;

    if (digest_is_zero(&store->head.root.digest)) {
        block = first_placed(&store->log);
    } else {
        TRY(store_tree_first(store->tree, &block));
    }
    status = store_read(store, block * STORE_BLOCK_SIZE, plaintext, sizeof plaintext);
    secret_wipe(plaintext, sizeof plaintext);
    return status;
}

static enum status changed_if_bad(enum status status, const char *what, struct refusal *ret_refusal)
{
    if (status == STATUS_UNTRUSTED || status == STATUS_MALFORMED) {
        return refuse(ret_refusal, REFUSAL_DISK_CHANGED, "%s", what);
    }
    return status;
}

static enum status load(struct store *store, const struct store_config *config,
                        struct refusal *ret_refusal)
{
    /* A store that was killed may have left writes that can be read and are not yet durable. */
    TRY(store_sync(store, STORE_FILE_DATA));
    TRY(store_sync(store, STORE_FILE_TREE));
    TRY(store_sync(store, STORE_FILE_LOG));
    TRY(changed_if_bad(find_head(store, config->log_size),
                       "the file `tree` has no head of this disk", ret_refusal));
    TRY(store_log_init(&store->log, &store->files, &store->head));
    TRY(store_tree_new(&store->files, &store->head.root, &store->tree));
    if (store->has_head) {
        TRY(changed_if_bad(replay(store, &config->remembered),
                           "the file `log` has a record that no store writes", ret_refusal));
    }
    return changed_if_bad(probe(store), "the first block, or a page above it, is not as written",
                          ret_refusal);
}

static enum status open_as_found(const struct store_config *config, struct store **ret_store,
                                 struct disk_state *ret_found, struct refusal *ret_refusal)
{
    OWN(store) struct store *store = calloc(1, sizeof *store);
    enum status status;

    *ret_found = (struct disk_state){0};
    if (!store || !(store->buffer =
                        aligned_alloc(STORE_BLOCK_SIZE, STORE_BUFFER_BLOCKS * STORE_BLOCK_SIZE))) {
        return STATUS_NO_MEMORY;
    }
    store->files = config->files;
    TRY(store_keys_init(&store->keys, config->key));
    TRY(load(store, config, ret_refusal));
    store->durable = store_history_state(&store->log.history);
    status = store_history_judge(&store->log.history, &config->remembered, ret_refusal);
    if (status != STATUS_OK) {
        *ret_found = store->durable;
        ret_found->closed = true;
        return status;
    }
    store->durable.writer = config->remembered.writer;
    *ret_store = TAKE(store);
    return STATUS_OK;
}

enum status store_open(const struct store_config *config, struct store **ret_store,
                       struct disk_state *ret_found, struct refusal *ret_refusal)
{
    const struct store_files *files = &config->files;
    enum status status = files->lock ? files->lock(files->argument, false) : STATUS_OK;

    *ret_found = (struct disk_state){0};
    /* The files refuse an order that is out of date, which must not fence off their rightful
     * writer. Until a writer is fenced its writes can still arrive, so they are read again. */
    if (status == STATUS_BUSY) {
        OWN(store) struct store *unfenced = NULL;

        TRY(open_as_found(config, &unfenced, ret_found, ret_refusal));
        status = files->lock(files->argument, true);
    }
    TRY(status);
    return open_as_found(config, ret_store, ret_found, ret_refusal);
}

void store_free(struct store *store)
{
    if (!store) {
        return;
    }
    store_tree_free(store->tree);
    store_recent_free(&store->recent);
    store_log_free(&store->log);
    store_keys_free(&store->keys);
    free(store->round.moves);
    free(store->buffer);
    free(store);
}
