#include "lib/disk/store_changes.h"

#include "lib/base/arithmetic.h"
#include "lib/disk/store_log.h"
#include "lib/disk/store_tree.h"

#include <stdlib.h>

enum { TOP = STORE_TREE_LEVELS - 1 };

struct change_search {
    _Alignas(STORE_BLOCK_SIZE) uint8_t header[STORE_HEADER_BLOCKS_MAX * STORE_BLOCK_SIZE];
    /* The path from the root to a leaf, in each of the two trees. */
    uint8_t pages[STORE_TREE_LEVELS][STORE_BLOCK_SIZE];
    uint8_t newer_pages[STORE_TREE_LEVELS][STORE_BLOCK_SIZE];
    struct store_head heads[STORE_HEAD_PLACES]; /* the newer one first */
    const struct store_changes *changes;
};

static void change_search_free(struct change_search *search)
{
    free(search);
}
DEFINE_OWN_POINTER(change_search, change_search_free)
DEFINE_OWN_VALUE(store_log, store_log_free)

static enum status block_select(const struct change_search *search, struct store_place place)
{
    return search->changes->select(search->changes->argument, place.file, place.block);
}

static enum status leaf_select(const struct change_search *search, bool *has_changed)
{
    for (size_t slot = 0; slot < STORE_LEAF_SLOTS; slot++) {
        const struct store_seal seal = store_page_seal(search->pages[0], slot);

        if (seal.sequence <= search->changes->since) {
            continue;
        }
        *has_changed = true;
        if (seal.place >= STORE_PLACE_COUNT) {
            return STATUS_UNTRUSTED;
        }
        if (store_seal_has_data(&seal)) {
            TRY(block_select(search, (struct store_place){STORE_FILE_DATA, seal.place}));
        }
    }
    return STATUS_OK;
}

/* Selects the blocks that were written after `since`, and the pages above their seals. */
static enum status tree_select(struct change_search *search, unsigned level, uint64_t index,
                               struct store_reference reference, bool *has_changed)
{
    const struct store_place place = store_tree_place(level, index, reference.second_place);
    bool is_needed = false;

    if (digest_is_zero(&reference.digest)) {
        return STATUS_OK;
    }
    TRY(store_tree_read_page(&search->changes->files, level, index, &reference,
                             search->pages[level]));
    if (level == 0) {
        TRY(leaf_select(search, &is_needed));
    }
    for (size_t slot = 0; level > 0 && slot < STORE_PAGE_SLOTS; slot++) {
        TRY(tree_select(search, level - 1, index * STORE_PAGE_SLOTS + slot,
                        store_page_reference(search->pages[level], slot), &is_needed));
    }
    *has_changed |= is_needed;
    return is_needed ? block_select(search, place) : STATUS_OK;
}

/* Selects the older tree's pages that the newer one lacks. It needs none of their blocks: where the
 * two differ, the records after the older head hide them. */
static enum status older_pages_select(struct change_search *search, unsigned level, uint64_t index,
                                      struct store_reference older, struct store_reference newer)
{
    const struct store_place place = store_tree_place(level, index, older.second_place);

    if (digest_is_zero(&older.digest) ||
        (digest_equal(&older.digest, &newer.digest) && older.second_place == newer.second_place)) {
        return STATUS_OK;
    }
    TRY(store_tree_read_page(&search->changes->files, level, index, &older, search->pages[level]));
    if (level > 0) {
        TRY(store_tree_read_page(&search->changes->files, level, index, &newer,
                                 search->newer_pages[level]));
    }
    for (size_t slot = 0; level > 0 && slot < STORE_PAGE_SLOTS; slot++) {
        TRY(older_pages_select(search, level - 1, index * STORE_PAGE_SLOTS + slot,
                               store_page_reference(search->pages[level], slot),
                               store_page_reference(search->newer_pages[level], slot)));
    }
    return block_select(search, place);
}

/* Stale records may follow the last valid one. Selecting them does no harm. */
static enum status records_follow(struct change_search *search, struct store_log *log)
{
    while (store_log_has_room(log, (struct store_rings){.blocks = 1})) {
        struct store_record record;

        TRY(store_log_read(log, log->end.blocks, search->header, STORE_HEADER_BLOCKS_MAX));
        if (store_record_peek(&log->layout, &log->history, VIEW_OF_ARRAY(search->header),
                              &record) != STATUS_OK ||
            !store_log_has_room(log, store_log_need(&record))) {
            break;
        }
        store_log_add(log, &record);
    }
    return STATUS_OK;
}

/* Selects the records after the head and their chunks, and raises *sequence to their last write. */
static enum status log_select(struct change_search *search, const struct store_head *head,
                              uint64_t *sequence)
{
    OWN(store_log) struct store_log log = {0};

    TRY(store_log_init(&log, &search->changes->files, head));
    TRY(records_follow(search, &log));
    /* The block after the end is needed too, or an earlier increment could continue the log. */
    for (uint64_t position = log.start.blocks; position <= log.end.blocks; position++) {
        TRY(block_select(search, (struct store_place){STORE_FILE_LOG, position % log.size.blocks}));
    }
    for (uint64_t number = log.start.entries; number < log.end.entries; number++) {
        const struct store_version *version = &store_log_at(&log, number)->version;

        if (version->position == STORE_NO_POSITION && store_seal_has_data(&version->seal)) {
            TRY(block_select(search, (struct store_place){STORE_FILE_DATA, version->seal.place}));
        }
    }
    *sequence = max_u64(*sequence, log.history.sequence);
    return STATUS_OK;
}

static enum status heads_read(struct change_search *search, size_t *ret_count)
{
    const struct store_files *files = &search->changes->files;
    size_t count = 0;

    _Static_assert((int)STORE_HEAD_PLACES <= STORE_HEADER_BLOCKS_MAX, "the buffer holds both");
    TRY(files->read(files->argument, STORE_FILE_TREE, 0, search->header,
                    (size_t)STORE_HEAD_PLACES * STORE_BLOCK_SIZE));
    for (size_t place = 0; place < STORE_HEAD_PLACES; place++) {
        const struct view block = {search->header + place * STORE_BLOCK_SIZE, STORE_BLOCK_SIZE};

        TRY(block_select(search, (struct store_place){STORE_FILE_TREE, place}));
        count += store_head_peek(block, &search->heads[count]) == STATUS_OK &&
                 search->heads[count].number % STORE_HEAD_PLACES == place;
    }
    if (count == 2 && search->heads[0].number < search->heads[1].number) {
        const struct store_head older = search->heads[0];

        search->heads[0] = search->heads[1];
        search->heads[1] = older;
    }
    *ret_count = count;
    /* Files that were never written may hold a torn first head, and nothing else. */
    return count > 0 ||
                   view_is_zero((struct view){search->header + STORE_BLOCK_SIZE, STORE_BLOCK_SIZE})
               ? STATUS_OK
               : STATUS_UNTRUSTED;
}

enum status store_changes_find(const struct store_changes *changes, struct store_reach *ret_reach)
{
    OWN(change_search)
    struct change_search *search = aligned_alloc(STORE_BLOCK_SIZE, sizeof *search);
    const struct store_head *whole = NULL;
    size_t count;

    *ret_reach = (struct store_reach){0};
    if (!search) {
        return STATUS_NO_MEMORY;
    }
    search->changes = changes;
    TRY(heads_read(search, &count));
    for (const struct store_head *head = search->heads; head < search->heads + count; head++) {
        const enum status status = whole
                                       ? older_pages_select(search, TOP, 0, head->root, whole->root)
                                       : tree_select(search, TOP, 0, head->root, &(bool){false});

        /* A round overwrites the pages of the head that is not in force. */
        if (status != STATUS_UNTRUSTED) {
            TRY(status);
            TRY(log_select(search, head, &ret_reach->sequence));
            ret_reach->next_since = whole ? min_u64(whole->history.sequence, head->history.sequence)
                                          : head->history.sequence;
            whole = head;
        }
    }
    return whole || count == 0 ? STATUS_OK : STATUS_UNTRUSTED;
}
