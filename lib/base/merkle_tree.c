/* The functions of merkle.h that build trees. A verifier needs none of them. */
#include "lib/base/merkle.h"

#include <stdlib.h>
#include <string.h>

void merkle_append(struct merkle_frontier *frontier, const struct digest *leaf_hash)
{
    unsigned count = merkle_peak_count(frontier);
    struct digest hash = *leaf_hash;

    /* As in binary addition: each trailing one bit of the size is a complete subtree that the carry
     * swallows. */
    for (uint64_t size = frontier->size; size & 1; size >>= 1) {
        hash = merkle_node_hash(&frontier->peaks[--count], &hash);
    }
    frontier->peaks[count] = hash;
    frontier->size++;
}

struct digest merkle_root_of(const struct digest *leaf_hashes, size_t count)
{
    struct merkle_frontier frontier = {0};

    ASSERT(count > 0);
    for (size_t i = 0; i < count; i++) {
        merkle_append(&frontier, &leaf_hashes[i]);
    }
    return merkle_root(&frontier);
}

enum status merkle_tree_make(const struct digest *leaf_hashes, size_t count,
                             struct merkle_tree *ret_tree)
{
    /* Half as many nodes on each level, rounded up. */
    struct digest *nodes = reallocarray(NULL, 2 * count + MERKLE_DEPTH_MAX, sizeof *nodes);
    struct digest *level = nodes;

    ASSERT(count > 0);
    if (!nodes) {
        return STATUS_NO_MEMORY;
    }
    memcpy(nodes, leaf_hashes, count * sizeof *nodes);
    for (size_t left = count; left > 1; left = (left + 1) / 2) {
        struct digest *above = level + left;

        /* The last one of an odd level stands for itself above. */
        for (size_t i = 0; i < left; i += 2) {
            above[i / 2] = i + 1 < left ? merkle_node_hash(&level[i], &level[i + 1]) : level[i];
        }
        level = above;
    }
    *ret_tree = (struct merkle_tree){count, nodes};
    return STATUS_OK;
}

void merkle_tree_free(struct merkle_tree *tree)
{
    free(tree->nodes);
    *tree = (struct merkle_tree){0};
}

void merkle_tree_prove(const struct merkle_tree *tree, size_t index, struct merkle_proof *ret_proof)
{
    const struct digest *level = tree->nodes;

    ASSERT(index < tree->count);
    ret_proof->count = 0;
    for (size_t left = tree->count; left > 1; left = (left + 1) / 2) {
        if ((index ^ 1) < left) {
            ret_proof->nodes[ret_proof->count++] = level[index ^ 1];
        }
        level += left;
        index /= 2;
    }
}
