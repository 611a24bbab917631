#include "lib/base/merkle.h"

struct digest merkle_leaf_hash(struct view leaf)
{
    static const uint8_t prefix = 0x00;

    return sha256_two((struct view){&prefix, 1}, leaf);
}

struct digest merkle_node_hash(const struct digest *left, const struct digest *right)
{
    static const uint8_t prefix = 0x01;

    return sha256_list((struct view[]){{&prefix, 1}, digest_view(left), digest_view(right)}, 3);
}

unsigned merkle_peak_count(const struct merkle_frontier *frontier)
{
    return (unsigned)__builtin_popcountll(frontier->size);
}

struct digest merkle_root(const struct merkle_frontier *frontier)
{
    unsigned count = merkle_peak_count(frontier);
    struct digest root;

    if (count == 0) {
        return sha256((struct view){0});
    }
    root = frontier->peaks[--count];
    while (count > 0) {
        root = merkle_node_hash(&frontier->peaks[--count], &root);
    }
    return root;
}

bool merkle_inclusion_root(const struct digest *leaf_hash, uint64_t index, uint64_t size,
                           const struct merkle_proof *proof, struct digest *ret_root)
{
    struct digest hash = *leaf_hash;
    uint64_t node = index, last = size - 1;

    if (index >= size || proof->count > MERKLE_DEPTH_MAX) {
        return false;
    }
    for (unsigned i = 0; i < proof->count; i++) {
        if (last == 0) {
            return false;
        }
        if ((node & 1) || node == last) {
            hash = merkle_node_hash(&proof->nodes[i], &hash);
            while (!(node & 1) && node != 0) {
                node >>= 1;
                last >>= 1;
            }
        } else {
            hash = merkle_node_hash(&hash, &proof->nodes[i]);
        }
        node >>= 1;
        last >>= 1;
    }
    *ret_root = hash;
    return last == 0;
}

bool merkle_inclusion_holds(const struct digest *leaf_hash, uint64_t index, uint64_t size,
                            const struct merkle_proof *proof, const struct digest *root)
{
    struct digest reached;

    return merkle_inclusion_root(leaf_hash, index, size, proof, &reached) &&
           digest_equal(&reached, root);
}
