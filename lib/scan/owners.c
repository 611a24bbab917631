#include "lib/scan/owners.h"

#include <stdlib.h>

enum { OWNED_SIZE_MAX = 1 << 30 };

bool owners_add(struct owners *owners, uint64_t begin, uint64_t size, struct owner owner)
{
    const uint64_t mask = KERNEL_PAGE_SIZE - 1;

    if (begin == 0 || size == 0) {
        return true;
    }
    if (owners->count == OWNER_COUNT_MAX || size > OWNED_SIZE_MAX) {
        return false;
    }
    owner.range = (struct kernel_range){begin & ~mask, (begin + size + mask) & ~mask};
    owners->items[owners->count++] = owner;
    return true;
}

static int by_begin(const void *left, const void *right)
{
    const struct owner *one = left, *other = right;

    return (one->range.begin > other->range.begin) - (one->range.begin < other->range.begin);
}

void owners_sort(struct owners *owners)
{
    qsort(owners->items, owners->count, sizeof *owners->items, by_begin);
    owners->sorted_count = owners->count;
}

const struct owner *owners_find(const struct owners *owners, uint64_t address)
{
    size_t low = 0, high = owners->sorted_count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (owners->items[middle].range.begin <= address) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 && address < owners->items[low - 1].range.end ? &owners->items[low - 1] : NULL;
}
