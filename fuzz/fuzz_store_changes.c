/*
 * A store's files as a node reads them without the key, for an incremental backup. The input is
 * that of fuzz_store.c, and its first byte says after which write the increment begins. The same
 * bytes are also read as a part of a backup.
 */
#include "lib/disk/store_changes.h"
#include "lib/disk/store_part.h"
#include "tests/support/disk/store_folder.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SELECTED_MAX = 100000 };

static enum status on_block(void *argument, enum store_file file, uint64_t block)
{
    size_t *count = argument;

    ASSERT((unsigned)file < STORE_FILE_COUNT && block <= (uint64_t)INT64_MAX / STORE_BLOCK_SIZE);
    return ++*count < SELECTED_MAX ? STATUS_OK : STATUS_TOO_LARGE;
}

static enum status on_extent(void *argument, enum store_file file, uint64_t offset,
                             struct view data)
{
    (void)argument;
    ASSERT((unsigned)file < STORE_FILE_COUNT && offset <= (uint64_t)INT64_MAX - data.size);
    return STATUS_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(store_folder) struct store_folder folder = {0};
    struct reader reader = reader_of((struct view){data, size});
    size_t count = 0;
    const struct store_changes changes = {store_folder_files(&folder), reader_u8(&reader), on_block,
                                          &count};
    struct store_unpacker unpacker = {.write = on_extent};
    struct store_reach reach;
    enum status status;

    store_folder_load(&folder, reader_rest(&reader));
    status = store_changes_find(&changes, &reach);
    ASSERT(status == STATUS_OK || status == STATUS_UNTRUSTED || status == STATUS_TOO_LARGE);
    ASSERT(folder.writes == 0);
    (void)!store_part_unpack((struct view){data, size}, "part", &unpacker);
    return 0;
}
