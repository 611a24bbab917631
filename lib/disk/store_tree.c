#include "lib/disk/store_tree.h"

#include <stdlib.h>
#include <string.h>

enum {
    SLOTS = STORE_PAGE_SLOTS,
    LEVELS = STORE_TREE_LEVELS,
    TOP = LEVELS - 1,
    CACHE_SETS = 1021, /* a prime, so that strides spread */
    CACHE_WAYS = 4,
};
_Static_assert(UINT64_C(1) * STORE_LEAF_SLOTS * SLOTS * SLOTS * SLOTS * SLOTS >= STORE_BLOCK_COUNT,
               "the levels must reach every block");

struct page_name {
    unsigned level;
    uint64_t index; /* within its level */
};

struct cached_page {
    struct page_name name;
    struct digest digest;
    uint64_t replaced_by; /* the update that has written its successor, or UINT64_MAX */
    uint8_t bytes[STORE_BLOCK_SIZE];
};

struct store_tree {
    _Alignas(STORE_BLOCK_SIZE) uint8_t incoming[STORE_BLOCK_SIZE];
    /* The update's pages from the root down to one leaf, changed and not yet written. */
    uint8_t path_pages[LEVELS][STORE_BLOCK_SIZE];
    struct {
        bool is_open, second_place;
        uint64_t index;
    } path[LEVELS];
    uint64_t next_leaf; /* those below it the update has written or passed */
    struct store_reference root, next_root;
    const struct store_files *files;
    struct cached_page *cache[CACHE_SETS][CACHE_WAYS]; /* the latest of a set first */
    uint64_t update;                                   /* counts the switches */
    /* The leaf of the last seal that was asked for, until a page is read or written; else NULL. */
    const uint8_t *last_leaf;
    uint64_t last_leaf_index;
};

static const uint8_t empty_page[STORE_BLOCK_SIZE];

enum status store_tree_new(const struct store_files *files, const struct store_reference *root,
                           struct store_tree **ret_tree)
{
    struct store_tree *tree = aligned_alloc(STORE_BLOCK_SIZE, sizeof *tree);

    if (!tree) {
        return STATUS_NO_MEMORY;
    }
    memset(tree, 0, sizeof *tree);
    tree->files = files;
    tree->root = tree->next_root = *root;
    *ret_tree = tree;
    return STATUS_OK;
}

void store_tree_free(struct store_tree *tree)
{
    if (!tree) {
        return;
    }
    for (size_t set = 0; set < CACHE_SETS; set++) {
        for (size_t way = 0; way < CACHE_WAYS; way++) {
            free(tree->cache[set][way]);
        }
    }
    free(tree);
}

static struct page_name page_above(uint64_t block, unsigned level)
{
    struct page_name name = {level, block / STORE_LEAF_SLOTS};

    for (unsigned i = 0; i < level; i++) {
        name.index /= SLOTS;
    }
    return name;
}

static enum store_file page_file(struct page_name name)
{
    return name.level == 0 ? STORE_FILE_LEAVES : STORE_FILE_TREE;
}

/* In `tree` each page comes before those below it, so that the file of a small disk is short. */
static uint64_t page_offset(struct page_name name, bool second_place)
{
    uint64_t number = 0, subtree = 0;

    if (name.level == 0) {
        return (2 * name.index + second_place) * STORE_BLOCK_SIZE;
    }
    for (unsigned level = 1; level < TOP; level++) {
        subtree = subtree * SLOTS + 1;
        if (level >= name.level) {
            number += 1 + name.index % SLOTS * subtree;
            name.index /= SLOTS;
        }
    }
    return (STORE_HEAD_PLACES + 2 * number + second_place) * STORE_BLOCK_SIZE;
}

struct store_place store_tree_place(unsigned level, uint64_t index, bool second_place)
{
    const struct page_name name = {level, index};

    return (struct store_place){page_file(name),
                                page_offset(name, second_place) / STORE_BLOCK_SIZE};
}

enum status store_tree_read_page(const struct store_files *files, unsigned level, uint64_t index,
                                 const struct store_reference *reference, uint8_t *ret_page)
{
    const struct page_name name = {level, index};
    struct digest digest;

    TRY(files->read(files->argument, page_file(name), page_offset(name, reference->second_place),
                    ret_page, STORE_BLOCK_SIZE));
    digest = sha256((struct view){ret_page, STORE_BLOCK_SIZE});
    return digest_equal(&digest, &reference->digest) ? STATUS_OK : STATUS_UNTRUSTED;
}

static bool is_named(const struct cached_page *page, struct page_name name)
{
    return page && page->name.level == name.level && page->name.index == name.index;
}

static struct cached_page **cache_set(struct store_tree *tree, struct page_name name)
{
    return tree->cache[(name.index * LEVELS + name.level) % CACHE_SETS];
}

static void bring_to_front(struct cached_page **set, size_t way)
{
    struct cached_page *page = set[way];

    for (; way > 0; way--) {
        set[way] = set[way - 1];
    }
    set[0] = page;
}

/* NULL: the page has to be read. */
static const uint8_t *cache_find(struct store_tree *tree, struct page_name name,
                                 const struct digest *digest)
{
    struct cached_page **set = cache_set(tree, name);

    for (size_t way = 0; way < CACHE_WAYS; way++) {
        if (is_named(set[way], name) && digest_equal(&set[way]->digest, digest)) {
            bring_to_front(set, way);
            return set[0]->bytes;
        }
    }
    return digest_is_zero(digest) ? empty_page : NULL;
}

/* Readers need a page's old version until the switch. After that it is the first to be given up. */
static void cache_retire(struct store_tree *tree, struct page_name name)
{
    struct cached_page **set = cache_set(tree, name);

    for (size_t way = 0; way < CACHE_WAYS; way++) {
        if (is_named(set[way], name) && set[way]->replaced_by == UINT64_MAX) {
            set[way]->replaced_by = tree->update;
        }
    }
}

/* Without memory for it, the page is read again next time. */
static void cache_keep(struct store_tree *tree, struct page_name name, const struct digest *digest,
                       const uint8_t *bytes)
{
    struct cached_page **set = cache_set(tree, name);
    size_t way = 0;

    while (way < CACHE_WAYS - 1 && set[way] && set[way]->replaced_by >= tree->update) {
        way++;
    }
    tree->last_leaf = NULL;
    if (set[way] || (set[way] = malloc(sizeof **set))) {
        bring_to_front(set, way);
        set[0]->name = name;
        set[0]->digest = *digest;
        set[0]->replaced_by = UINT64_MAX;
        memcpy(set[0]->bytes, bytes, STORE_BLOCK_SIZE);
    }
}

/* *ret_page holds until the next page is loaded or written. */
static enum status page_load(struct store_tree *tree, struct page_name name,
                             const struct store_reference *reference, const uint8_t **ret_page)
{
    *ret_page = cache_find(tree, name, &reference->digest);
    if (*ret_page) {
        return STATUS_OK;
    }
    tree->last_leaf = NULL;
    TRY(store_tree_read_page(tree->files, name.level, name.index, reference, tree->incoming));
    cache_keep(tree, name, &reference->digest, tree->incoming);
    *ret_page = tree->incoming;
    return STATUS_OK;
}

static enum status leaf_find(struct store_tree *tree, uint64_t block,
                             struct store_reference *ret_reference)
{
    *ret_reference = tree->root;
    for (unsigned level = TOP; level > 0; level--) {
        const uint8_t *page;

        TRY(page_load(tree, page_above(block, level), ret_reference, &page));
        *ret_reference = store_page_reference(page, page_above(block, level - 1).index % SLOTS);
    }
    return STATUS_OK;
}

void store_tree_foresee(struct store_tree *tree, uint64_t block)
{
    const struct page_name name = page_above(block, 0);
    struct store_reference reference;

    if (leaf_find(tree, block, &reference) == STATUS_OK &&
        !cache_find(tree, name, &reference.digest)) {
        tree->files->foresee(tree->files->argument, STORE_FILE_LEAVES,
                             page_offset(name, reference.second_place), STORE_BLOCK_SIZE);
    }
}

enum status store_tree_get(struct store_tree *tree, uint64_t block, struct store_seal *ret_seal)
{
    const struct page_name name = page_above(block, 0);

    if (!tree->last_leaf || tree->last_leaf_index != name.index) {
        struct store_reference reference;
        const uint8_t *page;

        TRY(leaf_find(tree, block, &reference));
        TRY(page_load(tree, name, &reference, &page));
        tree->last_leaf = page;
        tree->last_leaf_index = name.index;
    }
    *ret_seal = store_page_seal(tree->last_leaf, block % STORE_LEAF_SLOTS);
    return ret_seal->place < STORE_PLACE_COUNT ? STATUS_OK : STATUS_UNTRUSTED;
}

static size_t first_used_slot(const uint8_t *page, size_t size)
{
    for (size_t slot = 0; slot < STORE_BLOCK_SIZE / size; slot++) {
        if (!view_is_zero((struct view){page + slot * size, size})) {
            return slot;
        }
    }
    return 0;
}

enum status store_tree_first(struct store_tree *tree, uint64_t *ret_block)
{
    struct store_reference reference = tree->root;
    uint64_t index = 0;

    for (unsigned level = LEVELS; level-- > 0;) {
        const uint8_t *page;
        size_t size = level == 0 ? STORE_SEAL_SIZE : STORE_REFERENCE_SIZE, slot;

        TRY(page_load(tree, (struct page_name){level, index}, &reference, &page));
        slot = first_used_slot(page, size);
        index = index * (STORE_BLOCK_SIZE / size) + slot;
        if (level > 0) {
            reference = store_page_reference(page, slot);
        }
    }
    *ret_block = index;
    return index < STORE_BLOCK_COUNT ? STATUS_OK : STATUS_UNTRUSTED;
}

/* Copies a page into the path, below its parent. */
static enum status path_enter(struct store_tree *tree, struct page_name name)
{
    struct store_reference reference =
        name.level == TOP
            ? tree->root
            : store_page_reference(tree->path_pages[name.level + 1], name.index % SLOTS);
    const uint8_t *page;

    TRY(page_load(tree, name, &reference, &page));
    memcpy(tree->path_pages[name.level], page, STORE_BLOCK_SIZE);
    tree->path[name.level].is_open = true;
    tree->path[name.level].index = name.index;
    tree->path[name.level].second_place = page != empty_page && !reference.second_place;
    return STATUS_OK;
}

/* Writes the path's lowest page, and tells its parent. */
static enum status path_leave(struct store_tree *tree, unsigned level)
{
    struct page_name name = {level, tree->path[level].index};
    const uint8_t *page = tree->path_pages[level];
    struct store_reference reference = {sha256((struct view){page, STORE_BLOCK_SIZE}),
                                        tree->path[level].second_place};

    TRY(tree->files->write(tree->files->argument, page_file(name),
                           page_offset(name, reference.second_place), page, STORE_BLOCK_SIZE));
    cache_retire(tree, name);
    cache_keep(tree, name, &reference.digest, page);
    if (level == TOP) {
        tree->next_root = reference;
    } else {
        store_page_set_reference(tree->path_pages[level + 1], name.index % SLOTS, &reference);
    }
    if (level == 0) {
        tree->next_leaf = name.index + 1;
    }
    tree->path[level].is_open = false;
    return STATUS_OK;
}

static enum status path_move(struct store_tree *tree, uint64_t block)
{
    for (unsigned level = 0; level < LEVELS; level++) {
        if (tree->path[level].is_open &&
            tree->path[level].index != page_above(block, level).index) {
            TRY(path_leave(tree, level));
        }
    }
    /* A page that was entered twice would be written over the place that is in force. */
    ASSERT(block / STORE_LEAF_SLOTS >= tree->next_leaf);
    for (unsigned level = LEVELS; level-- > 0;) {
        if (!tree->path[level].is_open) {
            TRY(path_enter(tree, page_above(block, level)));
        }
    }
    return STATUS_OK;
}

enum status store_tree_set(struct store_tree *tree, uint64_t block, const struct store_seal *seal)
{
    if (!tree->path[0].is_open || tree->path[0].index != page_above(block, 0).index) {
        TRY(path_move(tree, block));
    }
    store_page_set_seal(tree->path_pages[0], block % STORE_LEAF_SLOTS, seal);
    return STATUS_OK;
}

enum status store_tree_finish(struct store_tree *tree, struct store_reference *ret_root)
{
    for (unsigned level = 0; level < LEVELS; level++) {
        if (tree->path[level].is_open) {
            TRY(path_leave(tree, level));
        }
    }
    *ret_root = tree->next_root;
    return STATUS_OK;
}

void store_tree_switch(struct store_tree *tree)
{
    ASSERT(!tree->path[TOP].is_open);
    tree->root = tree->next_root;
    tree->next_leaf = 0;
    tree->last_leaf = NULL;
    tree->update++;
}
