/*
 * A store's files: a byte of choices, then an image (tests/support/disk/store_folder.h). They may
 * be by somebody who has the key, such as a node that ran the VM before: then their MACs are made
 * to hold.
 */
#include "lib/disk/store_format.h"
#include "lib/disk/store_increment.h"
#include "tests/support/disk/store_folder.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { FORGES = 1, IS_CLOSED = 2, WRITER_SHIFT = 2, FORGED_RECORDS_MAX = 32, WRITES = 12 };

[[gnu::nonstring]] static const uint8_t key[STORE_KEY_SIZE] = "the key of a layer, of 32 bytes.";

static void forge_records(struct store_folder *folder, const struct store_keys *keys,
                          struct store_head head)
{
    const struct store_layout layout = store_layout_of(head.log_blocks);

    for (size_t count = 0; count < FORGED_RECORDS_MAX; count++) {
        uint8_t header[STORE_HEADER_BLOCKS_MAX][STORE_BLOCK_SIZE];
        struct store_record record;
        struct digest mac;

        for (size_t i = 0; i < STORE_HEADER_BLOCKS_MAX; i++) {
            memcpy(header[i],
                   store_folder_get(folder, STORE_FILE_LOG, (head.position + i) % head.log_blocks),
                   STORE_BLOCK_SIZE);
        }
        if (view_is_zero((struct view){header[0], SHA256_SIZE}) ||
            store_record_mac(keys, &head.history.link, VIEW_OF_ARRAY(header), &mac) != STATUS_OK) {
            return;
        }
        memcpy(header[0], mac.bytes, SHA256_SIZE);
        store_folder_put(folder, STORE_FILE_LOG, head.position % head.log_blocks, header[0]);
        if (store_record_parse(keys, &layout, &head.history, VIEW_OF_ARRAY(header), &record) !=
            STATUS_OK) {
            return;
        }
        if (record.kind == STORE_RECORD_MARK) {
            store_history_add_mark(&head.history, &mac, record.writer);
        } else {
            store_history_add_write(&head.history, &mac, record.sequence);
        }
        head.position += store_record_blocks(&record);
    }
}

static void forge(struct store_folder *folder)
{
    struct store_keys keys = {0};
    struct store_head latest = {0}, head;

    ASSERT(store_keys_init(&keys, VIEW_OF_ARRAY(key)) == STATUS_OK);
    for (size_t place = 0; place < STORE_HEAD_PLACES; place++) {
        uint8_t block[STORE_BLOCK_SIZE];
        struct digest mac;

        memcpy(block, store_folder_get(folder, STORE_FILE_TREE, place), sizeof block);
        if (view_is_zero(VIEW_OF_ARRAY(block))) {
            continue;
        }
        mac = store_head_mac(&keys, block);
        memcpy(block, mac.bytes, SHA256_SIZE);
        store_folder_put(folder, STORE_FILE_TREE, place, block);
        if (store_head_parse(&keys, VIEW_OF_ARRAY(block), &head) == STATUS_OK &&
            head.number >= latest.number) {
            latest = head;
        }
    }
    if (latest.log_blocks != 0) {
        forge_records(folder, &keys, latest);
    }
    store_keys_free(&keys);
}

/* Whatever was taken, what is written to it is read back. */
static void use(struct store *store)
{
    static const uint8_t salt[STORE_SALT_SIZE];
    uint8_t written[STORE_CHUNK_BLOCKS_MIN * STORE_BLOCK_SIZE], read[sizeof written];
    enum status status = store_begin(store, store_state(store).writer + 1, salt);

    for (size_t i = 0; i < WRITES && status == STATUS_OK; i++) {
        uint64_t offset = i % 3 * 101 * STORE_BLOCK_SIZE;

        status = store_read(store, offset, read, sizeof read);
        ASSERT(status == STATUS_OK || status == STATUS_UNTRUSTED);
        memset(written, (int)i, sizeof written);
        status = store_write(store, offset, VIEW_OF_ARRAY(written));
        ASSERT(status != STATUS_OK || (store_read(store, offset, read, sizeof read) == STATUS_OK &&
                                       memcmp(read, written, sizeof read) == 0));
    }
    if (status == STATUS_OK) {
        status = store_discard(store, 0, sizeof read);
    }
    if (status == STATUS_OK) {
        status = store_reclaim(store);
    }
    ASSERT(status == STATUS_OK || status == STATUS_UNTRUSTED || status == STATUS_CONFLICT);
    ASSERT(store_close(store) == STATUS_OK);
}

static enum status unaligned_read(void *folder, enum store_file file, uint64_t offset,
                                  void *ret_data, size_t size)
{
    for (size_t at = 0; at < size; at += STORE_BLOCK_SIZE) {
        memcpy((uint8_t *)ret_data + at,
               store_folder_get(folder, file, (offset + at) / STORE_BLOCK_SIZE), STORE_BLOCK_SIZE);
    }
    return STATUS_OK;
}

static enum status on_part(UNUSED void *argument, struct store_part *part,
                           const struct store_files *files)
{
    static uint8_t buffer[STORE_PART_SIZE_MAX];

    return store_part_pack(part, files, "part", buffer, &(struct view){0});
}

static void back_up(struct store_folder *folder, struct disk_state state)
{
    const struct store_increment increment = {.files = {.read = unaligned_read, .argument = folder},
                                              .key = VIEW_OF_ARRAY(key),
                                              .state = state,
                                              .on_part = on_part};
    struct refusal refusal;
    const enum status status = store_increment_make(&increment, &(uint64_t){0}, &refusal);

    ASSERT(status == STATUS_OK || status == STATUS_REFUSED);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(store_folder) struct store_folder folder = {0};
    OWN(store) struct store *store = NULL;
    struct reader reader = reader_of((struct view){data, size});
    uint8_t choices = reader_u8(&reader);
    struct store_config config = {
        .files = store_folder_files(&folder),
        .key = VIEW_OF_ARRAY(key),
        .remembered = {.writer = choices >> WRITER_SHIFT, .closed = choices & IS_CLOSED},
        .log_size = STORE_LOG_BLOCKS_MIN * STORE_BLOCK_SIZE};
    struct disk_state found;
    struct refusal refusal;
    enum status status;

    store_folder_load(&folder, reader_rest(&reader));
    if (choices & FORGES) {
        forge(&folder);
    }
    status = store_open(&config, &store, &found, &refusal);
    ASSERT(status == STATUS_OK || status == STATUS_REFUSED || status == STATUS_UNSUPPORTED);
    if (found.closed) {
        config.remembered = found;
        status = store_open(&config, &store, &found, &refusal);
        ASSERT(status == STATUS_OK);
    }
    ASSERT(folder.writes == 0);
    if (status == STATUS_OK) {
        back_up(&folder, config.remembered);
        use(store);
    }
    return 0;
}
