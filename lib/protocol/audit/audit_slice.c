#include "lib/protocol/audit/audit_slice.h"

bool audit_node_next(struct audit_node *node, uint64_t end)
{
    if (node->end >= end) {
        return false;
    }
    node->height = 63 - (unsigned)__builtin_clzll(end - node->end);
    if (node->end != 0 && (unsigned)__builtin_ctzll(node->end) < node->height) {
        node->height = (unsigned)__builtin_ctzll(node->end);
    }
    node->end += UINT64_C(1) << node->height;
    return true;
}

static struct view read_hashes(struct reader *reader, uint64_t first, uint64_t end)
{
    size_t count = 0;

    for (struct audit_node node = {.end = first}; audit_node_next(&node, end);) {
        count++;
    }
    return reader_view(reader, count * SHA256_SIZE);
}

enum status audit_slice_parse(struct view bytes, struct audit_slice *ret_slice)
{
    struct reader reader = reader_of(bytes);

    ret_slice->has_only_hashes = false;
    ret_slice->size = reader_u64(&reader);
    ret_slice->first = reader_u64(&reader);
    ret_slice->count = reader_u32(&reader);
    if (bytes.size > AUDIT_SLICE_SIZE_MAX || ret_slice->size >> AUDIT_HEIGHT_MAX != 0 ||
        ret_slice->first > ret_slice->size || ret_slice->count > AUDIT_SLICE_COUNT_MAX ||
        ret_slice->count > ret_slice->size - ret_slice->first) {
        return STATUS_MALFORMED;
    }
    ret_slice->left = read_hashes(&reader, 0, ret_slice->first);
    for (size_t i = 0; i < ret_slice->count; i++) {
        ret_slice->entries[i] = reader_sized32(&reader, AUDIT_ENTRY_SIZE_MAX);
    }
    ret_slice->right = read_hashes(&reader, ret_slice->first + ret_slice->count, ret_slice->size);
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

enum status audit_slice_pack(const struct audit_slice *slice, struct bytes *ret_bytes)
{
    struct writer writer = writer_new(AUDIT_SLICE_SIZE_MAX);

    writer_u64(&writer, slice->size);
    writer_u64(&writer, slice->first);
    writer_u32(&writer, (uint32_t)slice->count);
    writer_view(&writer, slice->left);
    for (size_t i = 0; i < slice->count; i++) {
        writer_sized32(&writer, slice->entries[i]);
    }
    writer_view(&writer, slice->right);
    return writer_take(&writer, ret_bytes);
}

void audit_frontier_append(struct merkle_frontier *frontier, unsigned height, struct digest hash,
                           const struct audit_visitor *visitor)
{
    struct audit_node node = {frontier->size + (UINT64_C(1) << height), height};
    unsigned count = merkle_peak_count(frontier);

    for (;; node.height++) {
        if (visitor) {
            visitor->visit(visitor->argument, node, &hash);
        }
        if ((frontier->size >> node.height & 1) == 0) {
            break;
        }
        hash = merkle_node_hash(&frontier->peaks[--count], &hash);
    }
    frontier->peaks[count] = hash;
    frontier->size = node.end;
}

static void append_hashes(struct merkle_frontier *frontier, struct view hashes, uint64_t end,
                          const struct audit_visitor *visitor)
{
    struct reader reader = reader_of(hashes);

    for (struct audit_node node = {.end = frontier->size}; audit_node_next(&node, end);) {
        struct digest hash;

        reader_copy(&reader, hash.bytes, SHA256_SIZE);
        audit_frontier_append(frontier, node.height, hash, visitor);
    }
}

struct digest audit_slice_leaf(const struct audit_slice *slice, size_t number)
{
    struct digest hash;

    if (!slice->has_only_hashes) {
        return merkle_leaf_hash(slice->entries[number]);
    }
    return digest_of_view(slice->entries[number], &hash) == STATUS_OK ? hash : (struct digest){{0}};
}

struct digest audit_slice_root(const struct audit_slice *slice, const struct audit_visitor *visitor)
{
    struct merkle_frontier frontier = {0};

    append_hashes(&frontier, slice->left, slice->first, visitor);
    for (size_t i = 0; i < slice->count; i++) {
        audit_frontier_append(&frontier, 0, audit_slice_leaf(slice, i), visitor);
    }
    append_hashes(&frontier, slice->right, slice->size, visitor);
    return merkle_root(&frontier);
}

/* The subtrees on both sides of one entry, in the order in which they become known. */
struct neighbors {
    size_t count, found;
    struct audit_node nodes[3 * AUDIT_HEIGHT_MAX];
    struct digest hashes[3 * AUDIT_HEIGHT_MAX];
};

static struct view neighbors_expect(struct neighbors *neighbors, uint64_t first, uint64_t end)
{
    const size_t before = neighbors->count;

    for (struct audit_node node = {.end = first}; audit_node_next(&node, end);) {
        neighbors->nodes[neighbors->count++] = node;
    }
    return (struct view){(const uint8_t *)&neighbors->hashes[before],
                         (neighbors->count - before) * SHA256_SIZE};
}

static void neighbors_visit(void *argument, struct audit_node node, const struct digest *hash)
{
    struct neighbors *neighbors = argument;
    const struct audit_node *next = &neighbors->nodes[neighbors->found];

    if (neighbors->found < neighbors->count && node.end == next->end &&
        node.height == next->height) {
        neighbors->hashes[neighbors->found++] = *hash;
    }
}

enum status audit_slice_pack_entry(const struct audit_slice *slice, size_t index,
                                   struct bytes *ret_bytes)
{
    struct audit_slice single = {.size = slice->size, .first = slice->first + index, .count = 1};
    struct neighbors neighbors = {0};

    ASSERT(index < slice->count);
    single.entries[0] = slice->entries[index];
    single.left = neighbors_expect(&neighbors, 0, single.first);
    single.right = neighbors_expect(&neighbors, single.first + 1, single.size);
    (void)audit_slice_root(slice, &(struct audit_visitor){neighbors_visit, &neighbors});
    return audit_slice_pack(&single, ret_bytes);
}

bool audit_slice_holds(const struct audit_slice *slice, uint64_t size, const struct digest *root)
{
    const struct digest reached = audit_slice_root(slice, NULL);

    return slice->size == size && digest_equal(&reached, root);
}

struct digest audit_slice_prefix_root(const struct audit_slice *slice)
{
    struct merkle_frontier frontier = {0};

    append_hashes(&frontier, slice->left, slice->first, NULL);
    return merkle_root(&frontier);
}

void audit_slice_cut(struct audit_slice *slice, size_t count)
{
    ASSERT(count <= slice->count);
    slice->count = count;
    slice->size = slice->first + count;
    slice->right = (struct view){0};
}
