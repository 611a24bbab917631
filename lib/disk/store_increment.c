#include "lib/disk/store_increment.h"

#include "lib/disk/store_internal.h"

#include <stdlib.h>
#include <string.h>

/* One block of the next part. */
struct item {
    struct store_place place; /* It comes first, for store_place_compare(). */
    const uint8_t *bytes;     /* NULL: it is yet to be read, and has to open as `version`. */
    struct store_version version;
};

struct increment_work {
    const struct store_increment *increment;
    struct store *store;
    uint64_t since;
    uint8_t path[STORE_TREE_LEVELS][STORE_BLOCK_SIZE]; /* the pages from a leaf to the root */
    uint8_t plaintext[STORE_BLOCK_SIZE];
    struct store_part part;
    size_t packed_count; /* of the items */
    struct item items[STORE_PART_BLOCKS_MAX];
    uint8_t copies[STORE_PART_BLOCKS_MAX][STORE_BLOCK_SIZE];
};

static const uint8_t zero_block[STORE_BLOCK_SIZE];

/* --- parts --- */

/* store_part_pack() asks for the sorted items in turn. */
static enum status extent_fill(void *argument, enum store_file file, uint64_t offset,
                               void *ret_data, size_t size)
{
    struct increment_work *work = argument;
    const struct store_files *files = &work->increment->files;

    if (file == STORE_FILE_DATA || file == STORE_FILE_LOG) {
        TRY(files->read(files->argument, file, offset, ret_data, size));
    }
    for (; work->packed_count < work->part.count; work->packed_count++) {
        const struct item *item = &work->items[work->packed_count];
        const uint64_t within = item->place.block * STORE_BLOCK_SIZE - offset;

        if (item->place.file != file || within >= size) {
            break;
        }
        if (item->bytes) {
            memcpy((uint8_t *)ret_data + within, item->bytes, STORE_BLOCK_SIZE);
        } else {
            TRY(store_keys_decrypt(&work->store->keys, item->version.block, &item->version.seal,
                                   (uint8_t *)ret_data + within, work->plaintext));
        }
    }
    return STATUS_OK;
}

static enum status part_finish(struct increment_work *work)
{
    qsort(work->items, work->part.count, sizeof *work->items, store_place_compare);
    work->packed_count = 0;
    return work->increment->on_part(work->increment->argument, &work->part,
                                    &(struct store_files){.read = extent_fill, .argument = work});
}

static enum status item_add(struct increment_work *work, struct item item)
{
    if (work->part.count == STORE_PART_BLOCKS_MAX) {
        TRY(part_finish(work));
    }
    if (item.bytes) {
        item.bytes = memcpy(work->copies[work->part.count], item.bytes, STORE_BLOCK_SIZE);
    }
    work->items[work->part.count] = item;
    work->part.places[work->part.count++] = item.place;
    return STATUS_OK;
}

static enum status bytes_add(struct increment_work *work, struct store_place place,
                             const uint8_t *bytes)
{
    return item_add(work, (struct item){.place = place, .bytes = bytes});
}

static struct store_place log_place(const struct increment_work *work, uint64_t position)
{
    return (struct store_place){STORE_FILE_LOG, position % work->store->log.size.blocks};
}

/* Nothing reads a version that a later record hides, and a round may have overwritten it. */
static enum status version_add(struct increment_work *work, const struct store_version *version)
{
    const struct store_version *latest = store_log_find(&work->store->log, version->block);
    struct item item = {.place = {STORE_FILE_DATA, version->seal.place}, .version = *version};

    if ((latest && latest != version) || !store_seal_has_data(&version->seal)) {
        return STATUS_OK;
    }
    if (version->position != STORE_NO_POSITION) {
        item.place = log_place(work, version->position);
    }
    return item.place.block < STORE_PLACE_COUNT ? item_add(work, item) : STATUS_UNTRUSTED;
}

/* --- the tree --- */

static enum status leaf_add(struct increment_work *work, uint64_t index, bool *has_changed)
{
    for (size_t slot = 0; slot < STORE_LEAF_SLOTS; slot++) {
        const struct store_version version = {index * STORE_LEAF_SLOTS + slot, STORE_NO_POSITION,
                                              store_page_seal(work->path[0], slot)};

        if (version.seal.sequence > work->since) {
            *has_changed = true;
            TRY(version_add(work, &version));
        }
    }
    return STATUS_OK;
}

/* Adds the changed blocks and pages from this page down, and turns *reference into the backup's. */
static enum status tree_add(struct increment_work *work, unsigned level, uint64_t index,
                            struct store_reference *reference, bool *has_changed)
{
    uint8_t *page = work->path[level];
    bool is_needed = false;

    if (digest_is_zero(&reference->digest)) {
        return STATUS_OK;
    }
    TRY(store_tree_read_page(&work->increment->files, level, index, reference, page));
    reference->second_place = false;
    if (level == 0) {
        TRY(leaf_add(work, index, &is_needed));
    } else {
        for (size_t slot = 0; slot < STORE_PAGE_SLOTS; slot++) {
            struct store_reference child = store_page_reference(page, slot);

            TRY(tree_add(work, level - 1, index * STORE_PAGE_SLOTS + slot, &child, &is_needed));
            store_page_set_reference(page, slot, &child);
        }
        reference->digest = sha256((struct view){page, STORE_BLOCK_SIZE});
    }
    *has_changed |= is_needed;
    return is_needed ? bytes_add(work, store_tree_place(level, index, false), page) : STATUS_OK;
}

/* --- the log and the head --- */

/* The opening has not kept the headers, so they are read again, and must lead to the same end. */
static enum status headers_add(struct increment_work *work)
{
    struct store *store = work->store;
    struct store_log *log = &store->log;
    const struct view header = {store->buffer, (size_t)STORE_HEADER_BLOCKS_MAX * STORE_BLOCK_SIZE};
    const struct digest last = log->history.link;

    store_log_rewind(log, &store->head);
    while (!digest_equal(&log->history.link, &last)) {
        struct store_record record;

        TRY(store_log_read(log, log->end.blocks, store->buffer, STORE_HEADER_BLOCKS_MAX));
        if (store_record_parse(&store->keys, &log->layout, &log->history, header, &record) !=
                STATUS_OK ||
            !store_log_has_room(log, store_log_need(&record))) {
            return STATUS_UNTRUSTED;
        }
        for (size_t i = 0; i < store_header_blocks(&record); i++) {
            TRY(bytes_add(work, log_place(work, log->end.blocks + i),
                          header.data + i * STORE_BLOCK_SIZE));
        }
        store_log_add(log, &record);
    }
    /* Otherwise a record of an earlier increment could continue the log. */
    return store_log_has_room(log, (struct store_rings){.blocks = 1})
               ? bytes_add(work, log_place(work, log->end.blocks), zero_block)
               : STATUS_OK;
}

static enum status all_add(struct increment_work *work)
{
    struct store *store = work->store;
    struct store_head head = store->head;

    TRY(tree_add(work, STORE_TREE_LEVELS - 1, 0, &head.root, &(bool){false}));
    TRY(headers_add(work));
    for (uint64_t number = store->log.start.entries; number < store->log.end.entries; number++) {
        TRY(version_add(work, &store_log_at(&store->log, number)->version));
    }
    /* An opening would take a record for torn if it checked the versions that were left out. */
    head.vouched = store->log.history.link;
    store_head_pack(&store->keys, &head, store->buffer);
    for (uint64_t place = 0; place < STORE_HEAD_PLACES; place++) {
        const bool is_used = store->has_head && place == head.number % STORE_HEAD_PLACES;

        TRY(bytes_add(work, (struct store_place){STORE_FILE_TREE, place},
                      is_used ? store->buffer : zero_block));
    }
    return part_finish(work);
}

static enum status sync_nothing(UNUSED void *argument, UNUSED enum store_file file)
{
    return STATUS_OK;
}

enum status store_increment_make(const struct store_increment *increment, uint64_t *ret_next_since,
                                 struct refusal *ret_refusal)
{
    const struct store_config config = {.files = {.read = increment->files.read,
                                                  .sync = sync_nothing,
                                                  .argument = increment->files.argument},
                                        .key = increment->key,
                                        .remembered = increment->state};
    OWN(store) struct store *store = NULL;
    struct increment_work *work;
    enum status status;
    uint64_t applied;

    TRY(store_open(&config, &store, &(struct disk_state){0}, ret_refusal));
    applied = store->head.history.sequence;
    work = calloc(1, sizeof *work);
    if (!work) {
        return STATUS_NO_MEMORY;
    }
    work->increment = increment;
    work->store = store;
    /* After the loss of a head, the tree may be older than that of the previous increment. */
    work->since = applied < increment->since ? 0 : increment->since;
    status = all_add(work);
    secret_wipe(work->plaintext, sizeof work->plaintext);
    free(work);
    /* Writes after the recorded state may yet be lost, and their numbers be used again. */
    *ret_next_since = store_state(store).sequence > increment->state.sequence ? 0 : applied;
    return status == STATUS_UNTRUSTED
               ? refuse(ret_refusal, REFUSAL_DISK_CHANGED, "a block is not as it was written")
               : status;
}
