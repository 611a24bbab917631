#include "lib/profile/profile_format.h"

#include <stdlib.h>
#include <string.h>

#define FNV_PRIME UINT64_C(0x100000001b3)

struct view name_at(struct view names, uint64_t offset)
{
    struct reader rest = reader_from(names, offset);
    const size_t length_max =
        rest.left < KERNEL_NAME_LENGTH_MAX ? rest.left : KERNEL_NAME_LENGTH_MAX;

    return reader_view(&rest, rest.bad ? 0 : strnlen((const char *)rest.at, length_max));
}

uint64_t name_key(uint64_t key, struct view more)
{
    for (size_t i = 0; i < more.size; i++) {
        key = (key ^ more.data[i]) * FNV_PRIME;
    }
    return key;
}

size_t records_search(struct view table, size_t record_size, size_t key_size, uint64_t key)
{
    size_t low = 0, high = table.size / record_size;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const uint64_t high_half = field_at(table, middle * record_size);

        if ((key_size == 4
                 ? high_half
                 : fields_pair(high_half, field_at(table, middle * record_size + 4))) < key) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void records_spread(const uint8_t *from, size_t size, size_t record_size, size_t digit,
                           uint8_t *to)
{
    size_t places[256] = {0}, sum = 0;

    for (size_t at = digit; at < size; at += record_size) {
        places[from[at]] += record_size;
    }
    for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
        sum += places[i];
        places[i] = sum - places[i];
    }
    for (size_t at = 0; at < size; at += record_size) {
        memcpy(to + places[from[at + digit]], from + at, record_size);
        places[from[at + digit]] += record_size;
    }
}

/* A radix sort: qsort() promises neither to be stable nor to end soon, and takes longer. */
void records_sort(struct writer *table, size_t record_size, size_t key_size)
{
    uint8_t *other;

    if (table->status != STATUS_OK || table->size == 0) {
        return;
    }
    ASSERT(table->size % record_size == 0 && key_size % 2 == 0 && key_size <= record_size);
    other = malloc(table->size);
    if (!other) {
        table->status = STATUS_NO_MEMORY;
        return;
    }
    for (size_t digit = key_size; digit > 0; digit -= 2) {
        records_spread(table->data, table->size, record_size, digit - 1, other);
        records_spread(other, table->size, record_size, digit - 2, table->data);
    }
    free(other);
}
