#include "tcd/reconcile/base/agenda.h"

#include <stdlib.h>

struct agenda_entry {
    struct digest id; /* key */
    size_t position;  /* in the heap */
};

struct agenda_slot {
    uint64_t due, sequence;
    struct agenda_entry *entry;
};

void agenda_init(struct agenda *agenda)
{
    *agenda = (struct agenda){0};
    TABLE_INIT(&agenda->entries, struct agenda_entry, id);
}

void agenda_clear(struct agenda *agenda)
{
    for (size_t i = 0; i < agenda->entries.count; i++) {
        free(agenda->heap[i].entry);
    }
    free(agenda->heap);
    table_free(&agenda->entries);
    agenda_init(agenda);
}

static bool precedes(struct agenda_slot one, struct agenda_slot other)
{
    return one.due != other.due ? one.due < other.due : one.sequence < other.sequence;
}

static void slot_put(struct agenda *agenda, size_t position, struct agenda_slot slot)
{
    agenda->heap[position] = slot;
    slot.entry->position = position;
}

/* Moves a hole up or down the binary heap until the slot fits into it. */
static void slot_sift(struct agenda *agenda, size_t hole, struct agenda_slot slot)
{
    const struct agenda_slot *heap = agenda->heap;
    const size_t count = agenda->entries.count;

    for (; hole > 0 && precedes(slot, heap[(hole - 1) / 2]); hole = (hole - 1) / 2) {
        slot_put(agenda, hole, heap[(hole - 1) / 2]);
    }
    for (size_t child = 2 * hole + 1; child < count; child = 2 * hole + 1) {
        child += child + 1 < count && precedes(heap[child + 1], heap[child]);
        if (!precedes(heap[child], slot)) {
            break;
        }
        slot_put(agenda, hole, heap[child]);
        hole = child;
    }
    slot_put(agenda, hole, slot);
}

static struct agenda_entry *entry_append(struct agenda *agenda, const struct digest *id)
{
    struct agenda_entry *entry = malloc(sizeof *entry);

    if (agenda->entries.count == agenda->capacity) {
        agenda->capacity = 2 * agenda->capacity + 1;
        agenda->heap = reallocarray(agenda->heap, agenda->capacity, sizeof *agenda->heap);
    }
    ASSERT(entry && agenda->heap);
    *entry = (struct agenda_entry){*id, agenda->entries.count};
    table_insert(&agenda->entries, entry);
    return entry;
}

void agenda_add(struct agenda *agenda, const struct digest *id, uint64_t due)
{
    struct agenda_entry *entry = table_find(&agenda->entries, id);

    if (due < (entry ? agenda->heap[entry->position].due : AGENDA_NEVER)) {
        entry = entry ?: entry_append(agenda, id);
        slot_sift(agenda, entry->position,
                  (struct agenda_slot){due, agenda->next_sequence++, entry});
    }
}

void agenda_remove(struct agenda *agenda, const struct digest *id)
{
    struct agenda_entry *entry = table_remove(&agenda->entries, id);

    if (entry && entry->position < agenda->entries.count) {
        slot_sift(agenda, entry->position, agenda->heap[agenda->entries.count]);
    }
    free(entry);
}

struct agenda_pass agenda_begin(const struct agenda *agenda, uint64_t now)
{
    return (struct agenda_pass){now, agenda->next_sequence};
}

bool agenda_pop(struct agenda *agenda, struct agenda_pass pass, struct digest *ret_id)
{
    if (agenda->entries.count == 0 || agenda->heap[0].due > pass.now ||
        agenda->heap[0].sequence >= pass.sequence) {
        return false;
    }
    *ret_id = agenda->heap[0].entry->id;
    agenda_remove(agenda, ret_id);
    return true;
}
