/* Finds the latest version of blocks, among the log's records or in the tree, and opens it. */
#include "lib/disk/store_internal.h"

#include <string.h>

/* A longer run is read in parts, so that the first is decrypted while the drive reads the next. */
enum { RUN_BLOCKS_MAX = 128 };

enum status store_locate(struct store *store, uint64_t block, struct store_version *ret_version)
{
    const struct store_version *recorded = store_log_find(&store->log, block);

    if (recorded) {
        *ret_version = *recorded;
        return STATUS_OK;
    }
    *ret_version = (struct store_version){.block = block, .position = STORE_NO_POSITION};
    return store_tree_get(store->tree, block, &ret_version->seal);
}

/* A chunk moves only when all its blocks are written, so one that never was is at home. */
enum status store_applied_place(struct store *store, uint64_t block, uint64_t *ret_place)
{
    struct store_seal seal;

    TRY(store_tree_get(store->tree, block, &seal));
    *ret_place = seal.sequence == 0 ? store_home(&store->log.layout, block) : seal.place;
    return STATUS_OK;
}

/* Whether the second is written, and lies right after the first in the same file. */
static bool lies_after(const struct store_version *first, const struct store_version *second)
{
    if (first->position != STORE_NO_POSITION) {
        return second->position == first->position + 1;
    }
    return second->position == STORE_NO_POSITION && store_seal_has_data(&second->seal) &&
           second->seal.place == first->seal.place + 1;
}

/* Of the versions from `at` on that one read brings. */
static size_t run_end(const struct store_version *versions, size_t count, size_t at)
{
    size_t end = at + 1;

    while (store_seal_has_data(&versions[at].seal) && end < count && end - at < RUN_BLOCKS_MAX &&
           lies_after(&versions[end - 1], &versions[end])) {
        end++;
    }
    return end;
}

static enum status read_run(struct store *store, const struct store_version *first, size_t count,
                            uint8_t *ret_ciphertext)
{
    if (first->position != STORE_NO_POSITION) {
        return store_log_read(&store->log, first->position, ret_ciphertext, count);
    }
    return store->files.read(store->files.argument, STORE_FILE_DATA,
                             first->seal.place * STORE_BLOCK_SIZE, ret_ciphertext,
                             count * STORE_BLOCK_SIZE);
}

enum status store_read_versions(struct store *store, const struct store_version *versions,
                                size_t count, uint8_t *ret_data)
{
    ASSERT(count <= STORE_WRITE_BLOCKS_MAX);
    for (size_t at = 0, end; at < count; at = end) {
        end = run_end(versions, count, at);
        if (!store_seal_has_data(&versions[at].seal)) {
            memset(ret_data + at * STORE_BLOCK_SIZE, 0, STORE_BLOCK_SIZE);
            continue;
        }
        TRY(read_run(store, &versions[at], end - at, store->buffer + at * STORE_BLOCK_SIZE));
        for (size_t i = at; i < end; i++) {
            TRY(store_keys_decrypt(&store->keys, versions[i].block, &versions[i].seal,
                                   store->buffer + i * STORE_BLOCK_SIZE,
                                   ret_data + i * STORE_BLOCK_SIZE));
        }
    }
    return STATUS_OK;
}

static enum status locate_all(struct store *store, uint64_t block, size_t count,
                              struct store_version *ret_versions)
{
    for (size_t i = 0; i < count; i++) {
        TRY(store_locate(store, block + i, &ret_versions[i]));
    }
    return STATUS_OK;
}

void store_foresee_leaves(struct store *store, uint64_t offset, size_t size, bool is_write)
{
    const uint64_t first = offset / STORE_BLOCK_SIZE, count = size / STORE_BLOCK_SIZE;

    /* A write looks up only its whole chunks. */
    if (!store->files.foresee || store_check_request(store, offset, size) != STATUS_OK ||
        (is_write && count < store->log.layout.chunk_blocks)) {
        return;
    }
    for (uint64_t block = first; block < first + count;
         block += STORE_LEAF_SLOTS - block % STORE_LEAF_SLOTS) {
        store_tree_foresee(store->tree, block);
    }
}

static void foresee_run(struct store *store, const struct store_version *first, size_t count)
{
    const struct store_files *files = &store->files;
    const uint64_t in_log = first->position % store->log.size.blocks;

    if (first->position == STORE_NO_POSITION) {
        files->foresee(files->argument, STORE_FILE_DATA, first->seal.place * STORE_BLOCK_SIZE,
                       count * STORE_BLOCK_SIZE);
    } else if (in_log + count <= store->log.size.blocks) {
        files->foresee(files->argument, STORE_FILE_LOG, in_log * STORE_BLOCK_SIZE,
                       count * STORE_BLOCK_SIZE);
    }
}

/* What fails here fails the read, too. */
void store_foresee(struct store *store, uint64_t offset, size_t size)
{
    struct store_version versions[STORE_WRITE_BLOCKS_MAX];
    const size_t count = size / STORE_BLOCK_SIZE;

    if (!store->files.foresee || count > ARRAY_SIZE(versions) ||
        store_check_request(store, offset, size) != STATUS_OK ||
        locate_all(store, offset / STORE_BLOCK_SIZE, count, versions) != STATUS_OK) {
        return;
    }
    for (size_t at = 0, end; at < count; at = end) {
        end = run_end(versions, count, at);
        if (store_seal_has_data(&versions[at].seal)) {
            foresee_run(store, &versions[at], end - at);
        }
    }
}

static enum status read_blocks(struct store *store, uint64_t block, size_t count, uint8_t *ret_data)
{
    struct store_version versions[STORE_WRITE_BLOCKS_MAX];

    TRY(locate_all(store, block, count, versions));
    return store_read_versions(store, versions, count, ret_data);
}

enum status store_read(struct store *store, uint64_t offset, void *ret_data, size_t size)
{
    TRY(store_check_request(store, offset, size));
    for (size_t done = 0, part; done < size; done += part) {
        part = size - done < STORE_WRITE_SIZE_MAX ? size - done : STORE_WRITE_SIZE_MAX;
        TRY(read_blocks(store, (offset + done) / STORE_BLOCK_SIZE, part / STORE_BLOCK_SIZE,
                        (uint8_t *)ret_data + done));
    }
    return STATUS_OK;
}
