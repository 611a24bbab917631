#include "tcd/reconcile/host/placer.h"

#include <stdlib.h>

struct reservation {
    struct digest vm; /* key */
    struct reserved_node *node;
    uint64_t memory_size, disk_size;
};

/* The sum of a node's reservations. */
struct reserved_node {
    uint64_t id; /* key */
    uint64_t memory_size, disk_size;
};

struct placer {
    struct reconcile_context *context;
    struct table reservations, nodes;
};

struct placer *placer_new(struct reconcile_context *context)
{
    struct placer *placer = context_allocate(context, sizeof *placer);

    *placer = (struct placer){.context = context};
    TABLE_INIT(&placer->reservations, struct reservation, vm);
    TABLE_INIT(&placer->nodes, struct reserved_node, id);
    return placer;
}

static void records_free(struct table *table)
{
    void *record;

    for (size_t cursor = 0; (record = table_next(table, &cursor));) {
        free(record);
    }
    table_free(table);
}

void placer_clear(struct placer *placer)
{
    records_free(&placer->reservations);
    records_free(&placer->nodes);
}

static struct node_outlook outlook_of(const void *argument, const struct node *node)
{
    const struct placer *placer = argument;
    const struct reserved_node *reserved = table_find(&placer->nodes, &node->id);
    const struct storage_space space =
        node_link_space(&placer->context->nodes, node->registration.id);

    return (struct node_outlook){.memory_reserved = reserved ? reserved->memory_size : 0,
                                 .disk_reserved = reserved ? reserved->disk_size : 0,
                                 .space = space.directories[STORAGE_LOCAL]};
}

struct placement_demand placer_inform(const struct placer *placer, struct placement_demand demand)
{
    demand.outlook = outlook_of;
    demand.outlook_argument = placer;
    return demand;
}

const struct node *placer_improve(const struct placer *placer, struct placement_demand demand,
                                  const struct node *picked)
{
    const struct placement_demand informed = placer_inform(placer, demand);
    const uint64_t last = demand.vm->owner.node;

    if (picked->id == last && !directory_space_is_full(outlook_of(placer, picked).space)) {
        return picked;
    }
    return placement_pick(context_registry(placer->context), &informed, last) ?: picked;
}

void placer_reserve(struct placer *placer, const struct digest *vm, const struct node *node,
                    const struct placement_demand *demand)
{
    struct reservation *reservation = malloc(sizeof *reservation);
    struct reserved_node *reserved;

    placer_release(placer, vm);
    reserved = table_find(&placer->nodes, &node->id);
    if (!reserved) {
        reserved = calloc(1, sizeof *reserved);
        ASSERT(reserved);
        reserved->id = node->id;
        table_insert(&placer->nodes, reserved);
    }
    ASSERT(reservation);
    *reservation = (struct reservation){*vm, reserved, demand->memory_size,
                                        placement_space_needed(node, demand)};
    table_insert(&placer->reservations, reservation);
    reserved->memory_size += reservation->memory_size;
    reserved->disk_size += reservation->disk_size;
}

void placer_release(struct placer *placer, const struct digest *vm)
{
    struct reservation *reservation = table_remove(&placer->reservations, vm);

    if (reservation) {
        reservation->node->memory_size -= reservation->memory_size;
        reservation->node->disk_size -= reservation->disk_size;
        free(reservation);
    }
}
