#include "nodeagent/storage/restore_check.h"

#include "lib/disk/store_format.h"

static enum status head_find(const struct disk_handle *snapshot, struct refusal *ret_refusal)
{
    OWN(disk_reader) struct disk_reader *reader = NULL;
    uint8_t block[STORE_BLOCK_SIZE];
    struct store_head head;

    TRY(disk_reader_new(snapshot, &reader));
    for (uint64_t i = 0; i < STORE_HEAD_PLACES; i++) {
        if (disk_reader_read(reader, STORE_FILE_TREE, i * sizeof block, block, sizeof block) !=
            STATUS_OK) {
            return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE, "the snapshot cannot be read");
        }
        if (store_head_peek(VIEW_OF_ARRAY(block), &head) == STATUS_OK) {
            return STATUS_OK;
        }
    }
    return refuse(ret_refusal, REFUSAL_DISK_MISSING, "the snapshot is empty or damaged");
}

enum status restore_check(const struct disk_place *place, uint64_t number, bool has_writes,
                          struct refusal *ret_refusal)
{
    const struct storage_driver *driver = disk_driver(place);
    OWN(disk_handle) struct disk_handle snapshot = {0};

    TRY(driver->open_read_only(place, number, &snapshot, ret_refusal));
    if (has_writes) {
        TRY(head_find(&snapshot, ret_refusal));
    }
    return driver->check_space ? driver->check_space(place, &snapshot, ret_refusal) : STATUS_OK;
}
