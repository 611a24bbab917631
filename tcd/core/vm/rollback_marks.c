#include "tcd/core/vm/rollback_marks.h"

#include "lib/base/arithmetic.h"
#include "lib/perimeter/era.h"
#include "tcd/core/codec/level.h"

/* A handover begins an era too, but leaves `lost` alone, because it loses nothing. */
static uint64_t present_mark(const struct registry *registry)
{
    const struct perimeter *perimeter = registry_perimeter(registry);

    return era_floor(perimeter->lost.end_era) + perimeter->rollback_suspected_s;
}

uint64_t rollback_suspected_s(const struct registry *registry, const struct disk *disk)
{
    const struct perimeter *perimeter = registry_perimeter(registry);

    if (disk->marks.made >= present_mark(registry)) {
        return 0;
    }
    /* The operator may set the date, and 0 would mean that nothing has happened. */
    return max_u64(max_u64(perimeter->rollback_suspected_s, perimeter->lost.since_s), 1);
}

void rollback_mark_new(const struct registry *registry, struct disk *disk)
{
    if (registry_level(registry) >= LEVEL_ROLLBACK_MARKS) {
        disk->marks.made = disk->marks.accepted = present_mark(registry);
    }
}

void rollback_mark_attached(struct vm *vm, const struct disk *disk)
{
    vm->disk.marks.made = min_u64(vm->disk.marks.made, disk->marks.made);
}
