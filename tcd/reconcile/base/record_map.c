#include "tcd/reconcile/base/record_map.h"

#include <stdlib.h>

struct record_map {
    struct record_map *next;
    struct reconcile_context *context;
    enum record_subject subject;
    size_t record_size;
    record_finalizer finalize;
    struct table table;
};

struct record_map *record_map_new(struct reconcile_context *context, enum record_subject subject,
                                  size_t record_size, record_finalizer finalize)
{
    struct record_map *map = malloc(sizeof *map);

    ASSERT(map);
    *map = (struct record_map){context->maps, context, subject, record_size, finalize, {0}};
    table_init(&map->table, sizeof(struct digest), 0);
    context->maps = map;
    return map;
}

void *record_map_find(const struct record_map *map, const struct digest *id)
{
    return table_find(&map->table, id);
}

void *record_map_get(struct record_map *map, const struct digest *id)
{
    struct digest *record = table_find(&map->table, id);

    if (!record) {
        record = calloc(1, map->record_size);
        ASSERT(record);
        *record = *id;
        table_insert(&map->table, record);
    }
    if (map->subject == RECORD_PER_VM) {
        schedule_visit(&map->context->schedule, id, map->context->now_ms);
    }
    return record;
}

void record_map_remove(struct record_map *map, const struct digest *id, enum status status)
{
    void *record = table_remove(&map->table, id);

    if (record && map->finalize) {
        map->finalize(record, status);
    }
    free(record);
}

void record_maps_forget(struct reconcile_context *context, enum record_subject subject,
                        const struct digest *id)
{
    for (struct record_map *map = context->maps; map; map = map->next) {
        if (map->subject == subject) {
            record_map_remove(map, id, STATUS_REFUSED);
        }
    }
}

void record_maps_clear(struct reconcile_context *context, enum status status)
{
    for (struct record_map *map = context->maps; map; map = map->next) {
        const struct digest *id;
        size_t cursor = 0;

        while ((id = table_next(&map->table, &cursor))) {
            record_map_remove(map, id, status);
        }
    }
}

void record_maps_free(struct reconcile_context *context)
{
    while (context->maps) {
        struct record_map *map = context->maps;

        context->maps = map->next;
        table_free(&map->table);
        free(map);
    }
}

size_t record_maps_count(const struct reconcile_context *context, enum record_subject subject)
{
    size_t count = 0;

    for (const struct record_map *map = context->maps; map; map = map->next) {
        count += map->subject == subject ? map->table.count : 0;
    }
    return count;
}
