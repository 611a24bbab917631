/*
 * Merkle trees of RFC 9162 (Certificate Transparency 2.0), section 2.1: the audit log, and the
 * batches of registration challenges that one TPM quote of the coordinator serves.
 */
#ifndef TCCP_BASE_MERKLE_H
#define TCCP_BASE_MERKLE_H

#include "lib/base/sha256.h"

/* Enough for 2^64 leaves. */
enum { MERKLE_DEPTH_MAX = 64 };

/* SHA-256(0x00 | leaf), section 2.1.1. */
struct digest merkle_leaf_hash(struct view leaf);
/* SHA-256(0x01 | left | right). */
struct digest merkle_node_hash(const struct digest *left, const struct digest *right);

/* A tree that only grows: the roots of its complete subtrees, largest first. All that appending
 * needs. */
struct merkle_frontier {
    uint64_t size; /* leaves */
    struct digest peaks[MERKLE_DEPTH_MAX];
};

/* The empty tree is all zeroes. */
void merkle_append(struct merkle_frontier *frontier, const struct digest *leaf_hash);
/* MTH of section 2.1.1; SHA-256 of the empty string for the empty tree. */
struct digest merkle_root(const struct merkle_frontier *frontier);
/* Peaks in use: the number of one bits in the size. */
unsigned merkle_peak_count(const struct merkle_frontier *frontier);

struct merkle_proof {
    unsigned count;
    struct digest nodes[MERKLE_DEPTH_MAX];
};

/* Root of a tree whose leaf hashes are all at hand; count > 0. */
struct digest merkle_root_of(const struct digest *leaf_hashes, size_t count);

/* All nodes of such a tree, for the inclusion proofs of many leaves: each takes as many steps as
 * the tree is deep. */
struct merkle_tree {
    size_t count;         /* leaves */
    struct digest *nodes; /* owned; the leaves, then each level above them */
};
/* count > 0. STATUS_NO_MEMORY. */
WARN_UNUSED enum status merkle_tree_make(const struct digest *leaf_hashes, size_t count,
                                         struct merkle_tree *ret_tree);
void merkle_tree_free(struct merkle_tree *tree);
DEFINE_OWN_VALUE(merkle_tree, merkle_tree_free)
/* index < count. */
void merkle_tree_prove(const struct merkle_tree *tree, size_t index,
                       struct merkle_proof *ret_proof);

/*
 * The root to which a leaf and its proof lead (section 2.1.3.2). False when the proof does not fit
 * the tree's shape; whether the root is the right one is for the caller to check.
 */
bool merkle_inclusion_root(const struct digest *leaf_hash, uint64_t index, uint64_t size,
                           const struct merkle_proof *proof, struct digest *ret_root);
bool merkle_inclusion_holds(const struct digest *leaf_hash, uint64_t index, uint64_t size,
                            const struct merkle_proof *proof, const struct digest *root);

#endif
