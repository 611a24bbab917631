#include "nodeagent/helpers/disk/disk_variables.h"

#include <inttypes.h>
#include <string.h>

enum { HEAD_SIZE = STORE_BLOCK_SIZE, ERASED = 0xff };

_Static_assert(HEAD_SIZE + DISK_VARIABLES_SIZE_MAX <= STORE_WRITE_SIZE_MAX, "one write holds all");

bool disk_variables_size_is_good(size_t size)
{
    return size > 0 && size <= DISK_VARIABLES_SIZE_MAX && size % STORE_BLOCK_SIZE == 0;
}

enum status disk_variables_new(struct view initial, struct disk_variables *ret_variables)
{
    static const uint8_t zeroes[HEAD_SIZE - sizeof(uint64_t)];
    OWN(writer) struct writer writer = writer_new(HEAD_SIZE + DISK_VARIABLES_SIZE_MAX);
    struct disk_variables variables = {.unsaved_end = HEAD_SIZE + initial.size};

    ASSERT(disk_variables_size_is_good(initial.size));
    writer_u64(&writer, initial.size);
    writer_view(&writer, VIEW_OF_ARRAY(zeroes));
    writer_view(&writer, initial);
    TRY(writer_take(&writer, &variables.blocks));
    *ret_variables = variables;
    return STATUS_OK;
}

void disk_variables_free(struct disk_variables *variables)
{
    bytes_free(&variables->blocks);
    *variables = (struct disk_variables){0};
}

struct view disk_variables_flash(const struct disk_variables *variables)
{
    ASSERT(variables->blocks.data);
    return (struct view){variables->blocks.data + HEAD_SIZE, variables->blocks.size - HEAD_SIZE};
}

static enum status stored_read(struct disk_variables *variables, struct store *store,
                               struct refusal *ret_refusal)
{
    const size_t size = disk_variables_flash(variables).size;
    uint8_t head[HEAD_SIZE];
    struct reader reader = reader_of(VIEW_OF_ARRAY(head));
    uint64_t stored_size;

    TRY(store_read(store, DISK_VARIABLES_OFFSET, head, sizeof head));
    stored_size = reader_u64(&reader);
    if (stored_size == 0) {
        return STATUS_OK;
    }
    /* Firmware would not find its way in them, and go on as if it had none. */
    if (stored_size != size) {
        return refuse(ret_refusal, REFUSAL_VERSION,
                      "its UEFI variables have %" PRIu64
                      " bytes, and this node's ovmf takes %zu; install one that fits",
                      stored_size, size);
    }
    TRY(store_read(store, DISK_VARIABLES_OFFSET + HEAD_SIZE, variables->blocks.data + HEAD_SIZE,
                   size));
    variables->unsaved_start = variables->unsaved_end = 0;
    return STATUS_OK;
}

enum status disk_variables_load(struct disk_variables *variables, struct store *store,
                                struct refusal *ret_refusal)
{
    enum status status;

    if (!variables->blocks.data || variables->is_loaded) {
        return STATUS_OK;
    }
    status = stored_read(variables, store, ret_refusal);
    variables->is_loaded = status == STATUS_OK;
    return status == STATUS_UNTRUSTED ? refuse(ret_refusal, REFUSAL_DISK_CHANGED,
                                               "its UEFI variables were changed or damaged")
                                      : status;
}

enum status disk_variables_save(struct disk_variables *variables, struct store *store)
{
    const size_t start = variables->unsaved_start, end = variables->unsaved_end;

    if (start < end) {
        ASSERT(variables->is_loaded);
        TRY(store_write(store, DISK_VARIABLES_OFFSET + start,
                        (struct view){variables->blocks.data + start, end - start}));
        variables->unsaved_start = variables->unsaved_end = 0;
    }
    return STATUS_OK;
}

static void unsaved_add(struct disk_variables *variables, size_t at)
{
    const size_t start = at - at % STORE_BLOCK_SIZE;

    if (variables->unsaved_end == 0 || start < variables->unsaved_start) {
        variables->unsaved_start = start;
    }
    if (start >= variables->unsaved_end) {
        variables->unsaved_end = start + STORE_BLOCK_SIZE;
    }
}

bool disk_variables_change(struct disk_variables *variables, uint64_t offset, struct view data)
{
    const size_t size = disk_variables_flash(variables).size;
    bool is_decisive = false;
    uint8_t *bytes;

    ASSERT(offset <= size && data.size <= size - offset);
    bytes = variables->blocks.data + HEAD_SIZE + offset;
    /* All of the flash comes again after a migration, while the guest waits. */
    if (memcmp(bytes, data.data, data.size) == 0) {
        return false;
    }
    for (size_t i = 0; i < data.size; i++) {
        if (bytes[i] != data.data[i]) {
            is_decisive |= bytes[i] != ERASED;
            bytes[i] = data.data[i];
            unsaved_add(variables, HEAD_SIZE + (size_t)offset + i);
        }
    }
    return is_decisive;
}
