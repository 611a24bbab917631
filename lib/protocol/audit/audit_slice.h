/*
 * A slice: consecutive entries of the audit log, with the roots of the complete subtrees to their
 * left and right. It is the log's only kind of proof (docs/internals/audit.md). With one entry it
 * proves inclusion. With none it proves that the first `first` entries are a prefix of the log.
 *
 * Invariant: `size`, `first` and `count` fix the place of every hash. If a slice leads to a trusted
 * root of that size, then all its entries and hashes are authentic.
 */
#ifndef TCCP_PROTOCOL_AUDIT_SLICE_H
#define TCCP_PROTOCOL_AUDIT_SLICE_H

#include "lib/base/merkle.h"
#include "lib/protocol/audit/audit_entry.h"

enum {
    AUDIT_SLICE_COUNT_MAX = 256,
    AUDIT_SLICE_ENTRIES_SIZE_MAX = 512 * 1024,
    AUDIT_SLICE_SIZE_MAX = AUDIT_SLICE_ENTRIES_SIZE_MAX + 16 * 1024,
    AUDIT_HEIGHT_MAX = 48, /* A log has fewer than 2^48 entries. */
};

/* The views are borrowed. */
struct audit_slice {
    uint64_t size, first;
    size_t count;
    struct view entries[AUDIT_SLICE_COUNT_MAX];
    struct view left, right; /* The hashes that cover [0, first) and [first + count, size). */
    /* Each of `entries` is the hash of an entry. This is not packed: whoever has asked for hashes
     * sets it after parsing. */
    bool has_only_hashes;
};

/* STATUS_MALFORMED. The entries themselves are not parsed. */
WARN_UNUSED enum status audit_slice_parse(struct view bytes, struct audit_slice *ret_slice);
WARN_UNUSED enum status audit_slice_pack(const struct audit_slice *slice, struct bytes *ret_bytes);
/* Packs a slice of the same log that has only entries[index]. */
WARN_UNUSED enum status audit_slice_pack_entry(const struct audit_slice *slice, size_t index,
                                               struct bytes *ret_bytes);

/* The complete subtree of the 2^height entries before `end`. */
struct audit_node {
    uint64_t end;
    unsigned height;
};
/* Steps through the fewest subtrees that cover [node->end, end). Returns false at the end. */
bool audit_node_next(struct audit_node *node, uint64_t end);

/* Is told each node that becomes known, lower ones first. */
struct audit_visitor {
    void (*visit)(void *argument, struct audit_node node, const struct digest *hash);
    void *argument;
};
/* Appends a subtree whose width divides the frontier's size. The visitor may be NULL. */
void audit_frontier_append(struct merkle_frontier *frontier, unsigned height, struct digest hash,
                           const struct audit_visitor *visitor);

/* The hash of entries[number]. Zeroes, which never verify, for a hash of the wrong size. */
struct digest audit_slice_leaf(const struct audit_slice *slice, size_t number);
/* The root that the slice leads to. The visitor may be NULL. */
struct digest audit_slice_root(const struct audit_slice *slice,
                               const struct audit_visitor *visitor);
bool audit_slice_holds(const struct audit_slice *slice, uint64_t size, const struct digest *root);
/* The root that the log had before the slice's first entry. */
struct digest audit_slice_prefix_root(const struct audit_slice *slice);
/* Makes it a slice of the log as that was after the slice's first `count` entries. */
void audit_slice_cut(struct audit_slice *slice, size_t count);

#endif
