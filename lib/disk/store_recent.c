#include "lib/disk/store_recent.h"

#include <stdlib.h>
#include <string.h>

/* Short writes bring under a quarter of the entries before a round, and far fewer during it. */
static uint64_t ring_blocks(const struct store_log *log)
{
    return log->size.entries / 3;
}

static uint8_t *block_of(const struct store_recent *recent, const struct store_log *log,
                         uint64_t entry)
{
    return recent->blocks + entry % ring_blocks(log) * STORE_BLOCK_SIZE;
}

void store_recent_free(struct store_recent *recent)
{
    free(TAKE(recent->blocks));
}

/* Without memory for them, the blocks are read. */
void store_recent_add(struct store_recent *recent, const struct store_log *log,
                      const struct store_record *record, const uint8_t *logged)
{
    uint64_t first = log->end.entries - record->block_count;

    if (!recent->blocks) {
        recent->blocks = malloc(ring_blocks(log) * STORE_BLOCK_SIZE);
        recent->first_entry = first;
    }
    for (size_t i = 0; recent->blocks && i < record->block_count; i++) {
        if (!store_record_places(record, i)) {
            memcpy(block_of(recent, log, first + i), logged, STORE_BLOCK_SIZE);
            logged += STORE_BLOCK_SIZE;
        }
    }
}

const uint8_t *store_recent_find(const struct store_recent *recent, const struct store_log *log,
                                 uint64_t entry)
{
    if (!recent->blocks || entry < recent->first_entry ||
        log->end.entries - entry > ring_blocks(log)) {
        return NULL;
    }
    return block_of(recent, log, entry);
}
