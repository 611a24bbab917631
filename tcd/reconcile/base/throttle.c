#include "tcd/reconcile/base/throttle.h"

#include "tcd/reconcile/base/record_map.h"

struct throttle_record {
    struct digest vm;
    uint64_t last_ms[THROTTLE_COUNT];
};

void throttle_init(struct reconcile_context *context)
{
    context->throttles =
        record_map_new(context, RECORD_PER_VM, sizeof(struct throttle_record), NULL);
}

bool throttle_allows(struct reconcile_context *context, const struct vm *vm,
                     enum throttle_timer timer, uint64_t interval_ms)
{
    struct throttle_record *record = record_map_get(context->throttles, &vm->id);

    return context_is_due(context, &record->last_ms[timer], interval_ms);
}

void throttle_set(struct reconcile_context *context, const struct vm *vm, enum throttle_timer timer,
                  uint64_t last_ms)
{
    struct throttle_record *record = record_map_get(context->throttles, &vm->id);

    record->last_ms[timer] = last_ms;
}
