#include "tcd/audit/audit_tail.h"

#include <sys/param.h>

/* The distance between two proofs is this fraction of their distance from the end. */
enum { PROOF_DENSITY = 16 };

struct tail {
    struct audit_store *store;
    struct audit_tree tree;
    struct writer *output;
    size_t room;
};

static void range_write(struct tail *tail, uint64_t first, uint64_t end)
{
    do {
        OWN(bytes) struct bytes slice = {0};
        uint64_t next = end;

        if (audit_store_read(tail->store, &tail->tree, first, end, &slice, &next) == STATUS_OK &&
            sizeof(uint32_t) + slice.size <= tail->room) {
            writer_sized32(tail->output, bytes_view(&slice));
            tail->room -= sizeof(uint32_t) + slice.size;
        }
        first = next;
    } while (first < end);
}

/* The proofs and then the newest entries go first, because large entries may use up the room. */
void audit_tail_write(struct audit_store *store, struct writer *output)
{
    struct tail tail = {store, audit_store_tree(store), output, AUDIT_TAIL_SIZE_MAX};
    const uint64_t size = tail.tree.size;

    for (uint64_t at = size; at > 0;) {
        at -= MIN(at, (size - at) / PROOF_DENSITY + 1);
        range_write(&tail, at, at);
    }
    for (uint64_t end = size; end > 0 && size - end < AUDIT_TAIL_ENTRY_COUNT;) {
        const uint64_t first = end - MIN(end, AUDIT_SLICE_COUNT_MAX);

        range_write(&tail, first, end);
        end = first;
    }
}

enum status audit_tail_restore(struct view tail, const struct merkle_frontier *frontier,
                               const char *directory)
{
    OWN(audit_store) struct audit_store *store = NULL;
    struct reader reader = reader_of(tail);
    struct audit_slice slice;
    struct audit_tree tree;

    TRY(audit_store_open(directory, &store));
    TRY(audit_store_restore(store, frontier));
    tree = audit_store_tree(store);
    while (reader.left > 0) {
        TRY(audit_slice_parse(reader_sized32(&reader, AUDIT_SLICE_SIZE_MAX), &slice));
        TRY(audit_store_put(store, &tree, &slice));
    }
    return audit_store_sync(store);
}
