#include "nodeagent/helpers/disk/disk_frame.h"

#include "lib/base/fields.h"
#include "lib/disk/store_format.h"

enum {
    PAGE_PLACES = 2,
    /* The head, and at each level of the tree a page that is not full. */
    TREE_SPARE_PAGES = 8,
    LOG_SIZE_MAX = 64 << 20, /* bytes; twice what tccp-disk gives a log */
};

static bool fields_fit_kind(const struct disk_frame *frame)
{
    const bool has_no_data = frame->file == 0 && frame->size == 0;

    switch (frame->kind) {
    case DISK_FRAME_DATA:
        return frame->size > 0 && frame->size <= DISK_FRAME_DATA_SIZE_MAX &&
               frame->size % STORE_BLOCK_SIZE == 0 && frame->offset % STORE_BLOCK_SIZE == 0;
    case DISK_FRAME_STATE:
        return frame->file == 0 && frame->size == SHA256_SIZE;
    case DISK_FRAME_WHOLE:
        return has_no_data && frame->offset == 0;
    case DISK_FRAME_SYNCED:
        return has_no_data && frame->number == 0;
    case DISK_FRAME_SYNC:
    case DISK_FRAME_ARRIVED:
    case DISK_FRAME_NO_ROOM:
        return has_no_data && frame->number == 0 && frame->offset == 0;
    }
    return false;
}

enum status disk_frame_parse(struct view head, struct disk_frame *ret_frame)
{
    struct reader reader = reader_of(head);
    struct disk_frame frame = {.kind = (enum disk_frame_kind)reader_u8(&reader)};
    const uint8_t file = reader_u8(&reader);

    frame.file = (enum store_file)file;
    frame.size = reader_u32(&reader);
    frame.number = reader_u64(&reader);
    frame.offset = reader_u64(&reader);
    if (!reader_done(&reader) || file >= STORE_FILE_COUNT || !fields_fit_kind(&frame)) {
        return STATUS_MALFORMED;
    }
    *ret_frame = frame;
    return STATUS_OK;
}

void disk_frame_pack(const struct disk_frame *frame, uint8_t ret_head[DISK_FRAME_HEAD_SIZE])
{
    uint8_t *at = ret_head;

    ASSERT(fields_fit_kind(frame));
    at = big_endian_put(at, 1, frame->kind);
    at = big_endian_put(at, 1, frame->file);
    at = big_endian_put(at, 4, frame->size);
    at = big_endian_put(at, 8, frame->number);
    (void)big_endian_put(at, 8, frame->offset);
}

/* docs/internals/disk-engine.md, "Files". */
static uint64_t file_size_max(enum store_file file, uint64_t limit)
{
    const uint64_t leaves = limit / STORE_BLOCK_SIZE / STORE_LEAF_SLOTS + 1;

    switch (file) {
    case STORE_FILE_DATA:
        return limit + (uint64_t)STORE_SPARE_BLOCKS_MAX * STORE_BLOCK_SIZE;
    case STORE_FILE_LEAVES:
        return leaves * PAGE_PLACES * STORE_BLOCK_SIZE;
    case STORE_FILE_TREE:
        return (leaves / (STORE_PAGE_SLOTS - 1) + TREE_SPARE_PAGES) * PAGE_PLACES *
               STORE_BLOCK_SIZE;
    case STORE_FILE_LOG:
        return LOG_SIZE_MAX;
    }
    return 0;
}

bool disk_frame_fits(const struct disk_frame *data, uint64_t limit)
{
    const uint64_t size_max = file_size_max(data->file, limit);

    return data->offset <= size_max && data->size <= size_max - data->offset;
}
