#include "tcd/reconcile/base/throttle.h"

#include "tcd/reconcile/base/record_map.h"

#include <stdlib.h>

struct throttle_record {
    struct digest vm;
    uint64_t last_ms[THROTTLE_COUNT];
};

struct throttle {
    struct reconcile_context *context;
    struct record_map *records;
};

struct throttle *throttle_new(struct reconcile_context *context)
{
    struct throttle *throttle = malloc(sizeof *throttle);

    ASSERT(throttle);
    *throttle = (struct throttle){.context = context};
    throttle->records =
        record_map_new(context, RECORD_PER_VM, sizeof(struct throttle_record), NULL);
    return throttle;
}

bool throttle_allows(struct throttle *throttle, const struct vm *vm, enum throttle_timer timer,
                     uint64_t interval_ms)
{
    struct throttle_record *record = record_map_get(throttle->records, &vm->id);

    return context_is_due(throttle->context, &record->last_ms[timer], interval_ms);
}

void throttle_set(struct throttle *throttle, const struct vm *vm, enum throttle_timer timer,
                  uint64_t last_ms)
{
    struct throttle_record *record = record_map_get(throttle->records, &vm->id);

    record->last_ms[timer] = last_ms;
}
