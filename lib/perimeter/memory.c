#include "lib/perimeter/memory.h"

#include <inttypes.h>

enum status perimeter_memory_check(const struct perimeter_memory *memory,
                                   const struct perimeter_memory *shown,
                                   struct refusal *ret_refusal)
{
    if (shown->succession < memory->succession) {
        return refuse(ret_refusal, REFUSAL_OLD_SUCCESSION,
                      "keys of succession %" PRIu64 " are shown; %" PRIu64 " was seen before",
                      shown->succession, memory->succession);
    }
    if (shown->epoch < memory->epoch) {
        return refuse(ret_refusal, REFUSAL_OLD_EPOCH,
                      "epoch %" PRIu64 " is shown; %" PRIu64 " was seen before", shown->epoch,
                      memory->epoch);
    }
    if (shown->manifest_version && shown->manifest_version < memory->manifest_version) {
        return refuse(ret_refusal, REFUSAL_OLD_VERSION,
                      "manifest version %" PRIu64 " is shown; %" PRIu64 " was seen before",
                      shown->manifest_version, memory->manifest_version);
    }
    return STATUS_OK;
}

static bool raise(uint64_t *number, uint64_t shown)
{
    if (shown <= *number) {
        return false;
    }
    *number = shown;
    return true;
}

bool perimeter_memory_raise(struct perimeter_memory *memory, const struct perimeter_memory *shown)
{
    bool raised = raise(&memory->succession, shown->succession);

    raised |= raise(&memory->epoch, shown->epoch);
    raised |= raise(&memory->manifest_version, shown->manifest_version);
    if (shown->chain.number > memory->chain.number) {
        memory->chain = shown->chain;
        raised = true;
    }
    return raised;
}
