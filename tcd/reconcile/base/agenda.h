/* A priority queue of ids, each of which is in it at most once. Ids that are due at the same time
 * come in the order in which they were added. Running out of memory aborts. */
#ifndef TCCP_TCD_AGENDA_H
#define TCCP_TCD_AGENDA_H

#include "lib/base/sha256.h"
#include "lib/base/table.h"

#define AGENDA_NEVER UINT64_MAX

struct agenda {
    struct table entries;
    struct agenda_slot *heap;
    size_t capacity;
    uint64_t next_sequence;
};

/* One pass over what is due. It ends at the first id that was added after it began. */
struct agenda_pass {
    uint64_t now, sequence;
};

void agenda_init(struct agenda *agenda);
/* Frees all memory. The agenda can be used again. */
void agenda_clear(struct agenda *agenda);
/* Does nothing if the id is due by then anyway, or for AGENDA_NEVER. */
void agenda_add(struct agenda *agenda, const struct digest *id, uint64_t due);
void agenda_remove(struct agenda *agenda, const struct digest *id);

struct agenda_pass agenda_begin(const struct agenda *agenda, uint64_t now);
/* Removes the id that is due first. Returns false at the end of the pass. */
bool agenda_pop(struct agenda *agenda, struct agenda_pass pass, struct digest *ret_id);

#endif
