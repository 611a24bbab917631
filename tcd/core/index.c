#include "tcd/core/index.h"

#include "tcd/core/state.h"

#include <stdlib.h>
#include <string.h>

enum { PLACE_FILES, PLACE_OWNER, PLACE_PEER, PLACE_COUNT };

struct indexed_disk {
    const struct disk *disk;     /* key */
    uint64_t nodes[PLACE_COUNT]; /* under which it is listed; 0: none */
};

struct indexed_node {
    uint64_t id;        /* key */
    struct table disks; /* of struct indexed_disk; never empty */
};

struct registry_index {
    struct table disks, nodes;
    struct record_change *changes; /* It grows to RECORD_CHANGE_COUNT_MAX, and is then a ring. */
    size_t change_capacity;
    uint64_t change_count;   /* including those that were overwritten */
    uint64_t known_revision; /* The ring has all changes after this one. */
};

static void disk_table_init(struct table *table)
{
    table_init(table, sizeof(const void *), offsetof(struct indexed_disk, disk));
}

struct registry_index *index_new(void)
{
    struct registry_index *index = state_alloc(1, sizeof *index);

    disk_table_init(&index->disks);
    TABLE_INIT(&index->nodes, struct indexed_node, id);
    return index;
}

void index_free(struct registry_index *index)
{
    struct indexed_node *node;
    struct indexed_disk *entry;

    for (size_t cursor = 0; (node = table_next(&index->nodes, &cursor));) {
        table_free(&node->disks);
        free(node);
    }
    for (size_t cursor = 0; (entry = table_next(&index->disks, &cursor));) {
        free(entry);
    }
    table_free(&index->nodes);
    table_free(&index->disks);
    free(index->changes);
    free(index);
}

/* --- by node --- */

static void node_list(struct registry_index *index, uint64_t id, struct indexed_disk *entry)
{
    struct indexed_node *node = table_find(&index->nodes, &id);

    if (!node) {
        node = state_alloc(1, sizeof *node);
        node->id = id;
        disk_table_init(&node->disks);
        table_insert(&index->nodes, node);
    }
    if (!table_find(&node->disks, &entry->disk)) {
        table_insert(&node->disks, entry);
    }
}

static void node_unlist(struct registry_index *index, uint64_t id, const struct indexed_disk *entry)
{
    struct indexed_node *node = table_find(&index->nodes, &id);

    if (node && table_remove(&node->disks, &entry->disk) && node->disks.count == 0) {
        table_free(&node->disks);
        free(table_remove(&index->nodes, &id));
    }
}

static bool is_among(const uint64_t nodes[PLACE_COUNT], uint64_t id)
{
    return id == nodes[PLACE_FILES] || id == nodes[PLACE_OWNER] || id == nodes[PLACE_PEER];
}

static void entry_move(struct registry_index *index, struct indexed_disk *entry,
                       const uint64_t nodes[PLACE_COUNT])
{
    for (unsigned i = 0; i < PLACE_COUNT; i++) {
        if (entry->nodes[i] != 0 && !is_among(nodes, entry->nodes[i])) {
            node_unlist(index, entry->nodes[i], entry);
        }
        if (nodes[i] != 0 && !is_among(entry->nodes, nodes[i])) {
            node_list(index, nodes[i], entry);
        }
    }
    memcpy(entry->nodes, nodes, sizeof entry->nodes);
}

static void disk_list(struct registry_index *index, const struct disk *disk)
{
    struct indexed_disk *entry = table_find(&index->disks, &disk);
    uint64_t nodes[PLACE_COUNT] = {[PLACE_FILES] = disk->node};

    if (!entry) {
        entry = state_alloc(1, sizeof *entry);
        entry->disk = disk;
        table_insert(&index->disks, entry);
    }
    if (!disk->is_data) {
        nodes[PLACE_OWNER] = disk->vm->owner.node;
        nodes[PLACE_PEER] = disk->vm->peer.node;
    }
    entry_move(index, entry, nodes);
}

const struct disk *registry_node_disk_next(const struct registry *registry, uint64_t node,
                                           size_t *cursor)
{
    const struct indexed_node *listed = table_find(&registry->index->nodes, &node);
    const struct indexed_disk *entry = listed ? table_next(&listed->disks, cursor) : NULL;

    return entry ? entry->disk : NULL;
}

const struct vm *registry_node_vm_next(const struct registry *registry, uint64_t node,
                                       size_t *cursor)
{
    const struct disk *disk;

    while ((disk = registry_node_disk_next(registry, node, cursor))) {
        if (!disk->is_data && (disk->vm->owner.node == node || disk->vm->peer.node == node)) {
            return disk->vm;
        }
    }
    return NULL;
}

/* --- by id --- */

bool registry_disk_seek(const struct registry *registry, struct view id, size_t *ret_cursor)
{
    return id.size == SHA256_SIZE && table_seek(&registry->disks, id.data, ret_cursor);
}

bool registry_vm_seek(const struct registry *registry, struct view id, size_t *ret_cursor)
{
    return id.size == SHA256_SIZE && table_seek(&registry->vms, id.data, ret_cursor);
}

bool registry_second_disk_seek(const struct registry *registry, struct view id, size_t *ret_cursor)
{
    return id.size == SHA256_SIZE && table_seek(&registry->second_disks, id.data, ret_cursor);
}

/* --- by revision --- */

static struct record_change *change_at(const struct registry_index *index, uint64_t number)
{
    return &index->changes[number % RECORD_CHANGE_COUNT_MAX];
}

static void change_add(struct registry *registry, struct record_change change)
{
    struct registry_index *index = registry->index;

    if (index->change_count >= RECORD_CHANGE_COUNT_MAX) {
        const uint64_t overwritten = change_at(index, index->change_count)->revision;

        if (index->known_revision < overwritten) {
            index->known_revision = overwritten;
        }
    } else if (index->change_count == index->change_capacity) {
        index->change_capacity = index->change_capacity ? 2 * index->change_capacity : 1;
        index->changes = realloc(index->changes, index->change_capacity * sizeof change);
        ASSERT(index->changes);
    }
    change.revision = registry->revision + 1;
    *change_at(index, index->change_count++) = change;
}

bool registry_changes_since(const struct registry *registry, uint64_t revision,
                            uint64_t *ret_cursor)
{
    const struct registry_index *index = registry->index;
    uint64_t first = index->change_count;

    if (revision < index->known_revision) {
        return false;
    }
    while (first > 0 && index->change_count - first < RECORD_CHANGE_COUNT_MAX &&
           change_at(index, first - 1)->revision > revision) {
        first--;
    }
    *ret_cursor = first;
    return true;
}

const struct record_change *registry_change_next(const struct registry *registry, uint64_t *cursor)
{
    return *cursor < registry->index->change_count ? change_at(registry->index, (*cursor)++) : NULL;
}

/* --- following the records --- */

void index_restore(struct registry *registry)
{
    const struct disk *disk;

    for (size_t cursor = 0; (disk = table_next(&registry->disks, &cursor));) {
        disk_list(registry->index, disk);
    }
    registry->index->known_revision = registry->revision;
}

void index_touch_perimeter(struct registry *registry)
{
    registry->index->known_revision = registry->revision + 1;
}

void index_touch_node(struct registry *registry, const struct node *node)
{
    change_add(registry, (struct record_change){.node = node->id});
}

void index_touch_disk(struct registry *registry, const struct disk *disk)
{
    disk_list(registry->index, disk);
    change_add(registry, (struct record_change){.disk = disk->id});
}

void index_remove_disk(struct registry *registry, const struct disk *disk)
{
    struct indexed_disk *entry = table_remove(&registry->index->disks, &disk);

    ASSERT(entry);
    entry_move(registry->index, entry, (const uint64_t[PLACE_COUNT]){0});
    free(entry);
    change_add(registry, (struct record_change){.disk = disk->id});
}
