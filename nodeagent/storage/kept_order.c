#include "nodeagent/storage/kept_order.h"

#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

static int compare_ages(const struct kept_candidate *one, const struct kept_candidate *other)
{
    if (one->since_s != other->since_s) {
        return one->since_s < other->since_s ? -1 : 1;
    }
    return (one->index > other->index) - (one->index < other->index);
}

static int by_customer_newest_first(const void *left, const void *right)
{
    const struct kept_candidate *one = left, *other = right;
    const int order = memcmp(one->customer.bytes, other->customer.bytes, SHA256_SIZE);

    return order != 0 ? order : compare_ages(other, one);
}

static int by_most_held_then_oldest(const void *left, const void *right)
{
    const struct kept_candidate *one = left, *other = right;

    if (one->held_size != other->held_size) {
        return one->held_size > other->held_size ? -1 : 1;
    }
    return compare_ages(one, other);
}

void kept_order_sort(struct kept_candidate *candidates, size_t count)
{
    uint64_t held_size = 0;

    if (count == 0) {
        return;
    }
    qsort(candidates, count, sizeof *candidates, by_customer_newest_first);
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && !digest_equal(&candidates[i].customer, &candidates[i - 1].customer)) {
            held_size = 0;
        }
        if (ckd_add(&held_size, held_size, candidates[i].size)) {
            held_size = UINT64_MAX;
        }
        candidates[i].held_size = held_size;
    }
    qsort(candidates, count, sizeof *candidates, by_most_held_then_oldest);
}
